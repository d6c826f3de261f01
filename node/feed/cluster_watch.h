// The serving node's side of a cluster-wide watch: chooses a source for each partition, and collects
// their replies. All that matters for correctness is in its token, so requests may be lost or repeated.
//
// Not thread-safe. No I/O, and reads no clock.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/feed/cursor.h"
#include "node/ring/ring.h"

namespace kv {

class ClusterWatch {
 public:
  struct View {
    const Ring& ring;
    NodeIndex self;
    const std::set<NodeIndex>& up;
    Instant now;
  };
  struct Ask {
    std::uint64_t id = 0;
    NodeIndex node{};
    ChangesRequest request{};
  };

  // From now on, or after `token` unless that is empty. INVALID_ARGUMENT: it is not of this watch.
  static absl::StatusOr<ClusterWatch> open(storage::KeyRange range,
                                           const std::vector<Partition>& partitions,
                                           const std::string& token);

  // The requests to send now. Call it after replies, and now and then. An error ends the watch:
  // OUT_OF_RANGE if its token is too old, UNAVAILABLE if another node or a later attempt may do better.
  // Precondition: !has_states().
  absl::StatusOr<std::vector<Ask>> plan(const View& view);
  // An empty reply stands for a request that has failed.
  void handle_reply(std::uint64_t id, ChangesReply reply, Instant now);
  void forget(std::uint64_t id);  // its reply is dropped, and it is planned again

  bool has_begun() const;  // every partition has had a source
  bool has_states() const { return !states_.empty(); }
  std::size_t bytes() const { return bytes_; }          // of those states
  std::size_t own_bytes() const { return own_bytes_; }  // without them, as of the last plan

  struct Page {
    std::vector<KeyState> states;
    std::string token;
    // For a client that stops after some of the states: they come again, and it is noticed if one
    // that the client has seen is lost. Empty with fewer than two states.
    std::string token_within{};
  };
  // Precondition: has_begun(). OUT_OF_RANGE: the token has outgrown its limit.
  absl::StatusOr<Page> take();

 private:
  struct Choice {
    NodeIndex node{};
    std::uint32_t hash = 0;  // as in Cursor::node
    bool is_last_resort = false;
  };
  struct Part {
    Cursor cursor{};
    // At the source before this one. A replica may take over, and only then find a gap in its log.
    std::optional<Cursor> former{};
    std::optional<Cursor> within{};  // before the states that have not been taken
    bool has_begun = false;
    std::uint64_t ask = 0;  // that is under way; 0: none
    Choice asked{};
    // A search for a source asks each replica once. Its result holds until `search_again`.
    std::map<NodeIndex, CursorRefusal> refusals{};
    Instant search_again = kNever;
    Instant stuck_since = kNever;  // no replica serves it
    Instant lost_since = kNever;   // no replica has all that the watcher has seen
  };

  static std::optional<Choice> choose(const Part& part, const View& view);
  static std::size_t refused_as(CursorRefusal refusal, const Part& part, const View& view);
  static bool is_lost(const Part& part, const View& view);
  static void note_refusal(Part& part, CursorRefusal refusal);
  static void move_on(Part& part, Cursor next, bool has_states, Instant now);
  static absl::Status judge(Part& part, bool has_source, const View& view);
  std::string token(bool is_within) const;
  void add_state(KeyState state);

  storage::KeyRange range_;
  std::map<Partition, Part> parts_;
  std::uint64_t asks_ = 0;
  std::vector<KeyState> states_;
  std::size_t bytes_ = 0;
  std::size_t own_bytes_ = 0;
  std::array<std::uint64_t, 1024> recent_{};  // digests of the latest states, by hash of the key
};

}  // namespace kv

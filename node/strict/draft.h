// The next version of a strict key, while operations are executed on it one after another. Their
// results count only once a majority has voted for it. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "node/strict/majority_time.h"
#include "node/strict/task.h"

namespace kv::strict {

// Ballots that are prepared are multiples of this. The times up to the next multiple belong to
// their *follow-ups*, proposals that need no prepare. The times since the multiple before are the
// fences of all their writes.
constexpr std::uint64_t kBallotStep = 128;
constexpr std::size_t kMostInProposal =
    kBallotStep - 1;  // operations; an expiry may come before them

constexpr std::size_t kKeptProposals = 8;
constexpr std::size_t kKeptRequests = 16;  // Before format 3, a key forgets all but this many.

constexpr Hlc ballot_after(Hlc time) { return Hlc{(time.bits | (kBallotStep - 1)) + 1}; }
constexpr Hlc prepared_for(Hlc ballot) { return Hlc{ballot.bits & ~(kBallotStep - 1)}; }

// For so long a ballot has follow-ups. Their times and fences lag behind the clocks by that much.
constexpr std::int64_t most_lag_ms(std::int64_t window_ms) {
  return std::min<std::int64_t>(30'000, window_ms / 4);
}

// The ballot of the version's follow-up, if one is left, and fences for so many changes.
std::optional<Hlc> follow_up_of(const Version& version, std::size_t changes);

// True if a request with this fence need not be remembered any more. That includes the fence 0.
inline bool is_beyond_window(Hlc fence, const MajorityTime& now, std::int64_t window_ms) {
  return fence == Hlc{} || fence.wall_ms() + window_ms + most_lag_ms(window_ms) < now.earliest.ms;
}

// Returns the fence up to which a request may be missing from the archive of the version's own
// coordinator. A first attempt can only have been made by a retry that overtook it.
Hlc archived_by_others(const Version& version, bool is_first_attempt);

class Draft {
 public:
  // What the coordinator knows of the archived request ids (node/replica/requests/strict_archive.h).
  struct Archive {
    // All archived records of the requests that will be executed. They must outlive those calls.
    std::span<const storage::RequestRecord> found;
    std::size_t batch;       // See RequestLimits::archive_batch.
    bool is_full;            // The partition has reached its limit of request records.
    bool is_newest_decided;  // A majority has voted for the version that the draft builds on.
    Actor coordinator;
  };
  struct Setting {
    Hlc ballot;
    Hlc floor;  // of the replica: up to then the key may have had a marker, which is gone
    MajorityTime now;
    std::int64_t window_ms = 0;        // for how long request ids are known
    std::optional<Archive> archive{};  // Absent before format 3.
  };
  // If the value has expired, that is the first change.
  Draft(std::optional<Version> newest, const Setting& setting);

  // Whether the version that this builds on comes from that proposal.
  enum class Fate : std::uint8_t { kMade, kNotMade, kNotKnown };
  Fate fate_of(Hlc ballot) const;

  StrictResult get() const;
  StrictResult write(const KeyWrite& write, bool is_first_attempt);

  const std::optional<std::string>& value() const { return value_; }
  WallMs expires() const { return expires_; }
  const MajorityTime& now() const { return setting_.now; }
  Hlc fence() const { return lineage_.fence; }  // of a delete, too
  Hlc next_fence() const { return Hlc{fences_after_.bits + changes_ + 1}; }
  void change(std::optional<std::string> value, WallMs expires);
  std::size_t changes() const { return changes_; }

  Version finish(Dot dot) &&;

 private:
  bool is_current(const KeyWrite& write) const;
  void advance_archive(const Archive& archive, Actor previous_coordinator);
  std::optional<Lineage::Request> find_request(std::uint64_t name) const;
  std::optional<StrictResult> refuse_without_room() const;
  std::optional<StrictResult> answer_repeated(const KeyWrite& write, bool may_be_made) const;
  StrictResult add(const KeyWrite& write);
  WallMs expiry_of(const KeyWrite& write) const;
  void remember(Lineage::Request request);
  bool is_old(Hlc time) const { return is_beyond_window(time, setting_.now, setting_.window_ms); }

  const Setting setting_;
  std::optional<std::string> value_;
  WallMs expires_;
  Lineage lineage_;
  Hlc fences_after_;
  std::size_t changes_ = 0;
};

}  // namespace kv::strict

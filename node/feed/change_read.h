// A replica's side of a cluster-wide watch: one request for the changes after some cursors. The
// change log says which keys have changed, and the engine what they hold now.
//
// Not thread-safe. Feed and checkpoints outlive it. Reads no clock; blocks for reading files.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/feed/checkpoints.h"
#include "node/feed/cursor.h"
#include "node/feed/feed.h"

namespace kv {

class ChangeRead {
 public:
  enum class Progress : std::uint8_t {
    kReady,  // there is something to answer
    kMore,   // nothing yet, but the log goes on
    kHeld,   // the next state has no room
    kAtEnd,
  };

  ChangeRead(Feed& feed, const Checkpoints& checkpoints, ChangesRequest request, WallMs wall);

  // Reads on, up to the feed's limits, in what Feed::advance() has taken.
  Progress look(WallMs wall, std::size_t max_bytes = SIZE_MAX);
  // Once, at any time.
  ChangesReply finish(WallMs wall);

  std::size_t bytes() const { return cursor_bytes_ + bytes_; }

 private:
  struct Part {
    Cursor cursor;
    CursorRefusal refusal = CursorRefusal::kNone;
    std::map<std::string, KeyState, std::less<>> states{};
  };

  CursorRefusal attach(Cursor& cursor, bool is_last_resort, WallMs wall) const;
  CursorRefusal take_over(Cursor& cursor, const storage::ReplicaState& replica) const;
  void refuse(Part& part, CursorRefusal refusal);
  Part* reader_of(std::string_view partition_prefix);
  bool take(const storage::CommittedChange& commit, WallMs wall);
  void take_write(const storage::ChangedObject& object, WallMs wall);
  void take_expiry(std::string_view due_key, WallMs wall);
  void add_state(Part& part, std::string_view key, bool is_written, WallMs wall);
  CursorRefusal move_on(Part& part, WallMs wall) const;

  Feed& feed_;
  const Checkpoints& checkpoints_;
  const storage::KeyRange range_;
  const std::size_t max_bytes_;
  const bool has_room_;                             // on the disk
  std::map<std::string, Part, std::less<>> parts_;  // by partition prefix
  LogPlace place_;
  std::size_t states_ = 0;
  std::size_t bytes_ = 0;  // of the states
  std::size_t cursor_bytes_ = 0;
  std::size_t allowed_ = 0;  // bytes, in this look
  std::size_t wanted_ = 0;   // with the last state that was read
  bool is_ready_;
};

}  // namespace kv

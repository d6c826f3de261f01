// The writes of a Group, one after another:
//
//   flags (1): what it replaces (2 bits, Replaces), whether it has a request (4),
//              whether it replaces a time (8), whether its command has a further write (16),
//              whether its attempt is described (32)
//   Delta::state (8), storage key and ObjectRecord of its version (each behind its length)
//   the runs of its context behind their length in bytes, each: actor (8), first and last counter
//   name and digest of its request (8 each), and the attempt (node/storage/attempt.h)
//   the time that it replaces, and its actor (8)
//
// Lengths, counters and times are varints, the rest is little-endian. Thread-safe.
#pragma once

#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "node/base/bytes.h"
#include "node/messages/message.h"

namespace kv {

// A replica takes a group in one step. Its last write may exceed this, or its last command.
constexpr std::size_t kGroupBytes = 64 << 10;

// A Delta as a group holds it. The views are of the group.
struct GroupWrite {
  Replaces replaces = Replaces::kUnknown;
  std::uint64_t state = 0;
  std::string_view key{};
  std::string_view record{};
  std::string_view context{};
  std::optional<RequestId> request{};
  KeyTime replaced_time{};
  bool has_next = false;  // Always false in the groups of releases before 0.4.0.
  std::optional<Attempt> attempt = Attempt{};  // Absent if it is invalid: see check_writes().
};

void add_write(Group& group, const Delta& delta);
// True if a command with these predecessors may be added to a group whose last dot is `last`. A
// transactional command may only if it depends on nothing else that is new.
bool can_append(const Group& group, Dot last, const std::optional<Clock>& predecessors);

// INVALID_ARGUMENT: it holds anything but valid deltas. The rest needs a group that has passed this.
absl::Status check_writes(const Group& group);

GroupWrite next_write(ByteReader& writes);
Delta to_delta(const Group& group, const GroupWrite& write);
std::vector<Delta> deltas_in(const Group& group);

Dot dot_of(const GroupWrite& write);
// Precondition: the group has a write.
Dot first_dot(const Group& group);
Clock dots_in(const Group& group);

// Returns a group for each command, with that command's own predecessors.
std::vector<Group> commands_in(const Group& group);

}  // namespace kv

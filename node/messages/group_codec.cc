#include "node/messages/group_codec.h"

#include <utility>

#include "node/base/limits.h"
#include "node/base/sealed.h"
#include "node/storage/keys.h"
#include "node/storage/plain_record.h"

namespace kv {
namespace {

constexpr unsigned kReplacesBits = 3;
constexpr unsigned kHasRequest = 4;
constexpr unsigned kReplacesTime = 8;
constexpr unsigned kHasNext = 16;
constexpr unsigned kHasAttempt = 32;

Clock::Run next_run(ByteReader& runs) {
  const Actor actor{runs.fixed64()};
  const std::uint64_t first = runs.varint();
  return {actor, first, runs.varint()};
}

// Whether the runs are those of a clock that contains the dot.
bool is_context_of(std::string_view context, Dot dot) {
  ByteReader runs(context);
  Clock::Run before;
  bool contains = false;
  while (!runs.at_end()) {
    const Clock::Run run = next_run(runs);
    const bool ascends =
        before.actor < run.actor || (before.actor == run.actor && before.last + 1 < run.first);
    if (!ascends || run.actor.id == 0 || run.first == 0 || run.first > run.last ||
        run.last > kMaxCounter)
      return false;
    contains |= run.actor == dot.actor && run.first <= dot.counter && dot.counter <= run.last;
    before = run;
  }
  return runs.ok() && contains;
}

// None: it is no record of one version, or none that may be copied as the write says.
std::optional<Dot> checked_dot_of(const GroupWrite& write) {
  if (const auto plain = storage::read_plain(write.record); plain.has_value())
    return unseal(write.record).ok() ? std::optional(plain->dot) : std::nullopt;
  const auto object = storage::decode_object(write.record);
  if (!object.ok() || object->versions.size() != 1 || write.replaces != Replaces::kUnknown)
    return std::nullopt;
  return object->versions.front().dot;
}

}  // namespace

void add_write(Group& group, const Delta& delta) {
  std::string& out = group.writes;
  const auto plain = storage::as_plain(delta.version);
  const Replaces replaces = plain.has_value() ? delta.replaces : Replaces::kUnknown;
  const bool replaces_time = delta.replaced_time.at.ms != 0;
  out.push_back(static_cast<char>(
      static_cast<unsigned>(replaces) | (delta.request.has_value() ? kHasRequest : 0) |
      (replaces_time ? kReplacesTime : 0) | (delta.has_next ? kHasNext : 0) |
      (delta.attempt.is_described() ? kHasAttempt : 0)));
  append_fixed64(out, delta.state);
  append_sized(out, delta.key);
  if (plain.has_value()) {
    append_varint(out, storage::encoded_bytes(*plain));
    storage::append_record(out, *plain);
  } else {
    append_sized(out, storage::encode_object({{delta.version}, {}}));
  }
  std::size_t context_bytes = 0;
  for (const Clock::Run& run : delta.context.runs())
    context_bytes += sizeof run.actor.id + varint_bytes(run.first) + varint_bytes(run.last);
  append_varint(out, context_bytes);
  for (const Clock::Run& run : delta.context.runs()) {
    append_fixed64(out, run.actor.id);
    append_varint(out, run.first);
    append_varint(out, run.last);
  }
  if (delta.request.has_value()) {
    append_fixed64(out, delta.request->name);
    append_fixed64(out, delta.request->digest);
  }
  if (delta.attempt.is_described()) append_attempt(out, delta.attempt);
  if (replaces_time) {
    append_varint(out, static_cast<std::uint64_t>(delta.replaced_time.at.ms));
    append_fixed64(out, delta.replaced_time.by.id);
  }
  group.has_next = delta.has_next;
}

bool can_append(const Group& group, Dot last, const std::optional<Clock>& predecessors) {
  if (group.writes.size() >= kGroupBytes) return false;
  if (!group.predecessors.has_value()) return !predecessors.has_value();
  return predecessors == Clock{last};
}

[[gnu::flatten]] GroupWrite next_write(ByteReader& writes) {
  const unsigned flags = writes.byte();
  GroupWrite write{static_cast<Replaces>(flags & kReplacesBits), writes.fixed64(), writes.sized(),
                   writes.sized(), writes.sized()};
  if ((flags & kHasRequest) != 0) write.request = RequestId{writes.fixed64(), writes.fixed64()};
  if ((flags & kHasAttempt) != 0) write.attempt = read_attempt(writes);
  if ((flags & kReplacesTime) != 0)
    write.replaced_time = {WallMs{static_cast<std::int64_t>(writes.varint())},
                           Actor{writes.fixed64()}};
  write.has_next = (flags & kHasNext) != 0;
  return write;
}

absl::Status check_writes(const Group& group) {
  for (ByteReader writes(group.writes); !writes.at_end();) {
    const GroupWrite write = next_write(writes);
    if (!writes.ok() || write.replaces > Replaces::kValue || !write.attempt.has_value())
      return absl::InvalidArgumentError("group: a write is cut short, or of an unknown kind");
    if (write.replaced_time.at.ms < 0 || write.replaced_time.at.ms > kMaxExpiresMs)
      return absl::InvalidArgumentError("group: a time is out of range");
    if (!storage::is_storage_key(write.key))
      return absl::InvalidArgumentError("group: key: no policy, no bucket or a size out of range");
    const std::optional<Dot> dot = checked_dot_of(write);
    if (!dot.has_value()) return absl::InvalidArgumentError("group: not the record of a version");
    if (!is_context_of(write.context, *dot))
      return absl::InvalidArgumentError("group: a context is no clock, or lacks its own dot");
  }
  return absl::OkStatus();
}

Delta to_delta(const Group& group, const GroupWrite& write) {
  const auto plain = storage::read_plain(write.record);
  Delta delta{std::string(write.key),
              plain.has_value() ? storage::to_version(*plain)
                                : storage::decode_object(write.record).value().versions.front(),
              {},
              group.wants_durable,
              write.request,
              group.answered,
              group.is_bulk};
  delta.attempt = write.attempt.value();
  for (ByteReader runs(write.context); !runs.at_end();) delta.context.append(next_run(runs));
  return delta;
}

std::vector<Delta> deltas_in(const Group& group) {
  std::vector<Delta> deltas;
  for (ByteReader writes(group.writes); !writes.at_end();)
    deltas.push_back(to_delta(group, next_write(writes)));
  return deltas;
}

Dot dot_of(const GroupWrite& write) {
  if (const auto plain = storage::read_plain(write.record); plain.has_value()) return plain->dot;
  return storage::decode_object(write.record).value().versions.front().dot;
}

Dot first_dot(const Group& group) {
  ByteReader writes(group.writes);
  return dot_of(next_write(writes));
}

Clock dots_in(const Group& group) {
  Clock dots;
  for (ByteReader writes(group.writes); !writes.at_end();) dots.add(dot_of(next_write(writes)));
  return dots;
}

std::vector<Group> commands_in(const Group& group) {
  std::vector<Group> commands;
  std::optional<Clock> predecessors = group.predecessors;
  std::size_t begin = 0;
  for (ByteReader writes(group.writes); !writes.at_end();) {
    const GroupWrite write = next_write(writes);
    if (write.has_next && !writes.at_end()) continue;
    const std::size_t end = group.writes.size() - writes.left();
    commands.push_back({.writes = group.writes.substr(begin, end - begin),
                        .wants_durable = group.wants_durable,
                        .answered = group.answered,
                        .is_bulk = group.is_bulk,
                        .predecessors = predecessors});
    begin = end;
    if (predecessors.has_value()) predecessors = Clock{dot_of(write)};
  }
  return commands;
}

}  // namespace kv

#include "node/feed/change_read.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::size_t kPrefixBytes = sizeof(Partition::value);

bool may_expire(const std::optional<std::string>& record) {
  if (!record.has_value()) return false;
  const auto object = storage::decode_object(*record);
  return !object.ok() || std::ranges::any_of(object->versions, [](const Version& version) {
    return version.expires.ms != 0;
  });
}

// A replica can never report the change of a corrupt key: its rebuild begins a new log. If no other
// replica can either, the client must be told to start again rather than to wait.
CursorRefusal refusal_for(const absl::Status& read_error) {
  return absl::IsDataLoss(read_error) ? CursorRefusal::kTooOld : CursorRefusal::kUnavailable;
}

// How far the wall clock may have advanced since the latest checkpoint.
constexpr std::int64_t kSinceCheckpointMs = 1000;

// Returns the time by which the versions of `record` count as expired. That is `wall`, unless the clock
// was set back from at most `highest` after a version's entry in the expiry index had been erased. The
// log does not report that expiry again, so the version must stay expired for watchers.
absl::StatusOr<WallMs> expiry_horizon(const storage::Engine& engine, Partition partition,
                                      std::string_view key,
                                      const std::optional<std::string>& record,
                                      const std::vector<Version>& shown, WallMs wall,
                                      WallMs highest) {
  if (layout::is_redis(key)) return wall;
  for (const Version& version : shown) {
    if (version.lineage || version.expires <= wall || version.expires > highest) continue;
    const auto entry = engine.get(storage::Family::kMeta,
                                  storage::due_key(partition, drop_time(version).value(), key));
    if (!entry.ok()) return entry.status();
    if (entry->has_value()) continue;
    // A write since the record was read also erases the entry. The log will report that write.
    const auto current = engine.get(storage::Family::kObjects, storage::object_key(partition, key));
    if (!current.ok()) return current.status();
    if (*current == record) wall = version.expires;
  }
  return wall;
}

}  // namespace

ChangeRead::ChangeRead(Feed& feed, const Checkpoints& checkpoints, ChangesRequest request,
                       WallMs wall)
    : feed_(feed),
      checkpoints_(checkpoints),
      range_(std::move(request.range)),
      max_bytes_(request.max_bytes),
      has_room_(feed.engine().room().ok()),
      is_ready_(request.only_attach) {
  FeedPosition first{feed.engine().position(), 0};
  for (ChangesRequest::Part& asked : request.parts) {
    Part& part = parts_[storage::partition_prefix(asked.cursor.partition)];
    part.cursor = std::move(asked.cursor);
    cursor_bytes_ += part.cursor.bytes();
    const Actor source = part.cursor.actor;
    part.refusal = attach(part.cursor, asked.is_last_resort, wall);
    part.cursor.expired = std::min(part.cursor.expired, wall);
    if (part.refusal == CursorRefusal::kNone) first = std::min(first, part.cursor.next);
    is_ready_ |= part.refusal != CursorRefusal::kNone || part.cursor.actor != source;
  }
  place_ = feed.unpark(first);
}

CursorRefusal ChangeRead::attach(Cursor& cursor, bool is_last_resort, WallMs wall) const {
  if (cursor.partition == feed_.hidden()) return CursorRefusal::kUnavailable;
  if (!has_room_ && !is_last_resort) return CursorRefusal::kImpaired;
  const std::uint64_t end = feed_.engine().position();  // first: the clock covers all before it
  const Checkpoint* const latest = checkpoints_.latest();
  if (cursor.unverified.empty() && cursor.next.commit <= end && latest != nullptr &&
      latest->find(cursor.partition, cursor.actor) != nullptr)
    return CursorRefusal::kNone;  // the usual case needs no read
  const auto replica = checkpoints_.read_replica(cursor.partition);
  if (!replica.has_value()) return CursorRefusal::kUnavailable;
  if (is_catching_up(*replica) && !is_last_resort) return CursorRefusal::kImpaired;
  if (cursor.actor == Actor{}) {
    cursor = {.partition = cursor.partition,
              .actor = replica->actor,
              .next = {end, 0},
              .delivered = replica->clock,
              .expired = wall};
    return CursorRefusal::kNone;
  }
  const bool has_all =
      replica->clock.covers(cursor.delivered) && replica->clock.covers(cursor.maybe_delivered);
  if (!has_all && !is_last_resort) return CursorRefusal::kBehind;
  if (cursor.actor == replica->actor && cursor.next.commit <= end) return CursorRefusal::kNone;
  return take_over(cursor, *replica);
}

CursorRefusal ChangeRead::take_over(Cursor& cursor, const storage::ReplicaState& replica) const {
  const auto start = checkpoints_.start_for(cursor, replica);
  if (!start.has_value()) return CursorRefusal::kTooOld;
  KV_MARK(kWatchTakenOver);
  // A state from here may undo the effects of dots that this replica lacks, so they come again.
  cursor.maybe_delivered.join(cursor.delivered.minus(replica.clock));
  Clock shared = cursor.delivered.intersect(replica.clock);
  if (KV_PLANTED(kTakeoverTrustsDelivered)) shared = cursor.delivered;
  cursor.delivered = std::move(shared);
  Clock all = replica.clock;
  all.join(cursor.maybe_delivered);
  cursor.unverified = all.minus(start->clock);
  cursor.actor = replica.actor;
  cursor.next = {start->position, 0};
  return CursorRefusal::kNone;
}

void ChangeRead::refuse(Part& part, CursorRefusal refusal) {
  part.refusal = refusal;
  is_ready_ = true;
}

// The part for which the entry at `place_` is news, or null.
ChangeRead::Part* ChangeRead::reader_of(std::string_view partition_prefix) {
  const auto it = parts_.find(partition_prefix);
  if (it == parts_.end() || it->second.refusal != CursorRefusal::kNone) return nullptr;
  return it->second.cursor.next <= place_.next ? &it->second : nullptr;
}

ChangeRead::Progress ChangeRead::look(WallMs wall, std::size_t max_bytes) {
  if (is_ready_) return Progress::kReady;
  allowed_ = std::min(max_bytes, max_bytes_);
  if (wanted_ > allowed_) return Progress::kHeld;
  if (place_.own == nullptr) feed_.reach_back(place_.next.commit);
  // Each key is read once, so no commit may be passed that is later than that read.
  const std::uint64_t end = feed_.engine().position();
  std::size_t left = feed_.limits().commits;
  for (; left > 0 && place_.next.commit < end; --left) {
    const auto commit = feed_.commit_at(place_);
    if (!commit.ok()) {
      const bool is_gone = absl::IsOutOfRange(commit.status());
      for (auto& [prefix, part] : parts_)
        if (reader_of(prefix) != nullptr)
          refuse(part, is_gone ? CursorRefusal::kTooOld : CursorRefusal::kUnavailable);
      break;
    }
    if (*commit == nullptr || !take(**commit, wall)) break;
  }
  if (is_ready_) return Progress::kReady;
  if (wanted_ > allowed_) return Progress::kHeld;
  return left == 0 ? Progress::kMore : Progress::kAtEnd;
}

// False: the reply is full.
bool ChangeRead::take(const storage::CommittedChange& commit, WallMs wall) {
  const std::size_t writes = commit.objects.size();
  for (std::uint32_t& at = place_.next.event; at < writes + commit.due.size(); ++at) {
    if (states_ >= feed_.limits().events || bytes_ >= feed_.limits().bytes) return false;
    if (at < writes)
      take_write(commit.objects[at], wall);
    else
      take_expiry(commit.due[at - writes], wall);
    if (wanted_ > allowed_) return false;
  }
  place_.next = {commit.next, 0};
  return true;
}

void ChangeRead::take_write(const storage::ChangedObject& object, WallMs wall) {
  const std::string_view stored = object.key;
  Part* const part = reader_of(stored.substr(0, kPrefixBytes));
  if (part == nullptr) return;
  Cursor& cursor = part->cursor;
  if (!cursor.unverified.empty()) cursor.unverified = cursor.unverified.minus(object.dots);
  const std::string_view key = stored.substr(kPrefixBytes);
  if (!is_watched(range_, key)) return;
  // A version that arrives expired gets no entry in the expiry index.
  if (object.dots.empty() || !cursor.delivered.covers(object.dots) || may_expire(object.record))
    add_state(*part, key, true, wall);
}

void ChangeRead::take_expiry(std::string_view due_key, WallMs wall) {
  if (KV_PLANTED(kWatchForgetsExpiry)) return;
  Part* const part = reader_of(due_key.substr(1, kPrefixBytes));
  if (part == nullptr) return;
  const auto [at, key] = storage::due_of_key(due_key);
  // A Redis key expires by a write, once its replicas agree.
  if (at > part->cursor.expired && is_watched(range_, key) && !layout::is_redis(key))
    add_state(*part, key, false, wall);
}

void ChangeRead::add_state(Part& part, std::string_view key, bool is_written, WallMs wall) {
  if (const auto known = part.states.find(key); known != part.states.end()) {
    known->second.is_written |= is_written;
    return;
  }
  const auto record = feed_.engine().get(storage::Family::kObjects,
                                         storage::object_key(part.cursor.partition, key));
  if (!record.ok()) return refuse(part, refusal_for(record.status()));
  wanted_ = bytes_ + key.size() + (record->has_value() ? (*record)->size() : 0);
  if (wanted_ > allowed_) return;
  auto shown = shown_by(key, *record, wall);
  for (const Checkpoint* const latest = checkpoints_.latest(); latest != nullptr && shown.ok();) {
    const auto horizon = expiry_horizon(feed_.engine(), part.cursor.partition, key, *record, *shown,
                                        wall, WallMs{latest->wall.ms + kSinceCheckpointMs});
    if (!horizon.ok()) return refuse(part, refusal_for(horizon.status()));
    if (*horizon == wall) break;
    wall = *horizon;
    shown = shown_by(key, *record, wall);  // This may uncover other versions.
  }
  if (!shown.ok()) return refuse(part, refusal_for(shown.status()));
  part.states.emplace(key, KeyState{std::string(key), *std::move(shown), is_written});
  ++states_;
  bytes_ = wanted_;
  is_ready_ = true;
}

CursorRefusal ChangeRead::move_on(Part& part, WallMs wall) const {
  Cursor& cursor = part.cursor;
  cursor.next = std::max(cursor.next, place_.next);
  if (!part.states.empty()) {
    // After the states: it covers them, and shows that they are not of an erased replica.
    const auto replica = checkpoints_.read_replica(cursor.partition);
    if (!replica.has_value() || replica->actor != cursor.actor) return CursorRefusal::kUnavailable;
    cursor.maybe_delivered.join(replica->clock);
  }
  const Checkpoint* const passed = checkpoints_.passed_at(cursor.next.commit);
  if (const auto* then = passed ? passed->find(cursor.partition, cursor.actor) : nullptr) {
    // Such dots came by a full transfer, which does not name the keys that are gone.
    if (!cursor.unverified.intersect(then->clock).empty()) return CursorRefusal::kTooOld;
    cursor.delivered.join(then->clock);
    if (cursor.unverified.intersect(cursor.delivered).empty())
      cursor.expired = std::max(cursor.expired, then->expired);
  }
  cursor.expired = std::min(cursor.expired, wall);
  cursor.maybe_delivered = cursor.maybe_delivered.minus(cursor.delivered);
  return CursorRefusal::kNone;
}

ChangesReply ChangeRead::finish(WallMs wall) {
  ChangesReply reply;
  for (auto& [prefix, part] : parts_) {
    if (part.refusal == CursorRefusal::kNone) part.refusal = move_on(part, wall);
    reply.parts.push_back({std::move(part.cursor), part.refusal});
    if (part.refusal != CursorRefusal::kNone) continue;
    for (auto& [key, state] : part.states) reply.states.push_back(std::move(state));
  }
  feed_.park(std::move(place_));
  return reply;
}

}  // namespace kv

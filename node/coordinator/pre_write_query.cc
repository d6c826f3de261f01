// What a coordinator asks the other replicas before it makes a write, for a part of the time left:
//
// - Whether they know its request id, unless the client says that this is the first attempt. One
//   that does gets the write. So a retry finds its first attempt through any node that reaches it.
// - Whether they have a later version, which a condition may be about.
// - What the write must be ordered after, while the replica here is catching up.
//
// At LOCAL only the replicas of this region are asked.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/writes.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Of the time that is left: most of it must remain for the write itself. A replica that takes
// longer is as good as cut off, and then what it may know is found out later.
constexpr std::int64_t kQueryShare = 4;
constexpr std::int64_t kMaxQueryUs = 250'000;
// With another region, the query, the write and a forwarded answer each take a long round trip.
constexpr std::int64_t kFarQueryShare = 3;
constexpr std::int64_t kMaxFarQueryUs = 1'000'000;

std::int64_t query_time_us(std::int64_t left_us, bool is_far) {
  return is_far ? std::clamp<std::int64_t>(left_us / kFarQueryShare, 0, kMaxFarQueryUs)
                : std::clamp<std::int64_t>(left_us / kQueryShare, 0, kMaxQueryUs);
}

// For an exchange with another replica: a round trip or two.
constexpr std::int64_t kCatchUpUs = 5'000;

}  // namespace

// Answers the write if it has been made, as far as the replica here knows; or says why it cannot be
// known.
bool Writes::answer_known(Step& step, const Task& write) {
  if (KV_PLANTED(kRequestIgnored)) return false;
  if (!write.request.has_value()) return false;
  const auto here = replicas_.find(write.partition);
  if (here == replicas_.end() || here->second.is_damaged()) return false;
  const auto made = here->second.find_request(step.tx.view, *write.request);
  if (!made.ok()) {
    step.effects.warnings.push_back(absl::StrCat("request: ", made.status().ToString()));
    reject(step, write,
           absl::IsDataLoss(made.status()) ? absl::StatusCode::kUnavailable
                                           : absl::StatusCode::kInternal,
           absl::StrCat("the replica could not read what it knows of the request id: ",
                        made.status().message()));
    return true;
  }
  if (!made->has_value()) return false;
  if ((*made)->id == *write.request) {
    KV_MARK(kRequestKnown);
    resume(step, write, **made);
    return true;
  }
  reject(step, write, absl::StatusCode::kInvalidArgument,
         absl::StrCat("this request id has made another write of this key (",
                      to_string((*made)->dot), ") within the last ",
                      request_limits_.window_ms / 60'000, " minutes; a new write needs a new id"));
  return true;
}

// As if the first attempt had come now: whoever is known to have its dot counts.
void Writes::resume(Step& step, const Task& write, const storage::RequestRecord& made) {
  const Replica& here = replicas_.at(write.partition);
  const bool disk = write.durability == Durability::kDisk;
  Quorum quorum = neighbours_.quorum(write.partition, write.level, write.durability);
  // The request may have come before what it has written.
  if ((disk ? here.durable() : here.clock()).contains(made.dot))
    quorum.acknowledge(neighbours_.self, write.durability);
  for (const auto& [peer, clock] : here.peers())
    if ((disk ? clock.durable : clock.applied).contains(made.dot))
      quorum.acknowledge(peer, write.durability);
  if (!quorum.suffices()) {
    step.outbox.wants_sync |= !quorum.has(neighbours_.self);
    const bool lacks_it = !here.clock().contains(made.dot);
    for (const auto& [peer, clock] : here.peers())
      if (!quorum.has(peer) && (lacks_it || quorum.is_counted(peer)))
        step.outbox.exchanges.emplace_back(write.partition, peer);
  }
  wait_for(step, {Asker(write), made.hlc, std::move(quorum), write.deadline}, made.dot);
}

// Precondition: this node holds a replica, and may write.
void Writes::execute(Step& step, Task write) {
  if (write.condition != Condition::kAlways) {
    const auto deciding = neighbours_.still_deciding(replicas_.at(write.partition));
    if (deciding.has_value()) {
      KV_MARK(kDecisionHandedOver);
      PreWriteQuery pre_write{std::move(write), {}, {}};
      pre_write.ahead = deciding;
      waits_for_later(step, pre_write);
      return;
    }
  }
  WriteQuery query;
  if (!write.is_first_attempt) query.id = write.request;
  if (KV_PLANTED(kRequestIgnored)) query.id.reset();
  bool needs_floor =
      storage::policy_of(write.key).is_ordered() && replicas_.at(write.partition).is_catching_up();
  if (KV_PLANTED(kFloorNotAsked)) needs_floor = false;
  if (needs_floor || write.condition != Condition::kAlways) query.key = write.key;
  if (KV_PLANTED(kConditionUnasked) && !needs_floor) query.key.clear();
  std::vector<NodeIndex> others;
  if (query.id.has_value() || !query.key.empty()) others = neighbours_.reachable(write.partition);
  std::erase(others, neighbours_.self);
  Level reach = write.level;
  if (KV_PLANTED(kLocalQueriesFar)) reach = Level::kAll;
  neighbours_.prefer_near(others, reach);
  if (others.empty()) return write_here(step, std::move(write));
  if (query.id.has_value()) KV_MARK(kRequestAsked);
  if (needs_floor) KV_MARK(kFloorAsked);
  const std::uint64_t number = query.request = router_.next_number();
  const std::int64_t left_us = elapsed_us(step.now.mono, write.deadline);
  const bool is_far = !neighbours_.is_near(others.back());
  const Instant until = after_us(step.now.mono, query_time_us(left_us, is_far));
  for (const NodeIndex node : others) step.effects.send(node, write.partition, query);
  // A majority has seen what a majority has acknowledged. That is all that a condition needs.
  const Level asked = write.level == Level::kLocal ? Level::kLocal : Level::kQuorum;
  const std::size_t majority = neighbours_.quorum(write.partition, asked).needed();
  const bool needs_all = query.id.has_value() || needs_floor || others.size() + 1 < majority;
  const std::size_t spared = needs_all ? 0 : others.size() + 1 - majority;
  // A region's own writes are in no other region yet, so its silence must not count as absence.
  const bool needs_majority = is_far && write.condition != Condition::kAlways &&
                              write.level != Level::kOne && others.size() + 1 >= majority;
  PreWriteQuery pre_write{std::move(write), std::move(others), until, spared, needs_floor};
  if (needs_majority) pre_write.most_silent = pre_write.silent.size() + 1 - majority;
  pre_writes_.add(number, std::move(pre_write));
}

void Writes::on_write_query(Step& step, NodeIndex from, Partition partition,
                            const WriteQuery& query) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || here->second.is_damaged()) return;
  // Silence where it cannot be read: whoever asks must not take damage for absence.
  const auto unread = [&](const absl::Status& status) {
    step.effects.warnings.push_back(absl::StrCat("request: ", status.ToString()));
  };
  WriteAnswer answer{query.request};
  if (query.id.has_value()) {
    const auto made = here->second.find_request(step.tx.view, *query.id);
    if (!made.ok()) return unread(made.status());
    answer.known = made->has_value();
  }
  if (!query.key.empty()) {
    const auto object = here->second.read(step.tx.view, query.key);
    if (!object.ok()) return unread(object.status());
    answer.after = std::max(here->second.floor(), greatest_hlc(*object));
    answer.versions = dots_of(*object);
  }
  step.effects.send(from, partition, answer);
}

void Writes::on_write_answer(Step& step, NodeIndex from, const WriteAnswer& answer) {
  const auto it = pre_writes_.find(answer.request);
  if (it == pre_writes_.end()) return;
  const ClientWrite& asked = it->second.write;
  if (asked.condition != Condition::kAlways &&
      !replicas_.at(asked.partition).clock().covers(answer.versions))
    it->second.ahead = from;
  if (it->second.needs_floor) it->second.write.after = std::max(asked.after, answer.after);
  if (!answer.known) return note_unknown(step, it, from);
  Task write = pre_writes_.pop(it).write;
  if (answer_known(step, write)) return;  // it has come here meanwhile
  KV_MARK(kRequestElsewhere);
  write.known_at = from;
  router_.send(step, *this, std::move(write), from);
}

// `at` does not know the request, or cannot be asked any more.
void Writes::note_unknown(Step& step, PreWriteAt it, NodeIndex at) {
  std::erase(it->second.silent, at);
  if (it->second.silent.size() <= it->second.spared) write_unknown(step, pre_writes_.pop(it));
}

// Another replica has a write of the key that is not here, and that the condition may be about: it
// is fetched, and all are asked again.
bool Writes::waits_for_later(Step& step, PreWriteQuery& pre_write) {
  if (!pre_write.ahead.has_value()) return false;
  const Instant again = after_us(step.now.mono, kCatchUpUs);
  if (pre_write.write.deadline <= again) {
    reject(
        step, pre_write.write, absl::StatusCode::kUnavailable,
        absl::StrCat("the replica at ", neighbours_.ring.node_id(neighbours_.self),
                     " lacks a write of the key that ", neighbours_.ring.node_id(*pre_write.ahead),
                     " has, and did not get it in time to decide the condition"));
    return true;
  }
  KV_MARK(kConditionBehind);
  step.outbox.exchanges.emplace_back(pre_write.write.partition,
                                     *std::exchange(pre_write.ahead, std::nullopt));
  const std::uint64_t number = router_.next_number();
  pre_write.silent = {neighbours_.self};  // nobody else ends this
  pre_write.spared = 0;
  pre_write.deadline = again;
  pre_write.is_waiting = true;
  pre_writes_.add(number, std::move(pre_write));
  return true;
}

// Nobody knows the request. What held when the inquiry began may have changed.
void Writes::write_unknown(Step& step, PreWriteQuery pre_write) {
  if (pre_write.is_waiting) return execute(step, std::move(pre_write.write));
  if (waits_for_later(step, pre_write)) return;
  Task& write = pre_write.write;
  if (answer_known(step, write) || !reaches_enough(step, write)) return;
  if (pre_write.silent.size() > pre_write.most_silent.value_or(pre_write.silent.size()))
    return reject(step, write, absl::StatusCode::kUnavailable,
                  "too few replicas answered in time to decide the condition; try again, with a "
                  "longer timeout");
  if (is_skewed_for(step.now, write.key)) return reject_skewed(step, write);
  write_here(step, std::move(write));
}

}  // namespace kv

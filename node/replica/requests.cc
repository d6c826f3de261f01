// Writes that their clients may send again: which of them are known here, and what becomes of one that was made twice.
//
// Two sides of a partition may each make one. A counter has then counted twice, and a key with siblings shows the value twice. So of
// the dots of one request the least counts, and the actor of each other one takes its own back, by a write, as soon as its replica
// processes an earlier dot: the amount out of its sum, or the sibling. It does so once, in the batch with that dot. No other actor does
// it, so there is nothing to agree on.
//
// Whoever has deleted or replaced one attempt has not seen the other, and means both. In an ordered bucket the earliest attempt
// counts: a replica where a later write was, which a late attempt hides, writes that again. Elsewhere the actor that finds its own
// attempt gone removes the other.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/resolution/sums.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;
using storage::RequestRecord;

absl::StatusOr<std::vector<RequestRecord>> Replica::requests_named(const storage::View& view,
                                                                   std::uint64_t name) const {
  std::vector<RequestRecord> requests;
  if (state_.requests == 0) return requests;
  absl::Status damaged;
  const std::string prefix = storage::request_prefix(partition_, name);
  const absl::Status status =
      view.scan(Family::kMeta, prefix, storage::prefix_end(prefix), [&](auto, auto value) {
        auto request = storage::decode_request(value);
        if (request.ok())
          requests.push_back(*request);
        else
          damaged = request.status();
        return request.ok();
      });
  if (!status.ok()) return noted(status);
  if (!damaged.ok()) return noted(damaged);
  return requests;
}

absl::StatusOr<std::optional<RequestRecord>> Replica::find_request(const storage::View& view,
                                                                   const RequestId& id) const {
  const auto requests = requests_named(view, id.name);
  if (!requests.ok()) return requests.status();
  if (requests->empty()) return std::nullopt;
  const auto made = std::find_if(requests->begin(), requests->end(),  // they are stored by dot
                                 [&](const RequestRecord& request) { return request.id == id; });
  return made == requests->end() ? requests->front() : *made;
}

// `request` has come for the first time, `known` are others of its name.
void Replica::compare(const Policy& policy, const RequestRecord& request,
                      const std::vector<RequestRecord>& known, Requested& requested) const {
  const RequestRecord* least = nullptr;  // they are stored by dot
  for (const RequestRecord& other : known) {
    if (other.id != request.id) continue;
    if (least == nullptr) least = &other;
    if (policy.is_ordered() && other.hlc < request.hlc && other.dot.actor != request.dot.actor)
      requested.late.emplace_back(request.dot, other.hlc);
  }
  // One that was not the least has been taken back.
  if (least != nullptr && least->dot.actor == state_.actor)
    requested.also_own.emplace_back(least->dot, request.dot);
}

absl::StatusOr<Replica::Requested> Replica::look_up(const storage::View& view,
                                                    const Item& item) const {
  Requested requested;
  std::map<Dot, RequestRecord> fresh;
  std::map<Dot, RequestRecord> superfluous;
  const Policy& policy = storage::policy_of(item.key);
  for (const RequestRecord& request : item.requests) {
    const auto known = requests_named(view, request.id.name);
    if (!known.ok()) return known.status();
    fresh.emplace(request.dot, request);
    if (!state_.clock.contains(request.dot)) compare(policy, request, *known, requested);
    for (const RequestRecord& other : *known) {
      if (other.dot == request.dot) fresh.erase(request.dot);
      bool is_earlier = request.dot < other.dot;
      if (KV_PLANTED(kDuplicatesAllTakenBack)) is_earlier = true;
      if (other.dot.actor == state_.actor && other.id == request.id && is_earlier &&
          (other.amount != 0 || policy.keeps_each()))
        superfluous.emplace(other.dot, other);
    }
  }
  for (const auto& [dot, request] : fresh) requested.fresh.push_back(request);
  for (const auto& [dot, request] : superfluous) requested.superfluous.push_back(request);
  return requested;
}

// Adds the request that a log entry names, if it is still known.
absl::Status Replica::add_request(const storage::View& view, Dot dot,
                                  std::optional<std::uint64_t> name,
                                  std::vector<RequestRecord>& out) const {
  if (KV_PLANTED(kPageForgetsRequests)) return absl::OkStatus();
  if (!name.has_value()) return absl::OkStatus();
  const std::string at = storage::request_key(partition_, *name, dot);
  const auto bytes = view.get(Family::kMeta, at);
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return absl::OkStatus();
  auto request = storage::decode_request(**bytes);
  if (!request.ok()) return request.status();
  request->amount = 0;
  out.push_back(*request);
  return absl::OkStatus();
}

void Replica::remember(storage::WriteBatch& batch, const RequestRecord& request) {
  const WallMs at{request.hlc.wall_ms()};
  batch.put(Family::kMeta, storage::request_key(partition_, request.id.name, request.dot),
            storage::encode_request(request));
  batch.put(Family::kMeta, storage::request_age_key(partition_, {at, request.id.name, request.dot}),
            "");
  ++state_.requests;
  touch();
}

// `object`: as it is stored under the key when this batch is made. `fresh`: the correction's dot is added.
void Replica::take_back(storage::WriteBatch& batch, const std::string& key, Object& object,
                        RequestRecord own, const Requested& requested, Clock& fresh) {
  if (KV_PLANTED(kDuplicateKept)) return;
  if (storage::policy_of(key).keeps_each()) {
    const bool is_there =
        std::any_of(object.versions.begin(), object.versions.end(),
                    [&](const Version& version) { return version.dot == own.dot; });
    if (is_there) correct(batch, key, object, {std::nullopt, Clock{own.dot}}, fresh);
    return;
  }
  const std::int64_t added = std::exchange(own.amount, 0);
  const std::string negative = absl::StrCat(-added);  // see checked_request_id
  if (KV_PLANTED(kDuplicateTakenAgain)) own.amount = added;
  batch.put(Family::kMeta, storage::request_key(partition_, own.id.name, own.dot),
            storage::encode_request(own));
  // A delete has taken all of it. Then it has taken the request: what the other attempt has added goes, too.
  bool is_elsewhere =
      std::any_of(requested.also_own.begin(), requested.also_own.end(), [&](const auto& dots) {
        return dots.first == own.dot && counts(object.versions, dots.second);
      });
  if (KV_PLANTED(kDeleteTakesOneAttempt)) is_elsewhere = false;
  if (!counts(object.versions, own.dot) && !is_elsewhere) return;
  auto change = storage::policy_of(key).admit(object, next_dot(), negative, nullptr);
  if (!change.ok()) return;  // out of the range of 64 bits, where a sum has no meaning any more
  correct(batch, key, object, *std::move(change), fresh);
}

// Whoever has deleted or replaced one attempt has done so with the request. `before`: the dots that the key had here until now.
void Replica::drop_deleted(storage::WriteBatch& batch, const std::string& key, const Clock& before,
                           Object& object, const Requested& requested, Clock& fresh) {
  const Policy& policy = storage::policy_of(key);
  if (KV_PLANTED(kDeleteTakesOneAttempt)) return;
  if (policy.is_ordered() || policy.adds()) return;
  // An attempt at a max or min also stands for the numbers that it had seen: a put does not remove those.
  bool is_replaced_number = policy.takes_numbers() && !before.empty();
  if (KV_PLANTED(kAttemptTakesNumbers)) is_replaced_number = false;
  if (is_replaced_number) return;
  for (const auto& [own, other] : requested.also_own) {
    const Clock held = dots_of(object);
    if (before.contains(own)) continue;  // it goes only now: the other attempt has seen it
    if (!held.contains(own) && held.contains(other))
      correct(batch, key, object, {std::nullopt, Clock{other}}, fresh);
  }
}

// A write of this actor's that nobody has asked for.
void Replica::correct(storage::WriteBatch& batch, const std::string& key, Object& object,
                      Change change, Clock& fresh, WallMs expires) {
  KV_MARK(kDuplicateTakenBack);
  const Dot dot = next_dot();
  const Hlc hlc{greatest_hlc(object).bits + 1};  // it corrects, and is no news
  Delta delta{key, {dot, hlc, std::move(change.value), expires}, std::move(change.context)};
  delta.context.add(dot);
  KV_ISSUED(delta);
  discard(object, delta.context);
  if (delta.version.value.has_value() || storage::policy_of(key).is_ordered())
    object.versions.push_back(std::move(delta.version));
  sort_by_dot(object.versions);
  mark_processed(batch, key, Clock{dot}, perishables_of(object));
  fresh.add(dot);
  corrected_ = true;
}

}  // namespace kv

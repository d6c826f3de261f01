#include "node/replica/duplicates.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"
#include "node/resolution/sums.h"
#include "node/resolution/undo_marks.h"
#include "node/storage/keys.h"

namespace kv {

using storage::RequestRecord;

namespace {

// Returns the timestamp above which a write came after the request, by what its attempt `earlier` shows.
//
// An attempt that was abandoned before a quorum had checked its order may have a timestamp below that
// of earlier writes. If `later` has read a quorum of that level without finding it, it had not been
// acknowledged. So all that this quorum held came before the request, or was concurrent with it.
Hlc end_of_earlier_writes(const RequestRecord& earlier, const RequestRecord& later) {
  if (KV_PLANTED(kAbandonedTimeTrusted)) return earlier.hlc;
  return earlier.attempt.overlaps(later.attempt) ? std::max(earlier.hlc, later.attempt.follows)
                                                 : earlier.hlc;
}

// As the timestamp in IncomingRequests::late: the attempt has the held value, but an outdated expiry.
constexpr Hlc kOutdatedExpiry{};

// True if the key's value was touched after the attempt `known`, which the arriving one only repeats.
bool is_renewed_since(const Object& held, const RequestRecord& known,
                      const RequestRecord& arriving) {
  if (held.versions.empty() || known.dot.actor == arriving.dot.actor) return false;
  const Version& value = held.versions.front();
  if (!is_renewal(value) || value.hlc != known.hlc || value.dot == known.dot) return false;
  return end_of_earlier_writes(known, arriving) == known.hlc &&
         (origin_of(value) == known.dot || arriving.hlc == known.hlc);
}

// True if `latest` wins against the renewal `hidden` only because a put or touch was applied twice.
bool has_outdated_expiry(const IncomingRequests& requests, const Version& latest,
                         const Version& hidden) {
  const bool repeats_touch = origin_of(latest) == origin_of(hidden);
  if (!repeats_touch && latest.renewal.at >= hidden.renewal.at) return false;
  const std::pair attempt(repeats_touch ? latest.dot : origin_of(latest), kOutdatedExpiry);
  return latest.dot != hidden.dot &&
         std::ranges::find(requests.late, attempt) != requests.late.end();
}

// Classifies `request`, which has arrived for the first time. `known` are the stored records with
// its name, the one that counts first.
void compare_attempts(Actor self, const Policy& policy, const RequestRecord& request,
                      const std::vector<StoredRequest>& known, const Object& held,
                      IncomingRequests& requests) {
  const RequestRecord* counting = nullptr;
  for (const RequestRecord& other : known) {
    if (other.id != request.id) continue;
    if (counting == nullptr) counting = &other;
    if (policy.is_ordered() && other.hlc < request.hlc && other.dot.actor != request.dot.actor)
      requests.late.emplace_back(request.dot, end_of_earlier_writes(other, request));
    if (is_renewed_since(held, other, request))
      requests.late.emplace_back(request.dot, kOutdatedExpiry);
    // If another actor's attempt counts, this actor has already undone its own.
    if (counting->dot.actor == self && other.dot.actor == self)
      requests.also_own.emplace_back(other.dot, request.dot);
  }
}

// Returns the record to store for an attempt that arrives at a replica which holds `held`.
RequestRecord on_arrival(RequestRecord request, const Clock& processed, const Object& held) {
  request.lost_to.reset();
  if (request.attempt.is_described() && !processed.contains(request.dot))
    request.lost_to = greatest_hlc(held) >= request.hlc ? greatest_hlc(held) : Hlc{};
  return request;
}

// True if nothing counts in the counter but the addition of `amount` with this dot.
bool holds_only(const Object& counter, Dot addition, std::int64_t amount) {
  const Resets resets = resets_in(counter.versions);
  return std::all_of(counter.versions.begin(), counter.versions.end(), [&](const Version& version) {
    if (!is_value(version)) return true;
    const FixedPoint taken =
        takes_from(resets, version) ? resets.at(version.dot.actor).number : FixedPoint();
    return version.dot == addition && sum_in(version).number - taken == FixedPoint(amount);
  });
}

// Returns when the sum expires in which the addition counts, or nullopt if it counts in none.
std::optional<WallMs> window_of(const Object& counter, Dot addition) {
  if (!counts(counter.versions, addition)) return std::nullopt;
  for (const Version& version : counter.versions)
    if (counts({version}, addition) && !is_emptied(version)) return version.expires;
  return std::nullopt;
}

// Returns the correction's dot.
Dot apply_correction(Delta delta, Object& object) {
  KV_MARK(kDuplicateTakenBack);
  const Dot dot = delta.version.dot;
  delta.context.add(dot);
  KV_ISSUED(delta);
  discard(object, delta.context);
  if (delta.version.value.has_value() || storage::policy_of(delta.key).is_ordered())
    object.versions.push_back(std::move(delta.version));
  sort_by_dot(object.versions);
  return dot;
}

}  // namespace

absl::StatusOr<IncomingRequests> classify_requests(const storage::View& view,
                                                   const RequestIndex& index,
                                                   const storage::ReplicaState& replica,
                                                   const Item& item, const Object& held) {
  IncomingRequests requests;
  requests.all = item.requests;
  for (const Version& version : item.object.versions)
    if (!replica.clock.contains(version.dot))
      for (const RequestRecord& request : archived_by(version)) requests.all.push_back(request);
  std::stable_sort(requests.all.begin(), requests.all.end(),
                   [](const RequestRecord& a, const RequestRecord& b) { return a.dot < b.dot; });
  std::set<std::pair<std::uint64_t, Dot>> seen;
  std::map<Dot, StoredRequest> superfluous;
  const Policy& policy = storage::policy_of(item.key);
  for (const RequestRecord& request : requests.all) {
    if (!seen.emplace(request.id.name, request.dot).second) continue;
    const auto known = index.named(view, request.id.name);
    if (!known.ok()) return known.status();
    if (std::none_of(known->begin(), known->end(),
                     [&](const RequestRecord& other) { return other.dot == request.dot; }))
      requests.fresh.push_back(on_arrival(request, replica.clock, held));
    // Several versions of a strict key may archive one request, which was still made only once.
    if (request.is_strict) continue;
    if (!replica.clock.contains(request.dot))
      compare_attempts(replica.actor, policy, request, *known, held, requests);
    for (const StoredRequest& other : *known) {
      bool is_earlier = counts_before(request, other);
      if (KV_PLANTED(kDuplicatesAllTakenBack)) is_earlier = true;
      if (other.dot.actor == replica.actor && other.id == request.id && is_earlier &&
          (policy.adds() || policy.keeps_each()))
        superfluous.emplace(other.dot, other);
    }
  }
  for (const auto& [dot, request] : superfluous) requests.superfluous.push_back(request);
  return requests;
}

const Version* hidden_by_late_attempt(const IncomingRequests& requests, const Object& before,
                                      const Object& joined) {
  if (requests.late.empty() || before.versions.empty() || joined.versions.empty()) return nullptr;
  const Version& was = before.versions.front();
  const Version* latest = latest_of(joined.versions);
  const bool is_undone =
      std::any_of(requests.late.begin(), requests.late.end(), [&](const auto& attempt) {
        return attempt.first == origin_of(*latest) && attempt.first != origin_of(was) &&
               attempt.second != kOutdatedExpiry && attempt.second < was.hlc;
      });
  if (KV_PLANTED(kLaterAttemptCounts)) return nullptr;
  return is_undone || has_outdated_expiry(requests, *latest, was) ? &was : nullptr;
}

void Corrector::restore(const Version& hidden) {
  Clock superseded = dots_of(object_);
  superseded.add(hidden.dot);
  const Version& latest = *latest_of(object_.versions);
  if (!has_outdated_expiry(requests_, latest, hidden))
    return issue({hidden.value, std::move(superseded)}, hidden.expires);
  // A touch is repeated as a renewal, so that it still loses to every other write.
  Delta delta{key_, {next_dot_(), latest.hlc, hidden.value, hidden.expires}, std::move(superseded)};
  delta.version.renewal = {origin_of(latest),
                           std::max(hidden.renewal.at, Hlc{latest.renewal.at.bits + 1})};
  on_issued_(apply_correction(std::move(delta), object_));
}

void Corrector::remove_deleted(const Object& before) {
  const Policy& policy = storage::policy_of(key_);
  if (KV_PLANTED(kDeleteTakesOneAttempt)) return;
  if (policy.is_ordered() || policy.adds()) return;
  // An attempt at a max or min also stands for the numbers that it had seen: a put does not remove those.
  bool is_replaced_number = policy.takes_numbers() && !before.versions.empty();
  if (KV_PLANTED(kAttemptTakesNumbers)) is_replaced_number = false;
  if (is_replaced_number) return;
  // If an own attempt goes only now, it was the other attempt that replaced it. An actor has several
  // attempts if it has ordered its write again, and the request is gone only when all of them are.
  Clock spared;
  for (const auto& [own, other] : requests_.also_own)
    if (dots_of(before).contains(own)) spared.add(other);
  for (const auto& [own, other] : requests_.also_own) {
    if (spared.contains(other)) continue;
    const Clock held = dots_of(object_);
    if (!held.contains(own) && held.contains(other)) issue({std::nullopt, Clock{other}});
  }
}

void Corrector::undo(StoredRequest own, const RequestIndex& index, storage::WriteBatch& batch) {
  if (KV_PLANTED(kDuplicateKept)) return;
  if (storage::policy_of(key_).keeps_each()) {
    const bool is_there =
        std::any_of(object_.versions.begin(), object_.versions.end(),
                    [&](const Version& version) { return version.dot == own.dot; });
    if (is_there) issue({std::nullopt, Clock{own.dot}});
    return;
  }
  const std::int64_t added = std::exchange(own.amount, 0);
  const std::string negative = absl::StrCat(-added);  // see checked_request_id
  if (KV_PLANTED(kDuplicateTakenAgain)) own.amount = added;
  index.update(batch, own);
  std::optional<WallMs> window = window_of(object_, own.dot);
  const bool is_deleted = !window.has_value();
  // If a delete has reset this attempt, the other attempt's amount must go as well.
  Dot superfluous = own.dot;
  for (const auto& [mine, other] : requests_.also_own) {
    if (mine != own.dot || window.has_value()) continue;
    window = window_of(object_, other);
    superfluous = other;
  }
  if (KV_PLANTED(kDeleteTakesOneAttempt) && is_deleted) return;
  if (!window.has_value()) return;
  // Without a reset, this attempt may just have expired. The other one then counts in its own window.
  if (is_deleted && window->ms != 0 &&
      resets_in(object_.versions)[own.dot.actor].last < own.dot.counter)
    return;
  // A subtraction would bring a deleted counter back with the value 0.
  const bool deletes_again =
      is_deleted &&
      std::any_of(requests_.also_own.begin(), requests_.also_own.end(), [&](const auto& dots) {
        return dots.first == own.dot && holds_only(object_, dots.second, added);
      });
  // The amount was 0, or has been subtracted before.
  if (added == 0 && !deletes_again) return;
  if (window->ms != 0 && !deletes_again)
    return issue({undo_mark(superfluous, added), {}}, kResetTime);
  auto change = storage::policy_of(key_).admit(
      object_, next_dot_(), deletes_again ? std::nullopt : std::optional(negative), nullptr);
  if (!change.ok()) return;  // The sum has overflowed 64 bits.
  const WallMs expires = change->expires.value_or(WallMs{});
  // A subtraction must last, like the amount that it takes back.
  if (!deletes_again && expires != *window) return;
  issue(*std::move(change), expires);
}

void Corrector::issue(Change change, WallMs expires) {
  const Hlc hlc{greatest_hlc(object_).bits + 1};  // A correction must not beat newer writes.
  Delta delta{
      key_, {next_dot_(), hlc, std::move(change.value), expires}, std::move(change.context)};
  on_issued_(apply_correction(std::move(delta), object_));
}

}  // namespace kv

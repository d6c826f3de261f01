#include "node/strict/draft.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/number.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"

namespace kv::strict {
namespace {

// The fences of a proposal that builds on `newest` come after this.
Hlc fences_after(Hlc ballot, const Lineage& newest) {
  const Hlc before_all{prepared_for(ballot).bits - kBallotStep};
  if (KV_PLANTED(kStrictFenceAgain)) return before_all;
  return ballot == prepared_for(ballot) ? before_all : std::max(before_all, newest.fence);
}

}  // namespace

std::optional<Hlc> follow_up_of(const Version& version, std::size_t changes) {
  const Hlc prepared = prepared_for(version.hlc);
  const Hlc ballot{version.hlc.bits + 1};
  if (!version.lineage || prepared_for(ballot) != prepared) return std::nullopt;
  if (fences_after(ballot, *version.lineage).bits + changes > prepared.bits) return std::nullopt;
  return ballot;
}

Hlc archived_by_others(const Version& version, bool is_first_attempt) {
  if (KV_PLANTED(kStrictArchiveTrusted)) return {};
  if (!version.lineage) return {};
  const Lineage& lineage = *version.lineage;
  return is_first_attempt ? std::min(lineage.inherited_to, lineage.retried_to)
                          : lineage.inherited_to;
}

Draft::Draft(std::optional<Version> newest, const Setting& setting) : setting_(setting) {
  if (newest.has_value() && newest->lineage) lineage_ = *newest->lineage;
  fences_after_ = fences_after(setting.ballot, lineage_);
  if (!newest.has_value()) {
    lineage_.proposals_after = setting.floor;
    return;
  }
  std::erase_if(lineage_.requests,
                [&](const Lineage::Request& each) { return is_old(each.fence); });
  if (setting.archive.has_value()) advance_archive(*setting.archive, newest->dot.actor);
  if (!is_expired(*newest, setting.now.earliest)) {
    value_ = std::move(newest->value);
    expires_ = newest->expires;
    return;
  }
  if (KV_PLANTED(kStrictExpiry)) return;
  KV_MARK(kStrictExpired);
  change(std::nullopt, {});
}

// Once a version is decided, a majority stores the ids that it archived, so its successor can omit
// them. Its other ids belong to writes that can no longer be lost, so its successor can archive those.
void Draft::advance_archive(const Archive& archive, Actor previous_coordinator) {
  if (previous_coordinator != archive.coordinator) lineage_.inherited_to = lineage_.archived_to;
  bool is_decided = archive.is_newest_decided;
  if (KV_PLANTED(kStrictArchivesUndecided)) is_decided = true;
  if (!is_decided) return;
  auto& all = lineage_.requests;
  std::erase_if(all,
                [&](const Lineage::Request& each) { return each.fence <= lineage_.archived_to; });
  if (all.empty() || all.size() < archive.batch || archive.is_full) return;
  lineage_.archived_to = all.back().fence;
  // A request is pinned if it was made by a retry, whose first attempt may still arrive.
  for (const Lineage::Request& each : all)
    if (each.is_pinned) lineage_.retried_to = each.fence;
}

Draft::Fate Draft::fate_of(Hlc ballot) const {
  if (KV_PLANTED(kStrictOnce)) return Fate::kNotMade;
  const auto& made = lineage_.proposals;
  if (std::find(made.begin(), made.end(), ballot) != made.end()) return Fate::kMade;
  return ballot > lineage_.proposals_after ? Fate::kNotMade : Fate::kNotKnown;
}

void Draft::change(std::optional<std::string> value, WallMs expires) {
  KV_CHECK(fences_after_.bits + changes_ < prepared_for(setting_.ballot).bits,
           "each write of a ballot has a fence of its own");
  value_ = std::move(value);
  const bool does_expire = value_.has_value() && expires.ms != 0;
  expires_.ms = does_expire ? std::clamp(expires.ms, kResetTime.ms + 1, kMaxExpiresMs) : 0;
  lineage_.fence = Hlc{fences_after_.bits + ++changes_};
  if (KV_PLANTED(kStrictFenceByClock))
    lineage_.fence = Hlc{hlc_from_wall(setting_.now.earliest).bits + changes_};
}

StrictResult Draft::get() const {
  StrictResult result = applied();
  if (value_.has_value())
    result.shown = Version{{}, fence(), value_, expires_, SharedLineage(Lineage{fence()})};
  return result;
}

bool Draft::is_current(const KeyWrite& write) const {
  return write.token.has_value() && write.token->hlc == (value_.has_value() ? fence() : Hlc{});
}

std::optional<Lineage::Request> Draft::find_request(std::uint64_t name) const {
  for (const Lineage::Request& known : lineage_.requests)
    if (known.id.name == name) return known;
  if (!setting_.archive.has_value()) return std::nullopt;
  for (const storage::RequestRecord& known : setting_.archive->found) {
    if (known.id.name != name || is_old(known.hlc)) continue;
    KV_MARK(kStrictFoundArchived);
    return Lineage::Request{known.id, known.hlc, known.sum};
  }
  return std::nullopt;
}

// Returns nullopt if the request has certainly not been made.
std::optional<StrictResult> Draft::answer_repeated(const KeyWrite& write, bool may_be_made) const {
  if (KV_PLANTED(kStrictRequestForgotten)) return std::nullopt;
  if (const auto known = find_request(write.request->name); known.has_value()) {
    if (known->id != *write.request)
      return refused(absl::StatusCode::kInvalidArgument,
                     "this request id was used for another write of the key");
    KV_MARK(kStrictRepeated);
    StrictResult result = applied();
    result.write.hlc = known->fence;
    if (write.adds) result.write.sum = known->sum;
    return result;
  }
  const bool has_room = setting_.archive.has_value() || lineage_.requests.size() < kKeptRequests;
  if (!may_be_made || (has_room && is_old(lineage_.requests_after))) return std::nullopt;
  StrictResult result = unknown(absl::StrCat(
      "this request id may have been forgotten, so it is unknown whether an earlier attempt was "
      "applied. This attempt was not applied. Before disk format 3, a strict key remembers only "
      "its last ",
      kKeptRequests, " request ids. This error ends about ", setting_.window_ms / 60'000,
      " minutes after `kv cluster upgrade`. Do not retry: read the key, and send new writes as a "
      "first attempt (--first-attempt) or without an id"));
  result.write.code = absl::StatusCode::kFailedPrecondition;
  return result;
}

// Returns the answer to a new request if the version cannot take another id.
std::optional<StrictResult> Draft::refuse_without_room() const {
  const auto& all = lineage_.requests;
  if (!setting_.archive.has_value() || all.size() < kMaxLineageRequests ||
      all[all.size() - kMaxLineageRequests].fence <= lineage_.archived_to)
    return std::nullopt;
  if (setting_.archive->is_full)
    return refused(absl::StatusCode::kResourceExhausted,
                   "the key's partition has reached its limit of request ids; try again later, or "
                   "without an id");
  return refused(absl::StatusCode::kUnavailable,
                 "too many writes of the key with a request id await a majority; try again");
}

void Draft::remember(Lineage::Request request) {
  auto& all = lineage_.requests;
  all.push_back(request);
  if (setting_.archive.has_value() || all.size() <= kKeptRequests) return;
  const auto oldest =
      std::find_if(all.begin(), all.end() - 1, [](const auto& each) { return !each.is_pinned; });
  lineage_.requests_after = oldest->fence;
  all.erase(oldest);
}

WallMs Draft::expiry_of(const KeyWrite& write) const {
  if (write.expires_ms != 0)
    return WallMs{std::max(write.expires_ms, setting_.now.earliest.ms + 1)};
  return WallMs{write.ttl_ms > 0 ? setting_.now.latest.ms + write.ttl_ms : 0};
}

// The number keeps the time that it got when it began.
StrictResult Draft::add(const KeyWrite& write) {
  const auto before = to_number(value_.value_or("0"));
  const auto amount = to_number(write.value.value_or(""));
  if (!before.has_value() || !amount.has_value())
    return refused(absl::StatusCode::kFailedPrecondition,
                   "the key's value is not a 64-bit integer; put one, or delete the key");
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*before, *amount, &sum))
    return refused(absl::StatusCode::kOutOfRange,
                   absl::StrCat(*before, " plus ", *amount, " is beyond 64 bits"));
  change(absl::StrCat(sum), value_.has_value() ? expires_ : expiry_of(write));
  StrictResult result = applied();
  result.write.sum = sum;
  return result;
}

StrictResult Draft::write(const KeyWrite& write, bool is_first_attempt) {
  // Had it been made, the value that it is to replace would be gone.
  const bool finds_its_value =
      write.condition == Condition::kCurrent && value_.has_value() && is_current(write);
  const bool may_be_made = !is_first_attempt && !finds_its_value;
  if (write.request.has_value())
    if (auto answer = answer_repeated(write, may_be_made); answer.has_value())
      return *std::move(answer);
  if (write.condition == Condition::kAbsent && value_.has_value())
    return refused(absl::StatusCode::kAlreadyExists, "the key has a value");
  if ((write.condition == Condition::kPresent || write.renews) && !value_.has_value())
    return refused(absl::StatusCode::kNotFound, "the key has no value");
  if (write.condition == Condition::kCurrent && !is_current(write))
    return refused(absl::StatusCode::kAborted,
                   "the key has changed since the token was read; read it again");
  if (write.request.has_value())
    if (auto answer = refuse_without_room(); answer.has_value()) return *std::move(answer);
  StrictResult result = write.adds ? add(write) : applied();
  if (result.write.outcome != Outcome::kApplied) return result;
  if (!write.adds) change(write.renews ? value_ : write.value, expiry_of(write));
  result.write.hlc = fence();
  if (write.request.has_value())
    remember({*write.request, fence(), result.write.sum.value_or(0), may_be_made});
  return result;
}

Version Draft::finish(Dot dot) && {
  auto& made = lineage_.proposals;
  if (changes_ > 0) made.push_back(setting_.ballot);
  while (made.size() > kKeptProposals || (!made.empty() && is_old(made.front()))) {
    lineage_.proposals_after = made.front();
    made.erase(made.begin());
  }
  const bool lags = setting_.ballot != prepared_for(setting_.ballot);
  lineage_.keep_ms = setting_.window_ms + (lags ? most_lag_ms(setting_.window_ms) : 0);
  return {dot, setting_.ballot, std::move(value_), expires_, SharedLineage(std::move(lineage_))};
}

}  // namespace kv::strict

#include "node/replication/scrub.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::uint32_t kTries = 8;
// On a busy shard, a failed attempt counts as this many, and is followed by as many pauses.
constexpr std::uint32_t kBusyTryCost = 4;

// Values are compared if they expire at least so much later, by every replica's clock.
constexpr std::int64_t kExpiryMarginMs = 60'000;

// The horizon of a comparison that begins now. Nodes before format 4 would ignore it, and seem to lack
// every value with a TTL.
WallMs horizon_of(const Ring& ring, const Transaction& tx) {
  if (KV_PLANTED(kScrubSkipsTtls)) return {};
  return ring.format() < kScrubTtlsFormat ? WallMs{} : WallMs{tx.latest().ms + kExpiryMarginMs};
}

// True if garbage collection here may soon drop a value that the horizon admits.
bool is_near(WallMs horizon, const Transaction& tx) {
  return horizon.ms != 0 && horizon.ms < tx.latest().ms + kExpiryMarginMs / 2;
}

// The object from which all others differ only by lacking values with a TTL, by its place among those held.
std::optional<std::size_t> unerased_of(const std::vector<Object>& held) {
  const auto whole = std::ranges::max_element(
      held, {}, [](const Object& object) { return object.versions.size(); });
  for (const Object& object : held) {
    std::vector<Version> left = whole->versions;
    std::erase_if(left, [&](const Version& version) {
      return !is_lasting(version) && !version.lineage &&
             std::ranges::count(object.versions, version) == 0;
    });
    if (left != object.versions) return std::nullopt;
  }
  return static_cast<std::size_t>(whole - held.begin());
}

// The object that more than half of `replicas` hold, by its place among those held.
std::optional<std::size_t> majority_of(const std::vector<Object>& held, std::size_t replicas) {
  for (std::size_t i = 0; i < held.size(); ++i)
    if (2 * static_cast<std::size_t>(std::count(held.begin(), held.end(), held[i])) > replicas)
      return i;
  return std::nullopt;
}

// The versions that any of them holds, or none if that cannot be right: some dot names two, or, where no order decides between
// versions, nobody holds them all, so one may have superseded another.
std::optional<std::vector<Version>> union_of(const std::vector<Object>& held, bool is_ordered) {
  std::map<Dot, Version> by_dot;
  for (const Object& object : held) {
    for (const Version& version : object.versions) {
      const auto [it, is_new] = by_dot.emplace(version.dot, version);
      if (!is_new && it->second != version) return std::nullopt;
    }
  }
  std::vector<Version> versions;
  versions.reserve(by_dot.size());
  for (auto& [dot, version] : by_dot) versions.push_back(std::move(version));
  const bool has_all = std::any_of(
      held.begin(), held.end(), [&](const Object& object) { return object.versions == versions; });
  if (!is_ordered && !has_all) return std::nullopt;
  return versions;
}

std::map<std::string_view, const Object*> by_key(const std::vector<Item>& items) {
  std::map<std::string_view, const Object*> found;
  for (const Item& item : items) found.emplace(item.key, &item.object);
  return found;
}

}  // namespace

Instant Scrub::next_wake() const {
  if (options_.bytes_per_s == 0 || replicas_.empty()) return kNever;
  return range_.has_value() ? range_->deadline : next_;
}

void Scrub::tick(Step& step) {
  absl::Status status;
  if (range_.has_value() && next_wake() <= step.now.mono) status = conclude(step);
  if (status.ok() && !range_.has_value() && next_wake() <= step.now.mono) status = begin(step);
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("scrub: ", status.ToString()));
}

void Scrub::forget(Partition partition) {
  if (range_.has_value() && range_->partition == partition) range_.reset();
}

absl::Status Scrub::begin(Step& step) {
  next_ = after_ms(step.now.mono, options_.pause_ms);
  const auto it = replicas_.lower_bound(partition_);
  const auto at = it == replicas_.end() ? replicas_.begin() : it;
  if (at->first != partition_) after_.clear();
  partition_ = at->first;
  const Replica& replica = at->second;
  if (!replica.is_in_sync() || replica.transactional().is_installing()) {
    next_partition();
    return absl::OkStatus();
  }
  const WallMs horizon = horizon_of(peer_states_.ring, step.tx);
  auto mine = read_lasting(replica, step.tx.view, after_, "", options_.range_bytes, horizon);
  if (!mine.ok()) {  // damage is told of by the replica
    next_partition();
    return mine.status();
  }
  const auto took_ms = static_cast<std::int64_t>(mine->bytes) * 1000 / options_.bytes_per_s;
  next_ = after_ms(step.now.mono, std::max(options_.pause_ms, took_ms));
  Range range{++last_request_,
              partition_,
              *std::move(mine),
              replica.clock().digest(),
              {},
              {},
              after_ms(step.now.mono, options_.reply_timeout_ms),
              horizon};
  for (const auto& [peer, clock] : replica.peers())
    if (peer_states_.is_up(peer)) range.awaited.push_back(peer);
  for (const NodeIndex peer : range.awaited)
    step.effects.send(peer, partition_,
                      ScrubRequest{range.request, after_, range.mine.last, range.clock,
                                   range.mine.digest, horizon});
  if (range.awaited.empty())
    retry_or_advance(range);
  else
    range_ = std::move(range);
  return absl::OkStatus();
}

absl::Status Scrub::on_request(Step& step, NodeIndex from, const Replica& replica,
                               const ScrubRequest& request) const {
  ScrubReply reply{request.request, ScrubVerdict::kNotComparable, {}, {}};
  if (replica.is_in_sync() && !replica.transactional().is_installing() &&
      replica.clock().digest() == request.clock && !is_near(request.horizon, step.tx)) {
    // More than the requester has read: what it lacks may make all the difference.
    auto mine = read_lasting(replica, step.tx.view, request.after, request.last,
                             2 * options_.range_bytes, request.horizon);
    if (!mine.ok()) return mine.status();
    const bool equal = !mine->more && mine->digest == request.objects;
    reply.verdict = equal ? ScrubVerdict::kEqual : ScrubVerdict::kDifferent;
    if (!equal) {
      reply.items = std::move(mine->items);
      reply.last = std::move(mine->last);
    }
  }
  step.effects.send(from, replica.partition(), std::move(reply));
  return absl::OkStatus();
}

absl::Status Scrub::on_reply(Step& step, NodeIndex from, Replica& replica, ScrubReply reply) {
  if (!range_.has_value() || range_->request != reply.request ||
      range_->partition != replica.partition() || std::erase(range_->awaited, from) == 0)
    return absl::OkStatus();
  if (reply.verdict == ScrubVerdict::kEqual) range_->answers.emplace_back();
  if (reply.verdict == ScrubVerdict::kDifferent) {
    LastingRange& mine = range_->mine;
    if (!reply.last.empty() && (mine.last.empty() || reply.last < mine.last)) {
      mine.last = std::move(reply.last);
      mine.more = true;
    }
    range_->answers.emplace_back(std::move(reply.items));
  }
  return range_->awaited.empty() ? conclude(step) : absl::OkStatus();
}

absl::Status Scrub::conclude(Step& step) {
  const Range range = *std::exchange(range_, std::nullopt);
  const auto it = replicas_.find(range.partition);
  const bool holds = it->second.is_in_sync() && !it->second.transactional().is_installing() &&
                     it->second.clock().digest() == range.clock && !is_near(range.horizon, step.tx);
  if (!holds || range.answers.empty()) {
    retry_or_advance(range);
    return absl::OkStatus();
  }
  KV_MARK(kScrubCompared);
  counters_.bytes += range.mine.bytes;
  advance(range);
  return compare(step, it->second, range);
}

absl::Status Scrub::compare(Step& step, Replica& replica, const Range& range) {
  if (std::none_of(range.answers.begin(), range.answers.end(),
                   [](const auto& answer) { return answer.has_value(); }))
    return absl::OkStatus();
  std::vector<std::map<std::string_view, const Object*>> all{by_key(range.mine.items)};
  for (const auto& answer : range.answers)
    all.push_back(answer.has_value() ? by_key(*answer) : all.front());
  std::map<std::string, std::vector<Object>, std::less<>> keys;
  for (const auto& one : all)
    for (const auto& [key, object] : one)
      if (range.mine.last.empty() || key <= range.mine.last) keys.try_emplace(std::string(key));
  for (auto& [key, held] : keys) {
    for (const auto& one : all) {
      const auto found = one.find(key);
      held.push_back(found == one.end() ? Object{} : *found->second);
    }
    if (std::count(held.begin(), held.end(), held.front()) ==
        static_cast<std::ptrdiff_t>(held.size()))
      continue;
    const absl::Status status = settle(step, replica, key, held, range.horizon);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// `held`: by this replica first.
absl::Status Scrub::settle(Step& step, Replica& replica, const std::string& key,
                           const std::vector<Object>& held, WallMs horizon) {
  for (const Object& object : held)
    if (!object.context.empty()) return absl::OkStatus();
  const std::optional<std::size_t> unerased = unerased_of(held);
  if (unerased.has_value()) KV_MARK(kScrubFoundErased);
  if (!unerased.has_value()) KV_MARK(kScrubFound);
  ++counters_.different;
  const std::string what = absl::StrCat(
      "SCRUB: partition ", replica.partition().value, ", key \"",
      absl::CHexEscape(std::string(storage::user_key_of(key))), "\" of bucket \"",
      std::string(storage::bucket_of(key)),
      "\": replicas that have processed the same writes hold ",
      unerased.has_value()
          ? "different values with a TTL, probably because a clock was ahead: "
          : "different versions, by corruption that no checksum detected or by a defect: ");
  const std::size_t replicas = replica.peers().size() + 1;
  auto agreed = unerased.has_value() ? unerased : majority_of(held, replicas);
  if (KV_PLANTED(kScrubBelievesOther)) agreed = held.size() - 1;
  std::optional<std::vector<Version>> right;
  if (agreed.has_value()) right = held[*agreed].versions;
  if (!agreed.has_value() && held.size() == replicas)
    right = union_of(held, storage::policy_of(key).is_ordered());
  if (KV_PLANTED(kScrubOnlyTells) && right != held.front().versions) right.reset();
  std::string outcome = held.size() < replicas
                            ? "too few of them could be compared to tell which is right"
                            : "which is right cannot be known, so nothing is changed";
  absl::Status status;
  if (right == held.front().versions) {
    outcome = "what is here stays; the other takes it when it compares";
  } else if (right.has_value()) {
    KV_MARK(kScrubMended);
    status = replica.mend(step.tx, key, *right, horizon);
    counters_.mended += status.ok() ? 1U : 0U;
    outcome = agreed.has_value() && !unerased.has_value()
                  ? "this node takes what the majority holds"
                  : "this node takes what the other holds besides";
  }
  step.effects.warnings.push_back(absl::StrCat(what, outcome));
  return status;
}

void Scrub::advance(const Range& range) {
  tries_ = 0;
  if (!range.mine.more) return next_partition();
  after_ = range.mine.last;
}

void Scrub::retry_or_advance(const Range& range) {
  if (!replicas_.at(range.partition).peers().empty()) {
    tries_ += is_busy_ ? kBusyTryCost : 1;
    if (is_busy_) next_ = after_ms(next_, (kBusyTryCost - 1) * options_.pause_ms);
    if (tries_ < kTries) return;
    KV_MARK(kScrubSkipped);
    ++counters_.skipped;
  }
  advance(range);
}

void Scrub::next_partition() {
  tries_ = 0;
  after_.clear();
  const auto next = replicas_.upper_bound(partition_);
  if (next == replicas_.end()) {
    ++counters_.passes;
    next_ = after_ms(next_, options_.rest_ms);
  }
  partition_ = next == replicas_.end() ? replicas_.begin()->first : next->first;
}

}  // namespace kv

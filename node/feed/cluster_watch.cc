#include "node/feed/cluster_watch.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/feed/cursor_codec.h"
#include "node/feed/feed.h"

namespace kv {
namespace {

// These times only choose between waiting and an error. None lets a watch skip a change.
constexpr std::int64_t kSearchAgainMs = 2'000;
constexpr std::int64_t kSearchAgainIfStuckMs = 250;
constexpr std::int64_t kMaxStuckMs = 5'000;  // clients leave a node after 10 s of silence

// Both are of one source, since a reply that changes the source has no states.
Cursor between(Cursor before, const Cursor& after) {
  before.maybe_delivered = after.delivered.minus(before.delivered);
  before.maybe_delivered.join(after.maybe_delivered);
  before.expired = std::min(before.expired, after.expired);
  return before;
}

}  // namespace

absl::StatusOr<ClusterWatch> ClusterWatch::open(storage::KeyRange range,
                                                const std::vector<Partition>& partitions,
                                                const std::string& token) {
  ClusterWatch watch;
  watch.range_ = std::move(range);
  for (const Partition partition : partitions) watch.parts_[partition].cursor.partition = partition;
  if (token.empty()) return watch;
  auto cursors = decode_cluster_token(token, binding_of(watch.range_));
  if (!cursors.ok()) return cursors.status();
  if (!std::ranges::equal(*cursors, partitions, {}, &Cursor::partition))
    return watch_too_old("it is of another cluster, or of an earlier bucket of this name");
  for (Cursor& cursor : *cursors) {
    Part& part = watch.parts_[cursor.partition];
    part.cursor = std::move(cursor);
  }
  return watch;
}

std::optional<ClusterWatch::Choice> ClusterWatch::choose(const Part& part, const View& view) {
  // Otherwise a client whose streams are all short would never be told.
  if (!part.has_begun && is_lost(part, view)) return std::nullopt;
  std::optional<Choice> best;
  std::tuple<CursorRefusal, bool, bool, bool> best_rank;
  for (const NodeIndex node : view.ring.replicas(part.cursor.partition)) {
    const auto said = part.refusals.find(node);
    const CursorRefusal refusal = said == part.refusals.end() ? CursorRefusal::kNone : said->second;
    if (!view.up.contains(node) || refusal == CursorRefusal::kUnavailable ||
        refusal == CursorRefusal::kTooOld)
      continue;
    const auto hash = static_cast<std::uint32_t>(stable_hash(view.ring.node_id(node)));
    // The source comes before this node, because it repeats nothing.
    const std::tuple rank(refusal, !view.ring.is_near(node, view.self), hash != part.cursor.node,
                          node != view.self);
    if (best.has_value() && rank >= best_rank) continue;
    best = Choice{node, hash, refusal != CursorRefusal::kNone};
    best_rank = rank;
  }
  return best;
}

std::size_t ClusterWatch::refused_as(CursorRefusal refusal, const Part& part, const View& view) {
  return static_cast<std::size_t>(std::ranges::count_if(part.refusals, [&](const auto& said) {
    return said.second == refusal && view.ring.is_replica(part.cursor.partition, said.first);
  }));
}

bool ClusterWatch::is_lost(const Part& part, const View& view) {
  if (KV_PLANTED(kWatchKeepsLostWrite)) return false;
  return refused_as(CursorRefusal::kBehind, part, view) ==
         view.ring.replicas(part.cursor.partition).size();
}

absl::Status ClusterWatch::judge(Part& part, bool has_source, const View& view) {
  const std::vector<NodeIndex>& replicas = view.ring.replicas(part.cursor.partition);
  if (is_lost(part, view)) {
    part.lost_since = std::min(part.lost_since, view.now);
    if (view.now >= after_ms(part.lost_since, kMaxStuckMs))
      return watch_too_old("it has seen writes that were lost before they were replicated");
  }
  if (has_source) return absl::OkStatus();
  part.stuck_since = std::min(part.stuck_since, view.now);
  part.search_again = std::min(part.search_again, after_ms(view.now, kSearchAgainIfStuckMs));
  const std::size_t too_old = refused_as(CursorRefusal::kTooOld, part, view);
  if (too_old < replicas.size() && view.now < after_ms(part.stuck_since, kMaxStuckMs))
    return absl::OkStatus();
  if (2 * too_old > replicas.size())
    return watch_too_old("no replica that is up has kept all changes since then");
  const auto name = [&](std::string* out, NodeIndex node) { *out += view.ring.node_id(node); };
  return absl::UnavailableError(absl::StrCat(
      "node ", view.ring.node_id(view.self), " reaches no replica of partition ",
      part.cursor.partition.value, " (", absl::StrJoin(replicas, ", ", name),
      ") that can serve the watch; resume with the last token at another node, or later"));
}

absl::StatusOr<std::vector<ClusterWatch::Ask>> ClusterWatch::plan(const View& view) {
  const bool only_attach = !has_begun();
  std::map<NodeIndex, Ask> asks;
  own_bytes_ = sizeof(*this);
  for (auto& [partition, part] : parts_) {
    own_bytes_ += sizeof(Part) - sizeof(Cursor) + part.cursor.bytes();
    if (part.ask != 0 && !view.up.contains(part.asked.node)) part.ask = 0;
    if (part.ask != 0 || (only_attach && part.has_begun)) continue;
    if (view.now >= part.search_again) {
      part.refusals.clear();
      part.search_again = kNever;
    }
    const std::optional<Choice> choice = choose(part, view);
    if (absl::Status status = judge(part, choice.has_value(), view); !status.ok()) return status;
    if (!choice.has_value()) continue;
    if (!asks.contains(choice->node))
      asks[choice->node] = {++asks_, choice->node, {.range = range_, .only_attach = only_attach}};
    part.asked = *choice;
    part.ask = asks[choice->node].id;
  }
  // A new request replaces the one that waits at its node, so each node reads its log once.
  for (auto& [partition, part] : parts_) {
    const auto ask = asks.find(part.asked.node);
    if (part.ask == 0 || ask == asks.end()) continue;
    part.ask = ask->second.id;
    ask->second.request.parts.push_back({part.cursor, part.asked.is_last_resort});
  }
  std::vector<Ask> all;
  all.reserve(asks.size());
  for (auto& [node, ask] : asks) all.push_back(std::move(ask));
  return all;
}

void ClusterWatch::note_refusal(Part& part, CursorRefusal refusal) {
  part.ask = 0;
  part.refusals[part.asked.node] = refusal;
  part.search_again = kNever;
  part.within.reset();
  if (refusal == CursorRefusal::kTooOld && part.former.has_value())
    part.cursor = *std::exchange(part.former, std::nullopt);
}

void ClusterWatch::move_on(Part& part, Cursor next, bool has_states, Instant now) {
  const bool is_same_source = next.actor == part.cursor.actor;
  if (!is_same_source && part.cursor.actor != Actor{} && !part.former.has_value())
    part.former = part.cursor;
  const bool is_proven = is_same_source && next.expired > part.cursor.expired;
  if (is_proven) part.stuck_since = kNever;
  if (is_proven || has_states) part.former.reset();
  part.within.reset();
  if (has_states) part.within = between(std::move(part.cursor), next);
  part.cursor = std::move(next);
  part.cursor.node = part.asked.hash;
  part.ask = 0;
  part.has_begun = true;
  part.search_again = std::min(part.search_again, after_ms(now, kSearchAgainMs));
  if (!part.asked.is_last_resort) part.lost_since = kNever;
}

void ClusterWatch::handle_reply(std::uint64_t id, ChangesReply reply, Instant now) {
  if (std::ranges::none_of(parts_, [id](const auto& part) { return part.second.ask == id; }))
    return;
  for (ChangesReply::Part& answer : reply.parts) {
    const auto found = parts_.find(answer.cursor.partition);
    if (found == parts_.end() || found->second.ask != id) continue;
    if (answer.refusal == CursorRefusal::kNone)
      move_on(found->second, std::move(answer.cursor), !reply.states.empty(), now);
    else
      note_refusal(found->second, answer.refusal);
  }
  for (auto& [partition, part] : parts_)
    if (part.ask == id) note_refusal(part, CursorRefusal::kUnavailable);
  for (KeyState& state : reply.states) add_state(std::move(state));
}

void ClusterWatch::forget(std::uint64_t id) {
  for (auto& [partition, part] : parts_)
    if (part.ask == id) part.ask = 0;
}

// The expiry index also names keys for garbage collection, which changes nothing for the watcher.
void ClusterWatch::add_state(KeyState state) {
  std::string summary = state.key;
  for (const Version& version : state.shown)
    absl::StrAppend(&summary, " ", version.dot.actor.id, ":", version.dot.counter);
  const std::uint64_t digest = stable_hash(summary);
  std::uint64_t& recent = recent_.at(stable_hash(state.key) % recent_.size());
  if (std::exchange(recent, digest) == digest && !state.is_written) return;
  bytes_ += state.bytes();
  states_.push_back(std::move(state));
}

bool ClusterWatch::has_begun() const {
  return std::ranges::all_of(parts_, [](const auto& part) { return part.second.has_begun; });
}

std::string ClusterWatch::token(bool is_within) const {
  std::vector<const Cursor*> cursors;
  cursors.reserve(parts_.size());
  for (const auto& [partition, part] : parts_)
    cursors.push_back(is_within && part.within.has_value() ? &*part.within : &part.cursor);
  return encode_cluster_token(cursors, binding_of(range_));
}

absl::StatusOr<ClusterWatch::Page> ClusterWatch::take() {
  Page page{std::exchange(states_, {}), token(false)};
  if (page.states.size() > 1) page.token_within = token(true);
  for (auto& [partition, part] : parts_) part.within.reset();
  bytes_ = 0;
  if (std::max(page.token.size(), page.token_within.size()) > kMaxClusterTokenBytes)
    return watch_too_old("the replicas differ by more writes than a token can name");
  return page;
}

}  // namespace kv

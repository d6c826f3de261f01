#include "jepsen-style-tests/simulation/watch/cluster_watcher.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

std::vector<Dot> dots_with_values(const std::vector<Version>& versions) {
  std::vector<Dot> dots;
  for (const Version& version : versions)
    if (version.value.has_value()) dots.push_back(version.dot);
  return dots;
}

std::string in_words(const KeyState& state) {
  std::string words(storage::user_key_of(state.key));
  for (const Version& version : state.shown) absl::StrAppend(&words, "=", *version.value);
  return state.shown.empty() ? words + " is gone" : words;
}

}  // namespace

ClusterWatcher::ClusterWatcher(Cluster& cluster, std::uint64_t seed, const FeedLimits& limits)
    : cluster_(cluster),
      rng_(stream(seed, "cluster watcher")),
      limits_(limits),
      sources_(cluster.size()) {}

void ClusterWatcher::move_to(std::size_t node, std::set<std::size_t> unreachable) {
  node_ = node;
  unreachable_ = std::move(unreachable);
  watch_.reset();
}

void ClusterWatcher::begin_anew() {
  watch_.reset();
  token_.clear();
  model_.clear();
}

// Null while the node is down.
std::shared_ptr<ClusterWatcher::Source> ClusterWatcher::source_at(std::size_t node) {
  if (!cluster_.nodes().is_up(node)) return nullptr;
  std::shared_ptr<Source>& source = sources_[node];
  if (source == nullptr || source->incarnation != cluster_.nodes().incarnation(node))
    source = std::make_shared<Source>(
        Source{cluster_.nodes().incarnation(node),
               Feed(cluster_.disks().engine(node), cluster_.ring().catalog(), limits_),
               Checkpoints(cluster_.disks().engine(node))});
  return source;
}

std::vector<Partition> ClusterWatcher::partitions() const {
  std::vector<Partition> all(cluster_.ring().partitions());
  for (std::size_t p = 0; p < all.size(); ++p) all[p].value = static_cast<std::uint16_t>(p);
  return all;
}

ClusterWatcher::Model ClusterWatcher::state_of(std::size_t node, Partition partition) const {
  Model state;
  for (auto& [key, versions] : cluster_.inspect().objects(node, partition))
    state[key] = dots_with_values(storage::policy_of(key).shown(
        without_expired(std::move(versions), cluster_.nodes().time_at(node).earliest())));
  return state;
}

void ClusterWatcher::take_checkpoints() {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (const auto source = source_at(node))
      source->checkpoints.take([&] { return cluster_.nodes().time_at(node); }, true);
}

void ClusterWatcher::wander() {
  if (rng_.below(3) == 0) take_checkpoints();
  if (away_for_ > 0 && --away_for_ > 0) return;
  if (rng_.below(100) == 0) {
    away_for_ = rng_.below(100);
    return move_to(rng_.below(cluster_.size()), {node_});
  }
  if (rng_.below(8) == 0 || !cluster_.nodes().is_up(node_)) {
    const std::size_t node = rng_.below(cluster_.size());
    move_to(node, {rng_.below(cluster_.size())});
  }
  for (std::size_t left = rng_.below(4); left > 0 && cluster_.nodes().is_up(node_); --left)
    step(true);
}

ClusterWatcher::Report ClusterWatcher::catch_up() {
  constexpr int kRounds = 16;
  constexpr int kMostSteps = 100'000;
  take_checkpoints();
  report_ = {};
  for (int round = 0; round < kRounds; ++round, waited_ms_ += 1000)
    for (int steps = 0; step(false); ++steps) KV_CHECK(steps < kMostSteps, "a watch does not spin");
  return report_;
}

// True: there may be more to do at once.
bool ClusterWatcher::step(bool with_faults) {
  if (!watch_.has_value()) {
    reads_.clear();
    watch_ = ClusterWatch::open({"", ""}, partitions(), token_).value();
  }
  std::set<NodeIndex> up{index_of(node_)};
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_up(node) && !unreachable_.contains(node)) up.insert(index_of(node));
  auto asks = watch_->plan({cluster_.ring(), index_of(node_), up, now()});
  if (!asks.ok()) {
    report_.error = asks.status();
    watch_.reset();
    if (absl::IsOutOfRange(asks.status())) begin_anew();
    return false;
  }
  const bool attaches = !watch_->has_begun() && !asks->empty();
  for (ClusterWatch::Ask& ask : *asks) send(std::move(ask));
  const bool goes_on = answer(with_faults) || attaches;
  if (!watch_->has_begun()) return goes_on;
  ClusterWatch::Page page = watch_->take().value();
  const bool leaves_midway = with_faults && page.states.size() > 1 && rng_.below(20) == 0;
  if (leaves_midway) page.states.resize(rng_.below(page.states.size() + 1));
  for (const KeyState& state : page.states) {
    model_[cluster_.keys().home_of(state.key)][state.key] = dots_with_values(state.shown);
    if (!with_faults) report_.events.push_back(in_words(state));
  }
  token_ = std::move(leaves_midway ? page.token_within : page.token);
  if (leaves_midway) watch_.reset();
  return goes_on;
}

void ClusterWatcher::send(ClusterWatch::Ask ask) {
  const std::size_t node = ask.node.value;
  if (token_.empty())
    for (const ChangesRequest::Part& part : ask.request.parts)
      model_[part.cursor.partition] = state_of(node, part.cursor.partition);
  const auto source = source_at(node);
  reads_.push_back({ask.id, node, source,
                    ChangeRead(source->feed, source->checkpoints, std::move(ask.request),
                               cluster_.nodes().time_at(node).earliest())});
}

// True: some read was not at the end of its log.
bool ClusterWatcher::answer(bool with_faults) {
  bool goes_on = false;
  reads_.remove_if([&](Read& one) {
    ChangesReply reply;
    if (one.source == source_at(one.node) && !(with_faults && rng_.below(30) == 0)) {
      one.source->feed.advance().IgnoreError();
      const std::size_t max_bytes = with_faults && rng_.below(8) == 0 ? rng_.below(200) : SIZE_MAX;
      goes_on |= one.read.look(cluster_.nodes().time_at(one.node).earliest(), max_bytes) !=
                 ChangeRead::Progress::kAtEnd;
      if (with_faults && rng_.below(4) == 0) return false;
      reply = one.read.finish(cluster_.nodes().time_at(one.node).earliest());
    }
    watch_->handle_reply(one.ask, std::move(reply), now());
    return true;
  });
  return goes_on;
}

std::string ClusterWatcher::difference() const {
  constexpr std::int64_t kExpiryWithinMs = 1000;  // until upkeep comes to it
  if (token_.empty()) return absl::StrCat("has not begun: ", report_.error.message());
  for (auto [partition, model] : model_) {
    const std::vector<NodeIndex>& replicas = cluster_.ring().replicas(partition);
    const std::size_t node = std::ranges::find_if(replicas, [&](NodeIndex n) {
                               return cluster_.nodes().is_up(n.value);
                             })->value;
    const WallMs wall = cluster_.nodes().time_at(node).earliest();
    const auto has_just_expired = [&](const Version& version) {
      return is_expired(version, wall) && drop_time(version)->ms + kExpiryWithinMs > wall.ms;
    };
    Model held = state_of(node, partition);
    for (const auto& [key, dots] : model) held.try_emplace(key);
    for (const auto& [key, dots] : held)
      if (model[key] != dots &&
          std::ranges::none_of(cluster_.inspect().object(node, {key, partition}).versions,
                               has_just_expired))
        return absl::StrCat("was last shown ", model[key].size(), " versions of ",
                            absl::CEscape(key), "; n", node + 1, " shows ", dots.size(), " others");
  }
  return "";
}

}  // namespace kv::sim

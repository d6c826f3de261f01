#include "jepsen-style-tests/simulation/judges/one_database.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/executor/executor.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::sim {
namespace {

using check::Asked;

constexpr std::size_t kDeepestPipeline = 8;
constexpr std::int64_t kCommandTimeoutMs = 30'000;  // as a node gives its clients
// A command that fails later has waited for something else than a node that has gone.
constexpr std::int64_t kFailsWithinMs = 10'000;
constexpr std::int64_t kNoticedMs = 500;  // by then all nodes know that one has gone or come

// kept_seeds.txt and planted_seeds.txt name these for what they do with the basic commands.
workload::Repertoire repertoire_of(std::uint64_t seed) {
  constexpr std::array<std::uint64_t, 10> kRecorded{
      650, 651, 652, 660, 664, 665, 681, 20261201006198, 20261226101656, 20261226200691};
  const bool is_recorded = std::find(kRecorded.begin(), kRecorded.end(), seed) != kRecorded.end();
  return is_recorded ? workload::Repertoire::kBasic : workload::Repertoire::kOfCore;
}

}  // namespace

std::string as_one_server(const RedisReply& reply) {
  if (reply.is_null()) return "nil";
  if (reply.is_error()) return "error";
  if (reply.kind == RedisReply::Kind::kNumber) return absl::StrCat(reply.number);
  if (reply.kind < RedisReply::Kind::kArray) return check::model::as_word(reply.text);
  std::vector<std::string> items;
  items.reserve(reply.items.size());
  for (const RedisReply& item : reply.items) items.push_back(as_one_server(item));
  return absl::StrCat("[", absl::StrJoin(items, " "), "]");
}

OneDatabase::OneDatabase(const Plan& plan, Cluster& cluster, Violate violate)
    : plan_(plan),
      cluster_(cluster),
      violate_(std::move(violate)),
      rng_(stream(plan.seed, "stretches")),
      flush_rng_(stream(plan.seed, "flushes")) {
  if (repertoire_of(plan.seed) != workload::Repertoire::kBasic && flush_rng_.below(2) == 0)
    flush_share_ = 30 + flush_rng_.below(300);
  next_stretch();
}

// ---- What they ask for ------------------------------------------------------------------------------------------------

void OneDatabase::next_stretch() {
  std::string prefix = absl::StrCat("k", stretches_.size());
  if (cluster_.options().redis_layout != BucketLayout::kSingle)
    prefix = absl::StrCat("{", prefix, "}");
  Stretch stretch{.keys = {prefix, rng_.next(), repertoire_of(plan_.seed)},
                  .partition = cluster_.keys().partition_of_redis(prefix)};
  stretch.length = 20 + rng_.below(150);
  if (cluster_.now() < partitioned_until_) stretch.judged_until = Instant{};
  stretches_.push_back(std::move(stretch));
}

bool OneDatabase::is_alive(const Connection& connection) const {
  return cluster_.nodes().is_up(connection.node) &&
         connection.incarnation == cluster_.nodes().incarnation(connection.node);
}

std::uint64_t OneDatabase::connect(std::size_t node, Level level) {
  while (node == leaving_ || !cluster_.nodes().is_up(node)) node = (node + 1) % cluster_.size();
  const std::uint64_t number = connections_.size() + 1;
  connections_[number] = {
      .node = node, .incarnation = cluster_.nodes().incarnation(node), .level = level};
  return number;
}

// A client that waits for nothing sometimes goes to another node, as behind a load balancer.
std::uint64_t OneDatabase::connected(const Action& action, Rng& rng) {
  std::uint64_t& number = clients_[action.client];
  const auto last = connections_.find(number);
  const bool stays = last != connections_.end() && is_alive(last->second) &&
                     !last->second.is_closed && last->second.node != leaving_ &&
                     (last->second.under_way > 0 || rng.below(8) != 0);
  if (!stays) number = connect(action.node, action.level);
  return number;
}

std::string OneDatabase::send(std::uint64_t number, std::size_t stretch,
                              std::vector<workload::Command> commands) {
  Connection& connection = connections_.at(number);
  const bool is_sharded = cluster_.options().redis_layout != BucketLayout::kSingle;
  const workload::Command flush_partition{redis::kFlush,
                                          is_sharded ? stretches_[stretch].keys.name : ""};
  std::vector<workload::Command> sent = commands;
  for (workload::Command& command : sent)
    command = command[0] == "FLUSHDB" ? flush_partition : workload::as_sent(command);
  const std::uint64_t id = cluster_.clients().command(
      connection.node, sent.size() == 1 ? sent[0] : redis::encode({{}, sent}), kCommandTimeoutMs,
      connection.level, connection.seen[stretches_[stretch].partition],
      {.connection = number, .is_patient = true});
  ++connection.under_way;
  std::vector<Asked>& all = stretches_[stretch].asked;
  under_way_.emplace(id, Place{stretch, all.size()});
  std::string words = absl::StrJoin(commands, ", ", [](std::string* out, const auto& command) {
    absl::StrAppend(out, absl::StrJoin(command, " "));
  });
  all.push_back({.commands = std::move(commands),
                 .is_known = false,
                 .start_us = cluster_.now().us,
                 .connection = number});
  return words;
}

std::string OneDatabase::flush(std::uint64_t connection) {
  judge_no_further(out_of_reach_);
  flushes_.push_back({stretches_.size() - 1, stretches_.back().asked.size()});
  return send(connection, stretches_.size() - 1, {workload::Command{"FLUSHDB"}});
}

std::string OneDatabase::start(const Action& action) {
  if (stretches_.back().asked.size() >= stretches_.back().length) next_stretch();
  Rng rng(action.value);
  const std::uint64_t number = connected(action, rng);
  const Connection& connection = connections_.at(number);
  std::vector<std::string> sent;
  for (auto left = action.amount; left > 0 && connection.under_way < kDeepestPipeline; --left) {
    if (flush_share_ > 0 && flush_rng_.below(flush_share_) == 0) {
      sent.push_back(flush(number));
      continue;
    }
    std::vector<workload::Command> commands(rng.below(10) == 0 ? 2 : 1);
    for (workload::Command& command : commands)
      command = workload::make_command(stretches_.back().keys, rng.next(), 100 * ++values_);
    sent.push_back(send(number, stretches_.size() - 1, std::move(commands)));
  }
  return absl::StrCat("connection ", number, " to n", connection.node + 1, " at ",
                      to_string(connection.level), ": ",
                      sent.empty() ? "waits" : absl::StrJoin(sent, "; "));
}

// ---- What they are told -----------------------------------------------------------------------------------------------

std::string OneDatabase::answered(const ClientCommandReply& reply) {
  if (reply.id == leave_request_) {
    leave_request_ = 0;
    return absl::StrCat("n", *leaving_ + 1, " has handed over");
  }
  const auto found = under_way_.extract(reply.id);
  if (found.empty()) return "";
  Asked& asked = stretches_[found.mapped().stretch].asked[found.mapped().number];
  Connection& connection = connections_.at(asked.connection);
  --connection.under_way;
  asked.end_us = cluster_.now().us;
  const RedisFailure failure =
      reply.reply.is_error() ? failure_of(reply.reply) : RedisFailure::kAnswer;
  if (failure == RedisFailure::kAnswer || failure == RedisFailure::kWrongType) {
    asked.is_known = true;
    asked.answer = as_one_server(reply.reply);
    const Partition partition = stretches_[found.mapped().stretch].partition;
    if (reply.wrote.counter > 0) primary_ = primaries_[partition] = reply.at.value;
    if (reply.wrote.counter > 0 && reply.is_elsewhere)
      connection.seen[partition].add_run({reply.wrote.actor, 1, reply.wrote.counter});
    return absl::StrCat("answer of n", reply.at.value + 1, " to ", check::in_words(asked));
  }
  const std::string words = absl::StrCat(check::in_words(asked), " (", reply.reply.text, ")");
  if (asked.start_us > may_fail_until_.us || asked.end_us - asked.start_us > 1000 * kFailsWithinMs)
    violate_(Check::kOnlySlow, absl::StrCat("at n", connection.node + 1, ", ", words));
  connection.is_closed = true;
  if (!is_unknown(reply.reply)) asked.commands.clear();
  return absl::StrCat("failure of ", words);
}

bool OneDatabase::somebody_waits() const {
  return std::any_of(under_way_.begin(), under_way_.end(), [this](const auto& request) {
    const Asked& asked = stretches_[request.second.stretch].asked[request.second.number];
    return is_alive(connections_.at(asked.connection));
  });
}

void OneDatabase::await_answers() {
  if (!cluster_.run_until([this] { return !somebody_waits(); }, 2 * kCommandTimeoutMs))
    violate_(Check::kAnswered, "a Redis command is never answered");
}

// ---- What happens to the cluster --------------------------------------------------------------------------------------

bool OneDatabase::has_only_copy(std::size_t node) const {
  return std::ranges::any_of(stretches_, [&](const Stretch& stretch) {
    const Partition partition = stretch.partition;
    if (!cluster_.inspect().is_replica(node, partition)) return false;
    Clock elsewhere;
    for (const NodeIndex other : cluster_.ring().replicas(partition))
      if (other.value != node)
        elsewhere.join(cluster_.inspect().replica(other.value, partition).clock);
    return !elsewhere.covers(cluster_.inspect().replica(node, partition).clock);
  });
}

void OneDatabase::judge_no_further(std::size_t stretches) {
  for (std::size_t i = 0; i < stretches; ++i)
    stretches_[i].judged_until = std::min(stretches_[i].judged_until, cluster_.now());
}

// Of the keys that are in use. What connections have seen may be out of reach from now on.
void OneDatabase::end_judgement() {
  for (const auto& [id, place] : under_way_) {
    Stretch& stretch = stretches_[place.stretch];
    if (is_alive(connections_.at(stretch.asked[place.number].connection)))
      stretch.judged_until = std::min(stretch.judged_until, cluster_.now());
  }
  out_of_reach_ = stretches_.size();
  const auto is_open = [this](const Place& place) {
    const Asked& asked = stretches_[place.stretch].asked[place.number];
    return !asked.is_known && !asked.commands.empty();
  };
  if (std::any_of(flushes_.begin(), flushes_.end(), is_open)) judge_no_further(out_of_reach_);
  for (auto& [number, connection] : connections_) connection.is_closed = true;
  next_stretch();
}

void OneDatabase::on_crash(std::size_t node) {
  on_stop_or_start();
  const bool has_parts =
      plan_.cluster.core.orders.leaves_at_once < redis::Orders::Limits{}.leaves_at_once;
  // A partition without an answered write may have its primary anywhere.
  const bool may_be_primary = std::ranges::any_of(stretches_, [&](const Stretch& stretch) {
    const auto primary = primaries_.find(stretch.partition);
    return primary == primaries_.end() || primary->second == node;
  });
  if (has_only_copy(node) || (may_be_primary && has_parts && somebody_waits())) end_judgement();
}

void OneDatabase::on_stop_or_start() {
  may_fail_until_ = std::max(may_fail_until_, after_ms(cluster_.now(), kNoticedMs));
}

void OneDatabase::on_partition() {
  partitioned_until_ = may_fail_until_ = kNever;
  end_judgement();
}

void OneDatabase::on_heal() {
  if (partitioned_until_ == kNever)
    partitioned_until_ = may_fail_until_ = after_ms(cluster_.now(), kReunitedMs);
}

void OneDatabase::leave(std::size_t node) {
  leaving_ = node;
  leave_request_ =
      cluster_.clients().control(node, "n", ClientControl::HandOver{}, kCommandTimeoutMs);
}

std::optional<std::size_t> OneDatabase::take_left() {
  return leave_request_ == 0 ? std::exchange(leaving_, std::nullopt) : std::nullopt;
}

// ---- The judgement ----------------------------------------------------------------------------------------------------

// By their starts. Those of a pipeline have the same, and are in its order.
std::vector<Asked> OneDatabase::with_flushes(std::size_t stretch) const {
  const std::vector<Asked>& own = stretches_[stretch].asked;
  std::vector<Place> flushes = flushes_;
  std::erase_if(flushes, [&](const Place& place) {
    return stretches_[place.stretch].partition != stretches_[stretch].partition;
  });
  std::vector<Asked> all;
  for (const Place& place : flushes) {
    const Asked& asked = stretches_[place.stretch].asked[place.number];
    const bool is_over =
        asked.commands.empty() || (asked.is_known && asked.end_us < own.front().start_us);
    if (place.stretch < stretch && !is_over) all.push_back(asked);
  }
  all.insert(all.end(), own.begin(), own.end());
  for (const Place& place : flushes)
    if (place.stretch > stretch) all.push_back(stretches_[place.stretch].asked[place.number]);
  std::stable_sort(all.begin(), all.end(),
                   [](const Asked& a, const Asked& b) { return a.start_us < b.start_us; });
  return all;
}

std::string OneDatabase::check_at_end() {
  cluster_.run_for(kReunitedMs);
  // These show a write that was undone after the last command of its stretch.
  for (std::size_t i = 0; i < stretches_.size(); ++i) {
    const std::uint64_t connection = connect(i % cluster_.size(), Level::kOne);
    for (workload::Command& read : workload::showing(stretches_[i].keys))
      send(connection, i, {std::move(read)});
    await_answers();
  }
  std::size_t sent = 0;
  std::size_t judged = 0;
  std::size_t undecided = 0;
  std::size_t undecided_stretches = 0;
  for (std::size_t i = 0; i < stretches_.size(); ++i) {
    const Stretch& stretch = stretches_[i];
    const std::vector<Asked> all = check::until(with_flushes(i), stretch.judged_until.us);
    const check::Search search = check::look_for_order(all, plan_.clocks_apart_ms);
    if (search.order == check::Order::kNone) violate_(Check::kOneOrder, search.why_none);
    sent += stretch.asked.size();
    (search.order == check::Order::kNotKnown ? undecided : judged) += all.size();
    if (search.order == check::Order::kNotKnown) ++undecided_stretches;
  }
  std::string words = absl::StrCat("of ", sent, " Redis commands ", judged, " were judged, and ",
                                   undecided, " had too many possible orders");
  // This guards against a check that judges too little. A single crash can spoil one long stretch.
  if (undecided_stretches > 1 && 4 * undecided > judged) violate_(Check::kOneOrder, words);
  return words;
}

}  // namespace kv::sim

#include "jepsen-style-tests/simulation/run.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/coordinator/validate.h"
#include "node/keyspace/testing/index_recount.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kServeWithinMs = 20'000;
constexpr std::int64_t kEqualWithinMs = 20'000;  // 3 of them until the last probe goes out
constexpr std::int64_t kRestWithinMs = 60'000;
constexpr std::int64_t kLookEveryMs = 250;
constexpr std::int64_t kAnswerSlackMs = 100;
constexpr std::size_t kCheckedKeys = 12;
constexpr std::uint64_t kMaxEvents = 20'000'000;  // long runs have a million

Reach reach_of(const Action& action) { return {action.level, action.node}; }

std::string in_words(const WriteResult& result) {
  switch (result.outcome) {
    case kv::Outcome::kApplied:
      return absl::StrCat("ok, ", result.acks, " acks");
    case kv::Outcome::kNotApplied:
      return absl::StrCat("not applied: ", result.message);
    default:
      return absl::StrCat("unknown: ", result.message);
  }
}

}  // namespace

Run::Run(const Plan& plan, bool with_transcript)
    : plan_(plan),
      with_transcript_(with_transcript),
      oracle_(outcome_.violations, plan.cluster.core),
      cluster_(cluster_options(), this),
      watchers_(outcome_.violations, cluster_, plan.seed,
                plan.watchers ? plan.cluster.kept_changes : 0),
      rng_(stream(plan.seed, "end")),
      backed_up_(cluster_.size()),
      transfers_before_(reached(simulation::Mark::kFullTransferAsked)),
      cuts_before_(reached(simulation::Mark::kLogCut)),
      found_before_(reached(simulation::Mark::kScrubFound)),
      erased_before_(reached(simulation::Mark::kScrubFoundErased)) {
  for (std::uint32_t key = 0; key < plan.keys; ++key) {
    std::string name = absl::StrCat(plan.policies[key % plan.policies.size()], "k", key);
    Place place = cluster_.place(name);
    keys_.push_back({std::move(name), std::move(place)});
  }
  cluster_.limit_events(kMaxEvents);
  oracle_.attach(cluster_);
  if (plan.wrong_clock.has_value()) oracle_.judge_by_true_time(*plan.wrong_clock);
  if (plan.history) history_.emplace(plan);
  if (plan.trace.has_value()) tracer_.emplace(cluster_, *plan.trace);
  const Violate report = [this](Check check, std::string text) { violate(check, std::move(text)); };
  if (plan.strict_keys > 0) strict_.emplace(plan, cluster_, report);
  if (plan.one_server) one_database_.emplace(plan, cluster_, report);
  if (plan.regions_redis) regional_.emplace(plan, cluster_, report);
  if (plan.redis) redis_.emplace(cluster_, oracle_, report);
  if (plan.bank.has_value()) {
    const BankClients::Say tell = [this](const std::string& line) { say([&] { return line; }); };
    bank_.emplace(plan, cluster_, report, with_transcript ? tell : nullptr);
    bank_->expect_local_service(plan.only_link_fails);
    drills_.emplace(plan, cluster_, *bank_, report);
  }
}

ClusterOptions Run::cluster_options() {
  ClusterOptions options = plan_.cluster;
  if (plan_.bank.has_value())
    options.core.run_script = [this](const std::string& source, const redis::Args&,
                                     const redis::Args& arguments, const redis::RunCommand& call) {
      return bank_->run_script(source, arguments, call);
    };
  return options;
}

Outcome Run::play() {
  chaos();
  if (plan_.regions && plan_.cluster.topology_has_regions) region_alone();
  majority();
  mend_and_rest();
  if (plan_.regions)
    say([&] {
      return cluster_.ring().has_regions() ? "it ends with regions" : "it ends without regions";
    });
  outcome_.trace = cluster_.trace();
  outcome_.simulated_us = cluster_.now().us;
  return std::move(outcome_);
}

void Run::violate(Check check, std::string text) {
  say([&] { return absl::StrCat("VIOLATION ", std::string(name_of(check)), ": ", text); });
  outcome_.violations.add(check, now_ms(), std::move(text));
}

// ---- Phases ---------------------------------------------------------------------------------------------------------

void Run::chaos() {
  constexpr std::size_t kActionsPerRecount = 16;
  std::size_t actions = 0;
  for (Action action : plan_.actions) {
    cluster_.run_for(std::max<std::int64_t>(0, action.at_ms - now_ms()));
    if (plan_.one_server) stop_who_has_left(0);
    if (regional_.has_value() && action.kind != Kind::kPut) regional_->before_fault(action);
    if (action.at_primary)
      action.node = static_cast<std::uint32_t>(bank_.has_value() ? bank_->primary_near(action.node)
                                                                 : one_database_->primary());
    if (static_cast<std::size_t>(action.kind) < kFirstFault) {
      start(action);
    } else if (plan_.one_server    ? apply_to_one_server(action)
               : bank_.has_value() ? apply_to_bank(action)
                                   : apply(action)) {
      say([&] { return to_string(action); });
      ++outcome_.done[static_cast<std::size_t>(action.kind)];
    }
    oracle_.check_skew();
    watchers_.look_now_and_then();
    check_bounds();
    if (++actions % kActionsPerRecount == 0) check_indexes();
  }
  if (plan_.one_server) one_database_->await_answers();
  if (regional_.has_value()) regional_->await_answers();
  if (bank_.has_value()) bank_->expect_local_service(false);
}

// More than half of the nodes are mended. The rest stays as it is, cut off; or worse, silent: nobody notices.
void Run::majority() {
  std::vector<std::size_t> nodes;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.is_member(node)) nodes.push_back(node);
  for (std::size_t i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[rng_.below(i)]);
  nodes.resize(nodes.size() / 2 + 1);
  std::uint32_t members = 0;
  for (const std::size_t node : nodes) members |= 1U << node;
  const bool silent = rng_.below(2) == 0;
  say([&] {
    return absl::StrCat("a majority is mended: ", members,
                        silent ? ", the rest is silent" : ", the rest is cut off");
  });
  mend_only(members, silent, nodes);
  check_logs(members);
  check_majority(members, silent);
  if (!bank_.has_value() || silent) return;
  check_bank_served(nodes);
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) == 0 && cluster_.is_up(node) && !low_disks_.contains(node) &&
        cluster_.engine(node).faults().commit.ok())
      check_bank_served({node});
}

// They start in the order of `nodes`.
void Run::mend_only(std::uint32_t members, bool silent, const std::vector<std::size_t>& nodes) {
  cluster_.crash_after_commit(nullptr);
  cluster_.set_region_bandwidth(0);
  cluster_.set_faults({});
  for (std::size_t a = 0; a < cluster_.size(); ++a) {
    for (std::size_t b = 0; b < cluster_.size(); ++b) {
      if (a == b) continue;
      const bool inside = (members >> a & 1U) != 0 && (members >> b & 1U) != 0;
      cluster_.unclog(a, b);
      cluster_.block(a, b, !inside && silent);
      if (inside || silent)
        cluster_.heal(a, b);
      else
        cluster_.cut(a, b);
    }
  }
  for (const std::size_t node : nodes) {
    cluster_.engine(node).set_faults({});
    free_disk_space(node);
    if (!cluster_.is_up(node) && !given_up_.contains(node)) start_node(node);
  }
  const ReplicationOptions& options = plan_.cluster.core.replication;
  cluster_.run_for(pause_left_ms() + options.overdue_ms + 3000);
}

// Some replica among the members has a clock that is fit to.
bool Run::can_order(std::uint32_t members, const Place& place) const {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) != 0 && cluster_.is_replica(node, place.partition) &&
        !cluster_.is_skewed(node))
      return true;
  return !storage::policy_of(place.key).is_ordered();
}

void Run::check_majority(std::uint32_t members, bool silent) {
  // A partition that moves needs a majority of its old replicas and one of its new ones.
  if (!cluster_.ring().topology().moves.empty()) return;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) != 0 && (!cluster_.is_up(node) || !cluster_.is_member(node) ||
                                        cluster_.version(node) != cluster_.ring().version()))
      return;
  if (strict_.has_value() && !silent) strict_->check_served(members);
  const std::size_t keys = std::min(keys_.size(), kCheckedKeys);
  for (std::size_t key = 0; key < keys; ++key) {
    const auto& [name, place] = keys_[key];
    const Partition partition = place.partition;
    std::size_t replicas = 0;
    std::vector<std::size_t> coordinators;
    for (std::size_t node = 0; node < cluster_.size(); ++node) {
      if ((members >> node & 1U) == 0) continue;
      const bool is_replica = cluster_.is_replica(node, partition);
      replicas += is_replica ? 1U : 0U;
      // A write that is forwarded into silence has an unknown outcome, as it should.
      const bool writes_here =
          is_replica && can_order(1U << node, place) && !cluster_.is_catching_up(node, partition);
      if (writes_here || !silent) coordinators.push_back(node);
    }
    if (replicas <= cluster_.ring().replicas(partition).size() / 2) continue;
    // A read that finds damage fails at once where too few others are left, and so do reads while what was damaged is rebuilt.
    if (oracle_.is_rotten(partition) || !unfit(partition).empty()) continue;
    if (coordinators.empty() || !can_order(members, place)) continue;
    const std::size_t at = coordinators[rng_.below(coordinators.size())];
    const std::string value = announce(place.key, 100'000 + key, nullptr);
    // This is the key's last write. With one wrong clock it may get a TTL too, which the end then meets.
    const std::int64_t ttl_ms =
        plan_.wrong_clock.has_value() ? ttl_for({.value = key}, place.key) : 0;
    announce_ttl(place.key, value, ttl_ms);
    const std::uint64_t written = cluster_.write(
        at, place, value,
        {Level::kQuorum, Durability::kDisk, kServeWithinMs, {}, Condition::kAlways, ttl_ms});
    if (history_.has_value() && history_->takes(name))
      history_->sent(written, cluster_.now(),
                     {Kind::kPut, 0, at, name, value, Level::kQuorum, Durability::kDisk, {}});
    const std::uint64_t read = cluster_.read(at, place, Level::kQuorum, kServeWithinMs);
    cluster_.run_until(
        [&] {
          return cluster_.write_result(written) != nullptr && cluster_.read_reply(read) != nullptr;
        },
        kServeWithinMs + 1000);
    const WriteResult* result = cluster_.write_result(written);
    // A clock just within the limit may have been found to be beyond it meanwhile.
    const bool not_applied = result != nullptr && result->outcome == kv::Outcome::kNotApplied;
    // Where the first write wins, one replica decides, and nobody knows yet that it is silent.
    const bool may_be_unknown = silent && result != nullptr &&
                                result->outcome == kv::Outcome::kUnknown &&
                                storage::policy_of(name).first_wins();
    if (not_applied && (is_refusal(result->code) || !can_order(members, place)))
      oracle_.not_applied(value);
    else if (may_be_unknown)
      continue;
    else if (result == nullptr || result->outcome != kv::Outcome::kApplied)
      violate(Check::kLiveness, absl::StrCat("a write of ", name, " at n", at + 1, ": ",
                                             result == nullptr ? "no answer" : in_words(*result)));
    else
      oracle_.acknowledged(place.key, *result, Level::kQuorum, Durability::kDisk);
    const ClientReadReply* reply = cluster_.read_reply(read);
    if (reply == nullptr || reply->code != absl::StatusCode::kOk)
      violate(Check::kLiveness, absl::StrCat("a read of ", name, " at n", at + 1, ": ",
                                             reply == nullptr ? "no answer" : reply->message));
  }
}

void Run::mend_and_rest() {
  say([] { return "all is mended"; });
  cluster_.set_faults({});
  cluster_.heal_all();
  disks_well();
  given_up_.clear();
  start_all();
  mend_clocks();
  cluster_.run_for(pause_left_ms());
  const Instant mended = cluster_.now();
  // Each page takes a long round trip, and most pairs of replicas compare ten times less often.
  const std::int64_t patience = plan_.cluster.regions.empty() ? 1 : 4;
  const auto wait_for = [&](std::int64_t within_ms, const auto& condition) {
    while (!condition()) {
      if (elapsed_us(mended, cluster_.now()) > patience * within_ms * 1000) return false;
      cluster_.run_for(kLookEveryMs);
      watchers_.follow_cluster();
    }
    return true;
  };
  if (!wait_for(kEqualWithinMs, [&] { return cluster_.difference().empty(); }))
    return violate(cluster_.clocks_are_equal() ? Check::kSameDotsSameObjects : Check::kConverges,
                   cluster_.difference());
  outcome_.equal_after_ms = elapsed_us(mended, cluster_.now()) / 1000;
  if (!wait_for(kEqualWithinMs + kRestWithinMs, [&] { return cluster_.is_quiet(); })) {
    std::string why;
    for (std::size_t node = 0; node < cluster_.size(); ++node) {
      const CoreStatus status = cluster_.status(node);
      absl::StrAppend(&why, " n", node + 1, ": ", status.dot_log_entries, " log entries, ",
                      status.pending_requests, " requests, ", status.markers, " markers, ",
                      cluster_.contexts(node), " contexts, ", cluster_.expired(node), " expired, ",
                      cluster_.forgettable(node), " requests to be forgotten, ",
                      cluster_.overdue_conflicts(node), " overdue notes of conflicts, ",
                      cluster_.resource_use(node).exchanges, " exchanges, ",
                      cluster_.resource_use(node).window_bytes, " bytes in flight, ",
                      cluster_.resource_use(node).waiting_bytes, " waiting bytes",
                      cluster_.has_staged_pages(node) ? ", staged pages;" : ";");
    }
    if (!cluster_.is_settled()) why = stuck();
    violate(Check::kAtRest, why);
  }
  for (const auto& [id, operation] : pending_)
    if (operation.incarnation == cluster_.incarnation(operation.action.node))
      violate(Check::kAnswered, absl::StrCat("never answered: ", to_string(operation.action)));
  const auto nobody_skewed = [&] {
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (cluster_.is_member(node) && cluster_.is_skewed(node)) return false;
    return true;
  };
  if (!cluster_.run_until(nobody_skewed, kRestWithinMs))
    violate(Check::kSkewGuarded, "all clocks agree, and some node still takes its own for off");
  check_sessions();
  if (strict_.has_value()) strict_->check_served(UINT32_MAX);
  // The reads of a check may find damage, and the next check needs whole replicas.
  const auto await_repairs = [&] {
    if (!cluster_.run_until([&] { return cluster_.is_quiet(); }, patience * kRestWithinMs))
      violate(Check::kAtRest, "damage that was found at last is not mended");
  };
  await_repairs();
  for (const auto& [id, request] : requests_)
    if (request.refused == request.attempts && !request.value.empty())
      oracle_.not_applied(request.value);
  if (redis_.has_value()) redis_->check_at_end(oracle_.lost_something());
  if (one_database_.has_value()) say([judged = one_database_->check_at_end()] { return judged; });
  if (regional_.has_value()) say([judged = regional_->check_at_end()] { return judged; });
  if (bank_.has_value()) check_bank_at_end();
  if (strict_.has_value()) strict_->check_at_end();
  await_repairs();
  oracle_.check_winners();
  oracle_.check_numbers();
  oracle_.check_counters();
  oracle_.check_repeated_puts();
  oracle_.check_key_counts();
  check_indexes();
  watchers_.check_at_end();
  oracle_.check_conflicts();
  if (!plan_.reforms && reached(simulation::Mark::kFullTransferAsked) > transfers_before_ &&
      !oracle_.lost_a_disk() && reached(simulation::Mark::kLogCut) == cuts_before_)
    violate(Check::kNoNeedlessTransfer,
            "no disk was lost and no log was cut, and a full transfer was needed");
  if (outcome_.violations.empty()) check_scrub();
  if (history_.has_value() && outcome_.violations.empty()) judge_history();
}

// A replica that has lost its disk, or whose partition moves, may need nodes that are out of reach.
// So does one that has lost its power: it takes no Redis writes until it has caught up with a peer.
void Run::check_bank_served(const std::vector<std::size_t>& nodes) {
  const auto takes_writes = [this](std::size_t node) {
    return cluster_.is_up(node) && cluster_.is_replica(node, bank_->partition()) &&
           !cluster_.is_catching_up(node, bank_->partition());
  };
  if (oracle_.lost_something() && std::ranges::none_of(nodes, takes_writes)) return;
  if (!oracle_.lost_a_disk() && !plan_.reforms && !plan_.bank->is_pinned)
    drills_->check_served(nodes);
}

void Run::check_bank_commit(std::size_t node, const storage::WriteBatch& batch) {
  if (changes_objects(batch)) bank_->on_objects_changed(node);
  // Writes of other buckets, those before the vote and deletes on a low disk may arrive in any order.
  if (plan_.keys > 0 || plan_.upgrades || has_done(Kind::kLowDisk) ||
      plan_.bank->drill == BankPlan::Drill::kFullDisks)
    return;
  const Clock& clock = oracle_.clock_of(node, bank_->partition());
  if (std::ranges::any_of(clock.runs(), [](const Clock::Run& run) { return run.first > 1; }))
    violate(Check::kClockCompact, absl::StrCat("n", node + 1, " has ", to_string(clock)));
}

void Run::check_bank_at_end() {
  cluster_.run_for(kReunitedMs);
  bank_->await_answers();
  std::vector<std::size_t> members;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.is_member(node)) members.push_back(node);
  drills_->check_served(members);
  say([] { return "the drill begins"; });
  drills_->run_planned();
  for (std::int64_t ms = 0; !cluster_.is_quiet(); ms += kLookEveryMs) {
    if (ms > 4 * kRestWithinMs)
      return violate(Check::kAtRest, "no rest after the drill. " + cluster_.difference());
    cluster_.run_for(kLookEveryMs);
  }
  const BankPlan& bank = *plan_.bank;
  OrderPromises promises;
  promises.keeps_what_was_read = !oracle_.lost_something();
  promises.keeps_writes =
      bank.durability == Durability::kDisk ? !oracle_.lost_a_disk() : !oracle_.lost_something();
  // A node merges its unacknowledged commands if it cannot tell what the others had of them.
  const bool may_doubt = oracle_.lost_something() || has_done(Kind::kLowDisk) ||
                         bank.drill == BankPlan::Drill::kFullDisks;
  promises.is_serial = !may_doubt && plan_.cluster.n == 3 && !plan_.regions && !plan_.reforms &&
                       std::ranges::count(bank.write_levels, Level::kOne) == 0;
  bank_->check_at_end(promises);
}

// As those of real processes are: in the end every node is asked for every key.
void Run::judge_history() {
  history_->equal(cluster_.now());
  cluster_.run_for(kLookEveryMs);  // connections may not all be back
  for (const auto& [name, place] : keys_) {
    if (!history_->takes(name)) continue;
    for (std::uint32_t node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.is_member(node)) continue;
      const std::uint64_t id = cluster_.read(node, name, Level::kOne);
      ClientHistory::Sent sent{.node = node, .name = name, .final = true};
      history_->sent(id, cluster_.now(), sent);
      cluster_.run_until([&] { return cluster_.read_reply(id) != nullptr; }, kServeWithinMs);
    }
  }
  std::vector<std::size_t> members;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.is_member(node)) members.push_back(node);
  const std::string wrong = history_->judge(cluster_.now(), members);
  if (!wrong.empty()) violate(Check::kHistory, wrong);
}

void Run::check_indexes() {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    for (std::uint32_t p = 0; p < cluster_.ring().all_partitions(); ++p) {
      const std::string fault =
          IndexRecount::fault_in(cluster_.engine(node), Partition{static_cast<std::uint16_t>(p)});
      if (!fault.empty())
        violate(Check::kIndexesRight, absl::StrCat("n", node + 1, ", partition ", p, ": ", fault));
    }
}

void Run::check_sessions() {
  for (const auto& [client, session] : sessions_) {
    for (std::size_t key = 0; key < std::min(keys_.size(), kCheckedKeys); ++key) {
      const std::string& name = keys_[key].name;
      const std::size_t node = rng_.below(cluster_.size());
      if (!cluster_.is_member(node)) continue;
      const auto needs = session.needs(keys_[key].place.partition);
      const auto read = [&] { return cluster_.read_now(node, name, Level::kOne, needs); };
      ClientReadReply reply = read();
      if (oracle_.lost_something()) continue;  // answered it must be all the same
      for (std::int64_t ms = 0; reply.code != absl::StatusCode::kOk && ms < kServeWithinMs;
           ms += kLookEveryMs) {  // connections may not all be back
        cluster_.run_for(kLookEveryMs);
        reply = read();
      }
      if (reply.code != absl::StatusCode::kOk)
        violate(Check::kSessionServed, absl::StrCat("client ", client, " reads ", name, " at n",
                                                    node + 1, ": ", reply.message));
    }
  }
}

// ---- Operations -----------------------------------------------------------------------------------------------------

// The value to be put, which is known to be on its way from now on.
std::string Run::announce(const std::string& key, std::uint64_t number, const Clock* token) {
  if (!storage::policy_of(key).takes_numbers()) {
    const std::string value = absl::StrCat("v", number);
    oracle_.sent(value, token);
    return value;
  }
  const auto amount = static_cast<std::int64_t>(number * 7919 % 100'003);
  oracle_.sent_number(key, amount);
  return absl::StrCat(amount);
}

void Run::announce_ttl(const std::string& key, const std::string& value, std::int64_t ttl_ms) {
  if (ttl_ms == 0) return;
  oracle_.deleted(key);
  watchers_.expires(key);
  if (oracle_.true_time() != nullptr) oracle_.true_time()->sent(value, ttl_ms);
}

void Run::start(const Action& action) {
  if (!cluster_.is_up(action.node)) return;
  if (action.is_bank) {
    ++outcome_.done[static_cast<std::size_t>(action.kind)];
    return bank_->start(action);
  }
  if (action.is_strict || redis_.has_value() || one_database_.has_value() ||
      regional_.has_value()) {
    ++outcome_.done[static_cast<std::size_t>(action.kind)];
    const std::string asked = action.is_strict        ? strict_->start(action)
                              : redis_.has_value()    ? redis_->start(action)
                              : regional_.has_value() ? regional_->start(action)
                                                      : one_database_->start(action);
    return say([&] { return absl::StrCat("n", action.node + 1, " ", asked); });
  }
  const auto& [name, place] = keys_[action.key];
  Operation operation;
  operation.action = action;
  operation.key = place.key;
  operation.partition = place.partition;
  operation.acknowledged_before = oracle_.acknowledged_count(operation.key);
  operation.began = cluster_.now();
  operation.deadline = after_ms(cluster_.now(), action.amount);
  operation.incarnation = cluster_.incarnation(action.node);
  operation.least_time = oracle_.least_time_at(action.node);
  const std::size_t shard = place.partition.value % cluster_.shards(action.node);
  operation.is_clock_unchecked = cluster_.time_at(action.node, shard).doubt.is_unchecked;
  operation.unfit = unfit(operation.partition);
  const bool writes = action.kind == Kind::kPut || action.kind == Kind::kDelete;
  // A node that has heard no other clock can only answer reads by its own.
  if (!writes && oracle_.true_time() != nullptr && oracle_.true_time()->is_blind(action.node))
    return;
  if (writes && action.token == TokenUse::kOfOtherKey) {
    const auto it = last_read_.find(action.client);
    if (it == last_read_.end() || it->second.key == operation.key) return;
    if (checked_token(make_token(it->second.token, it->second.key), operation.key).ok())
      violate(Check::kForeignToken,
              absl::StrCat("a token of ", it->second.key, " was accepted for ", operation.key));
    return;
  }
  ++outcome_.done[static_cast<std::size_t>(action.kind)];
  say([&] { return to_string(action); });
  std::uint64_t id = 0;
  ClientSession* session = plan_.sessions ? &sessions_[action.client] : nullptr;
  if (session != nullptr) operation.before = session->before(operation.key);
  if (action.kind == Kind::kGet) {
    std::optional<Clock> needs;
    if (session != nullptr) needs = session->needs(operation.partition);
    id = cluster_.read(action.node, place, action.level, action.amount, std::move(needs));
  } else if (action.kind == Kind::kScan) {
    const Partition partition{
        static_cast<std::uint16_t>(action.key % cluster_.ring().partitions())};
    operation.partition = partition;
    id = cluster_.scan(action.node, partition, action.level, 1 + action.key % 5, action.amount);
  } else {
    id = write(action, place, operation);
  }
  note_sent(id, name, operation);
  pending_.emplace(id, std::move(operation));
}

// Every attempt of a request asks for the same. They belong to no session: what the first has written may be older than what
// the client has seen by the time of the next.
std::uint64_t Run::write(const Action& action, const Place& place, Operation& operation) {
  Request* request = action.request > 0 ? &requests_[action.request] : nullptr;
  const bool again = request != nullptr && request->attempts++ > 0;
  if (again) {
    operation.token = request->token;
    operation.is_late_retry =
        after_ms(request->began, plan_.cluster.core.requests.window_ms) <= operation.began;
  } else if (const LastRead* read = read_for(action, operation.key); read != nullptr) {
    auto token = checked_token(make_token(read->token, operation.key), operation.key);
    KV_CHECK(token.ok() && token->has_value(), "what a read returned can be sent");
    operation.token = *std::move(token);
    operation.seen = read->dots;
  }
  if (action.kind == Kind::kDelete) {
    oracle_.deleted(operation.key);
  } else if (again) {
    operation.value = request->value;
    oracle_.sent_again(operation.key, operation.value);
  } else {
    operation.value =
        announce(place.key, action.value, operation.token ? &operation.token->context : nullptr);
  }
  if (request != nullptr && !again) {
    request->token = operation.token;
    request->value = operation.value;
    request->began = operation.began;
  }
  const Condition condition =
      action.kind == Kind::kPut && action.value % 11 == 0    ? Condition::kAbsent
      : operation.token.has_value() && action.value % 5 == 0 ? Condition::kCurrent
                                                             : Condition::kAlways;
  operation.is_conditional = condition != Condition::kAlways;
  operation.must_be_refused =
      condition == Condition::kAbsent && !again && oracle_.exists_for_sure(operation.key);
  const std::int64_t ttl_ms = action.kind == Kind::kPut ? ttl_for(action, operation.key) : 0;
  announce_ttl(operation.key, operation.value, ttl_ms);
  if (action.kind == Kind::kPut && !storage::policy_of(place.key).takes_numbers())
    oracle_.has_until(operation.value, after_ms(cluster_.now(), action.amount));
  const bool has_session = plan_.sessions && request == nullptr;
  const Hlc after = has_session ? sessions_[action.client].hlc() : Hlc{};
  oracle_.carried(after);
  std::optional<std::string> value;
  if (action.kind == Kind::kPut) value = operation.value;
  return cluster_.write(action.node, place, std::move(value),
                        {action.level, action.durability, action.amount, operation.token, condition,
                         ttl_ms, after, request != nullptr ? absl::StrCat(action.request) : "",
                         request != nullptr && !again && action.request % 2 == 0, false,
                         has_session ? sessions_[action.client].needs(place.partition) : Clock{}});
}

void Run::note_sent(std::uint64_t id, const std::string& name, const Operation& operation) {
  const Action& action = operation.action;
  if (!history_.has_value() || action.kind == Kind::kScan || !history_->takes(name)) return;
  history_->sent(id, cluster_.now(),
                 {action.kind, action.client, action.node, name, operation.value, action.level,
                  action.durability, operation.seen});
}

std::int64_t Run::ttl_for(const Action& action, const std::string& key) const {
  constexpr std::int64_t kLongTtlMs = 7'200'000;  // It outlasts the run.
  const bool is_long = plan_.wrong_clock.has_value() && action.value % 3 == 2;
  if (plan_.max_ttl_ms == 0 || (action.value % 3 != 1 && !is_long)) return 0;
  if (!storage::policy_of(key).values_expire() || storage::bucket_of(key) == "catalog") return 0;
  if (storage::policy_of(key).name() == "custom" && !plan_.custom_expires) return 0;
  if (is_long) return kLongTtlMs;
  return 1 + static_cast<std::int64_t>(action.value * 7919) % plan_.max_ttl_ms;
}

// Whose token the write sends.
const Run::LastRead* Run::read_for(const Action& action, const std::string& key) const {
  // Without tokens siblings would only grow in number: most of their writes take what was read last, whoever read it.
  const bool shared = !storage::policy_of(key).is_ordered() && action.value % 3 != 0;
  if (action.token != TokenUse::kLastRead && !shared) return nullptr;
  const auto by_key = last_read_of_key_.find(key);
  const auto by_client = last_read_.find(action.client);
  const LastRead* read = shared && by_key != last_read_of_key_.end() ? &by_key->second
                         : !shared && by_client != last_read_.end()  ? &by_client->second
                                                                     : nullptr;
  return read == nullptr || read->key != key ? nullptr : read;
}

bool Run::on_reply(const ClientReply& reply) {
  if (const std::string told = strict_.has_value() ? strict_->answered(reply) : ""; !told.empty()) {
    say([&] { return absl::StrCat("  ", told); });
    return true;
  }
  if (const auto* change = std::get_if<ClientChangeReply>(&reply); change != nullptr) {
    say([&] {
      return change->message.empty() ? absl::StrCat("  version ", change->version)
                                     : absl::StrCat("  refused: ", change->message);
    });
    return true;
  }
  if (const auto* command = std::get_if<ClientCommandReply>(&reply); command != nullptr) {
    if (bank_.has_value()) return bank_->on_reply(*command);
    const std::string told = redis_.has_value()      ? redis_->answered(*command)
                             : regional_.has_value() ? regional_->answered(*command)
                                                     : one_database_->answered(*command);
    say([&] { return absl::StrCat("  ", told); });
    return !told.empty();
  }
  if (history_.has_value()) history_->answered(cluster_.now(), reply);
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  auto found = pending_.extract(id);
  if (found.empty()) return false;  // of a later phase
  const Operation& operation = found.mapped();
  if (cluster_.now() > after_ms(operation.deadline, kAnswerSlackMs) && paused_until_ == Instant{} &&
      plan_.cluster.max_turn_delay_us < 5'000)
    violate(Check::kAnswered, absl::StrCat("answered too late: ", to_string(operation.action)));
  if (operation.action.level == Level::kLocal) check_local(operation, reply);
  if (const auto* written = std::get_if<ClientWriteReply>(&reply))
    on_write(operation, *written);
  else
    on_read(operation, std::get<ClientReadReply>(reply));
  return true;
}

void Run::on_write(const Operation& operation, const ClientWriteReply& reply) {
  const WriteResult& result = reply.result;
  say([&] {
    return absl::StrCat(
        "  answer to ", to_string(operation.action), ": ", in_words(result),
        result.dot.counter > 0 ? absl::StrCat(" (", to_string(result.dot), ")") : "");
  });
  const auto request = requests_.find(operation.action.request);
  const bool is_request = request != requests_.end();
  if (result.outcome == kv::Outcome::kNotApplied && is_request) ++request->second.refused;
  if (result.outcome == kv::Outcome::kNotApplied && !is_request && !operation.value.empty())
    oracle_.not_applied(operation.value);
  if (plan_.sessions && !is_request) {
    const auto found = sessions_[operation.action.client].on_write(
        operation.key, operation.partition, operation.before, result);
    if (found.has_value()) violate(found->first, found->second);
  }
  if (result.outcome != kv::Outcome::kApplied) return;
  ++outcome_.acknowledged;
  if (operation.must_be_refused && oracle_.exists_for_sure(operation.key))
    violate(Check::kConditionMet,
            absl::StrCat(to_string(operation.action), " was to be the first, and there was one"));
  // When its request began is not known of a later attempt.
  const bool is_first = !is_request || request->second.attempts == 1;
  oracle_.acknowledged(operation.key, result, operation.action.level, operation.action.durability,
                       is_first ? operation.acknowledged_before : 0, operation.action.node);
  if (is_first) check_order(operation, result);
  std::int64_t number = 0;
  const bool acknowledged_before = is_request && std::exchange(request->second.acknowledged, true);
  if (absl::SimpleAtoi(operation.value, &number) && !acknowledged_before)
    oracle_.acknowledged_number(operation.key, number);
  if (operation.token.has_value() && result.hlc <= operation.token->hlc)
    violate(Check::kCausalOrder,
            absl::StrCat(to_string(operation.action), " is at ", to_string(result.hlc),
                         " and its token had seen ", to_string(operation.token->hlc)));
}

void Run::check_order(const Operation& operation, const WriteResult& result) {
  const Policy& policy = storage::policy_of(operation.key);
  // Where a delete leaves nothing, it takes the time of what it deletes with it.
  if (!policy.latest_wins() || (oracle_.was_deleted(operation.key) && !policy.is_ordered())) return;
  const auto earlier = oracle_
                           .must_see(operation.key, operation.acknowledged_before,
                                     reach_of(operation.action), Clock{})
                           .greatest;
  // One that has been replaced since leaves it to that.
  if (earlier.has_value() && oracle_.greatest_of(operation.key) <= *earlier &&
      std::pair(result.hlc, result.dot) < *earlier)
    violate(operation.action.level == Level::kLocal ? Check::kLocalOrder : Check::kLaterWins,
            absl::StrCat(to_string(operation.action), " is ", to_string(result.dot), " at ",
                         to_string(result.hlc), ", and ", to_string(earlier->second), " at ",
                         to_string(earlier->first), " had been acknowledged before it was sent"));
}

void Run::on_read(const Operation& operation, const ClientReadReply& reply) {
  if (reply.code != absl::StatusCode::kOk)
    return say([&] { return absl::StrCat("  answer: ", reply.message); });
  const WallMs wall = std::min(operation.least_time, oracle_.least_time_at(operation.action.node));
  for (const ReadItem& item : reply.items) oracle_.read(item, wall);
  if (operation.action.kind == Kind::kScan) return;
  check_silent(operation, reply);
  const ReadItem& item = reply.items.at(0);
  std::optional<std::pair<Hlc, Dot>> seen;
  for (const Version& version : item.versions)
    seen = std::max(seen, std::optional(std::pair{version.hlc, version.dot}));
  say([&] {
    return absl::StrCat(
        "  answer to ", to_string(operation.action), ": ",
        item.versions.empty() ? "nothing" : item.versions.front().value.value_or("a marker"),
        seen ? absl::StrCat(" at ", to_string(seen->first)) : "");
  });
  // The checks take the token for what the read knew. A node that has heard no other clock leaves expired
  // values out of it, so that a write with the token cannot erase live ones.
  ClientReadReply known = reply;
  Clock& noticed = known.items.at(0).token.context;
  if (operation.is_clock_unchecked) noticed.join(oracle_.expired_dots(operation.key));
  if (plan_.sessions) {
    const auto found = sessions_[operation.action.client].on_read(operation.partition,
                                                                  operation.before, known, oracle_);
    if (found.has_value())
      violate(found->first, absl::StrCat(to_string(operation.action), ": ", found->second));
  }
  // It began with an empty disk, and has heard of no version but its configuration's.
  if (oracle_.lost_a_disk() && cluster_.version(operation.action.node) == 1 &&
      cluster_.has_reformed())
    return;
  const bool is_ordered = storage::policy_of(operation.key).is_ordered();
  last_read_[operation.action.client] = {operation.key, item.token, dots_of(item)};
  if (!is_ordered) last_read_of_key_[operation.key] = {operation.key, item.token, dots_of(item)};
  const auto [must, missed] = oracle_.must_see(operation.key, operation.acknowledged_before,
                                               reach_of(operation.action), noticed);
  const Check regular =
      operation.action.level == Level::kLocal ? Check::kLocalRead : Check::kRegularRead;
  if (missed.has_value()) {
    std::string who;
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (cluster_.replica(node, operation.partition).clock.contains(*missed))
        absl::StrAppend(&who, " n", node + 1);
    std::string asked;
    for (const NodeIndex node : reply.replicas) absl::StrAppend(&asked, " n", node.value + 1);
    violate(regular,
            absl::StrCat(to_string(operation.action), ", answered by", asked, ", knows nothing of ",
                         to_string(*missed), " in partition ", operation.partition.value,
                         ", which was acknowledged and is at", who));
  }
  if (!is_ordered) return;
  // Ties are not its business: which of them wins is greatest-wins.
  const bool gone =
      must.has_value() &&
      (seen.has_value() ? oracle_.may_have_returned(operation.key, seen->second, must->first)
                        : oracle_.gone_at_or_after(operation.key, must->first));
  if (must.has_value() && !gone && (!seen.has_value() || must->first > seen->first))
    violate(regular, absl::StrCat(to_string(operation.action), " returned ",
                                  seen ? to_string(seen->second) : "nothing", " after ",
                                  to_string(must->second), " was acknowledged"));
}

}  // namespace kv::sim

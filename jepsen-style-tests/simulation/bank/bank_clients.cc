#include "jepsen-style-tests/simulation/bank/bank_clients.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "jepsen-style-tests/checkers/redis/invariants.h"
#include "jepsen-style-tests/simulation/judges/one_database.h"
#include "jepsen-style-tests/workloads/invariants.h"
#include "node/messages/group_codec.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kBankTimeoutMs = 30'000;  // A node gives its clients as long.
constexpr std::size_t kRequestsPerBank = 40;
constexpr std::size_t kRingElements = 3;
constexpr char kLimiterScript[] = "limit";
constexpr char kListScript[] = "list";
constexpr char kFillRingScript[] = "fill";

history::Level in_history(Level level) {
  if (level == Level::kOne) return history::Level::kOne;
  if (level == Level::kLocal) return history::Level::kLocal;
  return level == Level::kAll ? history::Level::kAll : history::Level::kQuorum;
}

std::vector<redis::Args> split_commands(const std::string& text) {
  std::vector<redis::Args> commands;
  for (const absl::string_view words : absl::StrSplit(text, ", ")) {
    const redis::Args command = absl::StrSplit(words, ' ');
    commands.push_back(command);
  }
  return commands;
}

// Turns a request such as "MULTI: GET a, GET b" into the command that a node's Redis server would submit.
redis::Args command_of(const std::string& request) {
  const std::vector<std::string> parts = absl::StrSplit(request, ": ");
  if (parts.size() == 1) return split_commands(request).front();
  if (parts[0] == "EVAL") return {redis::kEval, "bank", kListScript, "0", parts[1]};
  return redis::encode({{}, split_commands(parts[1])});
}

// Does what the Lua script of workloads/commands.cc does.
RedisReply run_list(const std::string& text, const redis::RunCommand& call) {
  std::vector<RedisReply> replies;
  for (redis::Args& command : split_commands(text)) {
    if (command[0] == "ADJUST") {
      RedisReply old = call({"GET", command[1]});
      if (old.is_error()) return old;
      const auto sum = (old.is_null() ? 0 : std::stoll(old.text)) + std::stoll(command[2]);
      command = redis::Args{"SET", command[1], absl::StrCat(sum)};
    }
    replies.push_back(call(command));
    if (replies.back().is_error()) return replies.back();
  }
  return RedisReply::list(RedisReply::Kind::kArray, std::move(replies));
}

}  // namespace

BankClients::BankClients(const Plan& plan, Cluster& cluster, Violate violate, Say say)
    : plan_(plan),
      cluster_(cluster),
      violate_(std::move(violate)),
      say_(std::move(say)),
      partition_(cluster.keys().partition_of_redis("")),
      ledger_(violate_),
      replica_audits_(cluster.size()) {}

// ---- The cluster --------------------------------------------------------------------------------

std::size_t BankClients::primary_near(std::size_t node) const {
  const auto found = primaries_.find(cluster_.regions().site(node));
  return found == primaries_.end() ? node : found->second;
}

Clock BankClients::all_writes() const {
  Clock writes;
  for (const NodeIndex node : cluster_.ring().replicas(partition_))
    writes.join(cluster_.inspect().replica(node.value, partition_).clock);
  return writes;
}

bool BankClients::all_replicas_have(const Clock& writes) const {
  return std::ranges::all_of(cluster_.ring().replicas(partition_), [&](NodeIndex node) {
    return cluster_.inspect().replica(node.value, partition_).clock.covers(writes);
  });
}

void BankClients::begin_judging_if_due() {
  if (is_judging_) return;
  if (!writes_before_vote_.has_value()) {
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (!cluster_.nodes().is_up(node) ||
          cluster_.nodes().shown_by(node, partition_).format() < kOrderFormat)
        return;
    writes_before_vote_ = all_writes();
  }
  if (!all_replicas_have(*writes_before_vote_)) return;
  is_judging_ = true;
  ledger_.begin_judging();
  if (say_) say_("the order of commands is judged from now on");
}

// ---- Requests -----------------------------------------------------------------------------------

std::string BankClients::key_for(const std::string& name) const {
  return is_judging_ ? name : "early-" + name;
}

void BankClients::start(const Action& action) {
  begin_judging_if_due();
  Rng rng(action.value);
  send(action.node, choose(static_cast<BankUse>(action.key), action.level, rng), action.level,
       action.amount);
}

BankClients::Request BankClients::choose(BankUse use, Level level, Rng& rng) {
  switch (use) {
    case BankUse::kTransfer:
    case BankUse::kLargeTransfer:
      if (ledger_.is_full()) return rotate_ring();
      return transfer(use == BankUse::kTransfer ? 0 : kGroupBytes + 1, rng);
    case BankUse::kJournalTransfer:
    case BankUse::kJournalAudit: {
      const std::string name = key_for(absl::StrCat("bank", bank_requests_++ / kRequestsPerBank));
      return recorded(use == BankUse::kJournalAudit
                          ? workload::make_audit(name)
                          : workload::make_transfer(name, rng.next(), sent_ + 1),
                      level, is_judging_ ? banks_[name] : unjudged_);
    }
    case BankUse::kClaim:
      return recorded(workload::make_claim(key_for("claim"), rng.next(), sent_ + 1), level,
                      is_judging_ ? claims_ : unjudged_);
    case BankUse::kRotation:
      if (rng.below(4) != 0) return rotate_ring();
      return {{redis::kEval, key_for("ring"), kFillRingScript, "0", key_for("ring")}};
    case BankUse::kLimiter: {
      const std::string key = absl::StrCat("limit", rng.below(8));
      return {{redis::kEval, key, kLimiterScript, "0", key}};
    }
    case BankUse::kAudit:
      break;
  }
  const bool may_be_stale = level == Level::kOne && rng.below(2) == 0;
  return rng.below(4) == 0 ? audit_ring(may_be_stale) : audit(may_be_stale);
}

BankClients::Request BankClients::transfer(std::size_t padding, Rng& rng) {
  auto made = ledger_.make_transfer(rng, padding);
  return {std::move(made.second),
          [this, id = made.first](const RedisReply& reply, const Ledger::Service& service) {
            if (!reply.is_error())
              ledger_.on_acknowledged(id, service);
            else if (!is_unknown(reply))
              ledger_.on_rejected(id);
          }};
}

BankClients::Request BankClients::audit(bool may_be_stale) {
  const auto check = [this, is_judged = is_judging_](const RedisReply& reply,
                                                     const Ledger::Service& service) {
    if (is_judged && !reply.is_error()) ledger_.on_audit(reply, service);
  };
  return {Ledger::make_audit(), check, may_be_stale};
}

BankClients::Request BankClients::rotate_ring() {
  return {{"LMOVE", key_for("ring"), key_for("ring"), "LEFT", "RIGHT"}};
}

// Concurrent rotations may duplicate an element, but only half of one can lose it.
BankClients::Request BankClients::audit_ring(bool may_be_stale) {
  const auto check = [this](const RedisReply& reply, const Ledger::Service& service) {
    std::set<std::string> elements;
    for (const RedisReply& item : reply.items) elements.insert(item.text);
    const auto shown = [&] {
      return absl::StrCat("n", service.node + 1, " shows the rotated list as ",
                          as_one_server(reply), " at ", service.end_us / 1000, " ms");
    };
    if (!elements.empty() && elements.size() != kRingElements)
      violate_(Check::kWholeCommands, shown());
    if (reply.items.size() > kRingElements && service.level != Level::kOne &&
        ring_with_duplicates_.empty())
      ring_with_duplicates_ = shown();
  };
  return {{"LRANGE", "ring", "0", "-1"}, check, may_be_stale};
}

BankClients::Request BankClients::recorded(const std::string& text, Level level,
                                           Operations& operations) {
  history::Operation& operation = operations.emplace_back();
  operation.kind = history::Kind::kCommand;
  operation.value = text;
  operation.level = in_history(level);
  operation.outcome = history::Outcome::kUnknown;
  return {command_of(text), [&operation](const RedisReply& reply, const Ledger::Service& service) {
            operation.node = absl::StrCat("n", service.node + 1);
            operation.start_us = service.start_us;
            operation.end_us = service.end_us;
            if (is_unknown(reply)) return;
            operation.outcome =
                reply.is_error() ? history::Outcome::kNotApplied : history::Outcome::kOk;
            if (!reply.is_error()) operation.values = {as_one_server(reply)};
          }};
}

RedisReply BankClients::run_script(const std::string& source, const redis::Args& arguments,
                                   const redis::RunCommand& call) {
  if (source == kListScript) return run_list(arguments.at(0), call);
  const std::string& key = arguments.at(0);
  if (source == kLimiterScript) {
    const RedisReply count = call({"INCR", key});
    return count == RedisReply::of(1) ? call({"PEXPIRE", key, "300"}) : count;
  }
  if (source == kFillRingScript) {
    const RedisReply exists = call({"EXISTS", key});
    return exists == RedisReply::of(0) ? call({"RPUSH", key, "a", "b", "c"}) : exists;
  }
  return ledger_.run_script(source, arguments, call);
}

// The audit is the first event of the node's next turn, so it sees exactly the committed state.
void BankClients::on_objects_changed(std::size_t node) {
  if (!plan_.bank->audits_every_commit || !is_judging_ || is_waiting(replica_audits_[node])) return;
  replica_audits_[node] = send(node, audit(true), Level::kOne, kBankTimeoutMs);
}

// ---- Sending and replies ------------------------------------------------------------------------

std::uint64_t BankClients::send(std::size_t node, Request request, Level level,
                                std::int64_t timeout_ms) {
  const std::string words = say_ ? absl::StrJoin(request.args, " ").substr(0, 160) : "";
  const std::uint64_t id =
      cluster_.clients().command(node, std::move(request.args), timeout_ms, level, {},
                                 {.connection = ++sent_,
                                  .may_be_stale = request.may_be_stale,
                                  .durability = plan_.bank->durability});
  const bool is_local = level == Level::kOne || level == Level::kLocal;
  pending_[id] = {node,
                  cluster_.nodes().incarnation(node),
                  {.level = level, .start_us = cluster_.now().us},
                  expects_local_service_ && is_local && !plan_.bank->is_pinned,
                  std::move(request.on_reply)};
  // A write that changes nothing waits until the earlier writes are as durable as it asks. Before the
  // vote on kOrderFormat a primary cannot ask its region to sync, and learns of that by the next probe.
  pending_[id].may_await_probe =
      level == Level::kLocal && plan_.bank->durability == Durability::kDisk &&
      cluster_.nodes().shown_by(node, partition_).format() < kOrderFormat;
  if (say_)
    say_(absl::StrCat("n", node + 1, " #", id, " at ", to_string(level),
                      request.may_be_stale ? ", READONLY: " : ": ", words));
  return id;
}

bool BankClients::on_reply(const ClientCommandReply& reply) {
  const auto found = pending_.extract(reply.id);
  if (found.empty()) return false;
  Pending& pending = found.mapped();
  Ledger::Service& service = pending.service;
  service.node = reply.at.value;
  service.region = cluster_.regions().site(service.node);
  service.end_us = cluster_.now().us;
  const bool has_failed = reply.reply.is_error();
  const auto words = [&] {
    return absl::StrCat("answer of n", service.node + 1, " to #", reply.id, " after ",
                        (service.end_us - service.start_us) / 1000, " ms: ",
                        has_failed ? reply.reply.text : as_one_server(reply.reply).substr(0, 200),
                        reply.wrote.counter > 0 ? ", wrote " + to_string(reply.wrote) : "");
  };
  if (say_) say_("  " + words());
  if (!has_failed && reply.wrote.counter > 0) primaries_[service.region] = service.node;
  const bool has_awaited_probe =
      pending.may_await_probe && reply.wrote.counter == 0 && reply.acks > 1;
  const bool is_slow = service.end_us - service.start_us >= 2 * plan_.cluster.region_delay_us;
  if (pending.needs_local_service && (has_failed || (is_slow && !has_awaited_probe)))
    violate_(Check::kLocalServed, words());
  if (pending.on_reply) pending.on_reply(reply.reply, service);
  return true;
}

bool BankClients::is_waiting(std::uint64_t id) const {
  const auto found = pending_.find(id);
  return found != pending_.end() &&
         found->second.incarnation == cluster_.nodes().incarnation(found->second.node);
}

RedisReply BankClients::ask(std::size_t node, redis::Args args, Level level) {
  RedisReply answer = RedisReply::error("no answer");
  const auto keep = [&answer](const RedisReply& reply, const Ledger::Service&) { answer = reply; };
  const std::uint64_t id = send(node, {std::move(args), keep}, level, kBankTimeoutMs);
  cluster_.run_until([&] { return !is_waiting(id); }, 2 * kBankTimeoutMs);
  pending_.erase(id);
  return answer;
}

void BankClients::await_answers() {
  std::erase_if(pending_, [this](const auto& each) { return !is_waiting(each.first); });
  if (!cluster_.run_until([this] { return pending_.empty(); }, 2 * kBankTimeoutMs))
    violate_(Check::kAnswered, absl::StrCat("#", pending_.begin()->first, " is never answered"));
}

// ---- The judgement ------------------------------------------------------------------------------

void BankClients::check_histories(const OrderPromises& promises) {
  check::Verdict verdict;
  for (const auto& [name, operations] : banks_) {
    std::vector<const history::Operation*> all;
    all.reserve(operations.size());
    for (const history::Operation& operation : operations) all.push_back(&operation);
    check::check_bank(all, {.keeps_writes = promises.keeps_writes, .is_serial = promises.is_serial},
                      verdict);
  }
  if (!verdict.good()) violate_(Check::kBank, check::to_text(verdict));
  if (!promises.keeps_writes) return;
  std::map<std::string, std::vector<const history::Operation*>> by_region;
  for (const history::Operation& claim : claims_)
    if (claim.outcome == history::Outcome::kOk)
      by_region[cluster_.regions().site(cluster_.ring().find(claim.node)->value)].push_back(&claim);
  check::Verdict of_claims;
  for (const auto& [region, claims] : by_region) check::check_claims(claims, of_claims);
  if (!of_claims.good()) violate_(Check::kGrantedOnce, check::to_text(of_claims));
}

void BankClients::check_at_end(const OrderPromises& promises) {
  const std::size_t first = cluster_.ring().replicas(partition_).front().value;
  for (auto& [name, operations] : banks_) {
    send(first, recorded(workload::make_audit(name), Level::kQuorum, operations), Level::kQuorum,
         kBankTimeoutMs);
    operations.back().final = true;
  }
  for (const NodeIndex node : cluster_.ring().replicas(partition_))
    send(node.value, audit(true), Level::kOne, kBankTimeoutMs);
  send(first, audit_ring(false), Level::kQuorum, kBankTimeoutMs);
  await_answers();
  const RedisReply last = ask(first, Ledger::make_audit(), Level::kAll);
  if (last.is_error()) return violate_(Check::kLiveness, "the last audit fails: " + last.text);
  const std::string summary = ledger_.check_at_end(last, promises);
  if (say_) say_(summary);
  if (promises.is_serial && !ring_with_duplicates_.empty())
    violate_(Check::kNoLateMerge, ring_with_duplicates_);
  check_histories(promises);
}

}  // namespace kv::sim

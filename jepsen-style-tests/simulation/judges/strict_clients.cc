#include "jepsen-style-tests/simulation/judges/strict_clients.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/ring/topology.h"

namespace kv::sim {
namespace {

using StrictKind = check::StrictOperation::Kind;
using StrictIf = check::StrictOperation::If;
using StrictEnd = check::StrictOperation::Outcome;

std::string strict_name(std::uint32_t key) { return absl::StrCat("strict:k", key); }
bool is_number(std::uint32_t key) { return key % 3 == 1; }

std::vector<std::string> as_command(const check::StrictOperation& operation, const std::string& key,
                                    std::int64_t ttl_ms) {
  if (operation.kind == StrictKind::kGet) return {"GET", key};
  if (operation.kind == StrictKind::kAdd) return {"INCR", key};
  if (operation.kind == StrictKind::kDelete) return {"DEL", key};
  std::vector<std::string> args{"SET", key, *operation.value};
  if (operation.condition == StrictIf::kAbsent) args.emplace_back("NX");
  if (ttl_ms > 0) args.insert(args.end(), {"PX", absl::StrCat(ttl_ms)});
  return args;
}

// No minority of a key's replicas can cut a time to live short, however wrong its clocks are. The worst of the other clocks can: once at
// its start, and once at its end.
std::int64_t most_early_ms(const Plan& plan, const Cluster& cluster) {
  constexpr std::int64_t kAnyMs = INT32_MAX;
  std::vector<std::int64_t> wrong_ms(cluster.size());
  for (const Action& action : plan.actions) {
    if (action.kind != Kind::kClockJump && action.kind != Kind::kClockDrift) continue;
    const std::int64_t ms = action.kind == Kind::kClockJump ? std::abs(action.amount) : kAnyMs;
    wrong_ms.at(action.node) = std::max(wrong_ms.at(action.node), ms);
  }
  std::sort(wrong_ms.rbegin(), wrong_ms.rend());
  const std::size_t replicas =
      cluster.ring().replicas(cluster.keys().partition_of(strict_name(0))).size();
  return 2 * wrong_ms.at((replicas - 1) / 2);
}

}  // namespace

StrictClients::StrictClients(const Plan& plan, Cluster& cluster, Violate violate)
    : plan_(plan),
      cluster_(cluster),
      violate_(std::move(violate)),
      are_clocks_right_(std::none_of(plan.actions.begin(), plan.actions.end(),
                                     [](const Action& action) {
                                       return action.kind == Kind::kClockJump ||
                                              action.kind == Kind::kClockDrift;
                                     })),
      early_ms_(most_early_ms(plan, cluster)),
      seen_(plan.strict_keys) {}

StrictClients::Asked StrictClients::make(const Action& action) const {
  Rng rng(action.value);
  Asked asked{action.key};
  Operation& operation = asked.operation;
  WriteOptions& options = asked.options;
  operation.outcome = StrictEnd::kUnknown;
  operation.start_us = operation.end_us = cluster_.now().us;
  operation.who = absl::StrCat("n", action.node + 1);
  options.timeout_ms = action.amount;
  // Some clients, such as those of the HTTP API, do not say that an id is new.
  options.is_first_attempt =
      plan_.cluster.voted_format < kRequestsFormat || action.request % 3 != 1;
  asked.is_command = action.request == 0 && rng.below(6) == 0;
  if (action.kind == Kind::kGet) return asked;
  if (action.request > 0) options.request_id = absl::StrCat(action.request);
  if (is_number(action.key)) {
    operation.kind = StrictKind::kAdd;
    operation.amount = 1;
    options.adds = true;
    return asked;
  }
  operation.kind = action.kind == Kind::kPut ? StrictKind::kPut : StrictKind::kDelete;
  const std::uint64_t choice = rng.below(4);
  if (choice < 2 && !asked.is_command) {
    operation.condition = StrictIf::kCurrent;
    operation.current = seen_[action.key].value;
    operation.current_fence = seen_[action.key].fence;
    options.condition = Condition::kCurrent;
    options.token = Token{{}, Hlc{operation.current_fence}};
  }
  if (action.kind != Kind::kPut) return asked;
  if (choice == 2) {
    operation.condition = StrictIf::kAbsent;
    options.condition = Condition::kAbsent;
  }
  operation.value = absl::StrCat("s", action.value);
  if (rng.below(3) != 0) return asked;
  options.ttl_ms = rng.between(1, 300);
  operation.may_expire_us =
      operation.start_us + 1000 * std::max<std::int64_t>(options.ttl_ms - 1 - early_ms_, 0);
  return asked;
}

std::string StrictClients::start(const Action& action) {
  const std::size_t place =
      action.request == 0 ? asked_.size()
                          : requests_.try_emplace(action.request, asked_.size()).first->second;
  if (place == asked_.size()) {
    asked_.push_back(make(action));
  } else {
    // A request is known for some time, by the clocks.
    const std::int64_t age_ms = (cluster_.now().us - asked_[place].operation.start_us) / 1000;
    if (!are_clocks_right_ || 2 * (age_ms + action.amount) > plan_.cluster.core.requests.window_ms)
      return "nothing";
    asked_[place].options.is_first_attempt = false;
  }
  send(action.node, place);
  return absl::StrCat(strict_name(action.key), " ", check::in_words(asked_[place].operation));
}

void StrictClients::send(std::size_t node, std::size_t place) {
  Asked& asked = asked_[place];
  const Operation& operation = asked.operation;
  const std::string key = strict_name(asked.key);
  const std::int64_t timeout_ms = asked.options.timeout_ms;
  std::uint64_t id = 0;
  if (asked.is_command)
    id = cluster_.clients().strict_command(node, as_command(operation, key, asked.options.ttl_ms),
                                           timeout_ms);
  else if (operation.kind == StrictKind::kGet)
    id = cluster_.clients().read(node, key, Level::kQuorum, timeout_ms);
  else
    id = cluster_.clients().write(node, key, asked.options.adds ? "1" : operation.value,
                                  asked.options);
  under_way_.emplace(id, Sent{place, node, cluster_.nodes().incarnation(node)});
  ++asked.open;
  if (operation.outcome != StrictEnd::kOk) asked.operation.outcome = StrictEnd::kUnknown;
}

// Of one attempt. What it has found goes into the operation.
StrictEnd StrictClients::outcome_of(const ClientReply& reply, Operation& operation) {
  if (const auto* read = std::get_if<ClientReadReply>(&reply)) {
    if (read->code != absl::StatusCode::kOk) return StrictEnd::kNotApplied;
    for (const Version& version : read->items.at(0).versions) operation.value = version.value;
    operation.fence = read->items.at(0).token.hlc.bits;
    return StrictEnd::kOk;
  }
  if (const auto* command = std::get_if<ClientCommandReply>(&reply)) {
    const RedisReply& said = command->reply;
    if (said.is_error()) return is_unknown(said) ? StrictEnd::kUnknown : StrictEnd::kNotApplied;
    if (operation.kind == StrictKind::kGet && !said.is_null()) operation.value = said.text;
    if (operation.kind == StrictKind::kAdd) operation.sum = said.number;
    return operation.kind == StrictKind::kPut && said.is_null() ? StrictEnd::kNotMet
                                                                : StrictEnd::kOk;
  }
  const WriteResult& result = std::get<ClientWriteReply>(reply).result;
  if (result.outcome == kv::Outcome::kUnknown &&
      result.code == absl::StatusCode::kFailedPrecondition &&
      plan_.cluster.voted_format >= kRequestsFormat)
    violate_(Check::kRequestOnce, absl::StrCat("a request id was forgotten within its window: ",
                                               check::in_words(operation)));
  if (result.outcome == kv::Outcome::kUnknown) return StrictEnd::kUnknown;
  if (result.outcome == kv::Outcome::kNotApplied)
    return is_refusal(result.code) ? StrictEnd::kNotMet : StrictEnd::kNotApplied;
  if (operation.outcome == StrictEnd::kOk &&
      (operation.fence != result.hlc.bits || operation.sum != result.sum.value_or(0)))
    violate_(Check::kStrictOrder,
             absl::StrCat("one request was made twice: ", check::in_words(operation)));
  operation.fence = result.hlc.bits;
  operation.sum = result.sum.value_or(0);
  return StrictEnd::kOk;
}

std::string StrictClients::answered(const ClientReply& reply) {
  const auto sent = under_way_.extract(std::visit([](const auto& each) { return each.id; }, reply));
  if (sent.empty()) return "";
  Asked& asked = asked_[sent.mapped().asked];
  Operation& operation = asked.operation;
  const StrictEnd outcome = outcome_of(reply, operation);
  if (outcome != StrictEnd::kUnknown) --asked.open;
  if (operation.outcome != StrictEnd::kOk && (outcome == StrictEnd::kOk || asked.open == 0)) {
    operation.outcome = outcome;
    operation.end_us = cluster_.now().us;
  }
  if (outcome == StrictEnd::kOk && !asked.is_command)
    seen_[asked.key] = {operation.value, operation.value.has_value() ? operation.fence : 0};
  const auto* written = std::get_if<ClientWriteReply>(&reply);
  const auto* read = std::get_if<ClientReadReply>(&reply);
  return absl::StrCat("answer: ", strict_name(asked.key), " ", check::in_words(operation), " ",
                      written != nullptr ? written->result.message : "",
                      read != nullptr ? read->message : "");
}

bool StrictClients::may_lose_disk(std::size_t node) {
  std::erase_if(forgetful_, [&](std::size_t other) {
    return cluster_.nodes().is_up(other) &&
           cluster_.nodes().version(other) == cluster_.ring().version() &&
           cluster_.inspect().status(other).strict_waiting == 0 &&
           cluster_.disks().engine(other).unsynced() == 0;
  });
  return plan_.cluster.n > 1 && forgetful_.size() == forgetful_.count(node);
}

// Not at the first try: connections may not all be back, and damage may be found only now.
bool StrictClients::is_served(std::uint32_t key, std::size_t node, Kind kind) {
  constexpr std::int64_t kWithinMs = 30'000;
  for (const Instant until = after_ms(cluster_.now(), kWithinMs); cluster_.now() < until;
       cluster_.run_for(1000)) {
    start({.kind = kind,
           .node = static_cast<std::uint32_t>(node),
           .key = key,
           .value = 1'000'000 + asked_.size(),
           .amount = kWithinMs});
    const auto is_last = [&](const auto& sent) { return sent.second.asked == asked_.size() - 1; };
    cluster_.run_until([&] { return std::none_of(under_way_.begin(), under_way_.end(), is_last); },
                       kWithinMs);
    const StrictEnd outcome = asked_.back().operation.outcome;
    if (outcome == StrictEnd::kOk || outcome == StrictEnd::kNotMet) return true;
  }
  return false;
}

void StrictClients::check_served(std::uint32_t nodes) {
  for (std::uint32_t key = 0; key < plan_.strict_keys; ++key) {
    const std::vector<NodeIndex> replicas =
        cluster_.ring().replicas(cluster_.keys().partition_of(strict_name(key)));
    const auto able = [&] {
      std::vector<NodeIndex> left = replicas;
      std::erase_if(left, [&](NodeIndex node) {
        return (nodes >> node.value & 1U) == 0 || cluster_.inspect().is_skewed(node.value) ||
               cluster_.inspect().status(node.value).strict_waiting > 0;
      });
      return 2 * left.size() > replicas.size() ? left : std::vector<NodeIndex>{};
    };
    for (const Kind kind : {Kind::kGet, Kind::kPut})
      if (const auto at = able();
          !at.empty() && !is_served(key, at.back().value, kind) && !able().empty())
        violate_(Check::kLiveness, absl::StrCat("a majority does not serve ", strict_name(key)));
  }
}

void StrictClients::check_fences(const std::vector<Operation>& all) {
  std::multimap<std::int64_t, std::uint64_t> ending;  // fences, by the time of their answers
  std::uint64_t greatest = 0;
  for (const Operation& write : all) {
    if (write.kind == StrictKind::kGet || write.fence == 0) continue;
    for (; !ending.empty() && ending.begin()->first < write.start_us; ending.erase(ending.begin()))
      greatest = std::max(greatest, ending.begin()->second);
    if (write.fence <= greatest)
      violate_(Check::kFenceGrows,
               absl::StrCat(check::in_words(write), ", after the fence ", greatest));
    ending.emplace(write.end_us, write.fence);
  }
}

void StrictClients::check_at_end() {
  for (const auto& [id, sent] : under_way_)
    if (sent.incarnation == cluster_.nodes().incarnation(sent.node))
      violate_(Check::kAnswered,
               absl::StrCat("never answered: ", check::in_words(asked_[sent.asked].operation)));
  for (std::uint32_t key = 0; key < plan_.strict_keys; ++key) {
    std::vector<Operation> all;
    for (const Asked& asked : asked_) {
      if (asked.key != key) continue;
      Operation& operation = all.emplace_back(asked.operation);
      if (asked.options.ttl_ms > 0)
        operation.may_expire_us = std::min(operation.may_expire_us, clocks_set_us_);
    }
    check_fences(all);
    const check::StrictFinding found = check::check_linearizable(all);
    // About one history in a thousand has too many orders to try.
    if (found.result == check::StrictFinding::Result::kWrong)
      violate_(Check::kStrictOrder, absl::StrCat(strict_name(key), ": ", found.why));
  }
}

}  // namespace kv::sim

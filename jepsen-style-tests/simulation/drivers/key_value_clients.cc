#include "jepsen-style-tests/simulation/drivers/key_value_clients.h"

#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/coordinator/validate.h"
#include "node/storage/keys.h"

namespace kv::sim {

KeyValueClients::KeyValueClients(const Plan& plan, Cluster& cluster, Oracle& oracle,
                                 Watchers& watchers, ClientHistory* history, AnswerJudge& judge,
                                 RunLog& log)
    : plan_(plan),
      cluster_(cluster),
      oracle_(oracle),
      watchers_(watchers),
      history_(history),
      judge_(judge),
      log_(log) {
  for (std::uint32_t key = 0; key < plan.keys; ++key) {
    std::string name = absl::StrCat(plan.policies[key % plan.policies.size()], "k", key);
    Place place = cluster_.keys().place(name);
    keys_.push_back({std::move(name), std::move(place)});
  }
}

std::string KeyValueClients::announce(const std::string& key, std::uint64_t number,
                                      const Clock* token) {
  if (!storage::policy_of(key).takes_numbers()) {
    const std::string value = absl::StrCat("v", number);
    oracle_.sent(value, token);
    return value;
  }
  const auto amount = static_cast<std::int64_t>(number * 7919 % 100'003);
  oracle_.sent_number(key, amount);
  return absl::StrCat(amount);
}

void KeyValueClients::announce_ttl(const std::string& key, const std::string& value,
                                   std::int64_t ttl_ms) {
  if (ttl_ms == 0) return;
  oracle_.deleted(key);
  watchers_.expires(key);
  if (oracle_.true_time() != nullptr) oracle_.true_time()->sent(value, ttl_ms);
}

void KeyValueClients::start(const Action& action) {
  const auto& [name, place] = keys_[action.key];
  ClientOperation operation = judge_.begin(action, place);
  const bool writes = action.kind == Kind::kPut || action.kind == Kind::kDelete;
  // A node that has heard no other clock can only answer reads by its own.
  if (!writes && oracle_.true_time() != nullptr && oracle_.true_time()->is_blind(action.node))
    return;
  if (writes && action.token == TokenUse::kOfOtherKey) {
    const auto it = last_read_.find(action.client);
    if (it == last_read_.end() || it->second.key == operation.key) return;
    return judge_.check_foreign_token(operation, it->second.token, it->second.key);
  }
  log_.count(action.kind);
  log_.say([&] { return to_string(action); });
  std::uint64_t id = 0;
  ClientSession* session = plan_.sessions ? &sessions_[action.client] : nullptr;
  if (session != nullptr) operation.before = session->before(operation.key);
  if (action.kind == Kind::kGet) {
    std::optional<Clock> needs;
    if (session != nullptr) needs = session->needs(operation.partition);
    id = cluster_.clients().read(action.node, place, action.level, action.amount, std::move(needs));
  } else if (action.kind == Kind::kScan) {
    const Partition partition{
        static_cast<std::uint16_t>(action.key % cluster_.ring().partitions())};
    operation.partition = partition;
    id = cluster_.clients().scan(action.node, partition, action.level, 1 + action.key % 5,
                                 action.amount);
  } else {
    id = write(action, place, operation);
  }
  note_sent(id, name, operation);
  pending_.emplace(id, std::move(operation));
}

// Every attempt of a request asks for the same. They belong to no session: what the first has written may be older than what
// the client has seen by the time of the next.
std::uint64_t KeyValueClients::write(const Action& action, const Place& place,
                                     ClientOperation& operation) {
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
  return cluster_.clients().write(
      action.node, place, std::move(value),
      {action.level, action.durability, action.amount, operation.token, condition, ttl_ms, after,
       request != nullptr ? absl::StrCat(action.request) : "",
       request != nullptr && !again && action.request % 2 == 0, false,
       has_session ? sessions_[action.client].needs(place.partition) : Clock{}});
}

void KeyValueClients::note_sent(std::uint64_t id, const std::string& name,
                                const ClientOperation& operation) {
  const Action& action = operation.action;
  if (history_ == nullptr || action.kind == Kind::kScan || !history_->takes(name)) return;
  history_->sent(id, cluster_.now(),
                 {action.kind, action.client, action.node, name, operation.value, action.level,
                  action.durability, operation.seen});
}

std::int64_t KeyValueClients::ttl_for(const Action& action, const std::string& key) const {
  constexpr std::int64_t kLongTtlMs = 7'200'000;  // It outlasts the run.
  const bool is_long = plan_.wrong_clock.has_value() && action.value % 3 == 2;
  if (plan_.max_ttl_ms == 0 || (action.value % 3 != 1 && !is_long)) return 0;
  if (!storage::policy_of(key).values_expire() || storage::bucket_of(key) == "catalog") return 0;
  if (storage::policy_of(key).name() == "custom" && !plan_.custom_expires) return 0;
  if (is_long) return kLongTtlMs;
  return 1 + static_cast<std::int64_t>(action.value * 7919) % plan_.max_ttl_ms;
}

// Whose token the write sends.
const KeyValueClients::LastRead* KeyValueClients::read_for(const Action& action,
                                                           const std::string& key) const {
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

bool KeyValueClients::on_reply(const ClientReply& reply) {
  if (history_ != nullptr) history_->answered(cluster_.now(), reply);
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  auto found = pending_.extract(id);
  if (found.empty()) return false;  // of a later phase
  const ClientOperation& operation = found.mapped();
  judge_.check_served(operation, reply);
  if (const auto* written = std::get_if<ClientWriteReply>(&reply))
    on_write(operation, *written);
  else
    on_read(operation, std::get<ClientReadReply>(reply));
  return true;
}

void KeyValueClients::on_write(const ClientOperation& operation, const ClientWriteReply& reply) {
  const WriteResult& result = reply.result;
  log_.say([&] {
    return absl::StrCat(
        "  answer to ", to_string(operation.action), ": ", in_words(result),
        result.dot.counter > 0 ? absl::StrCat(" (", to_string(result.dot), ")") : "");
  });
  const auto request = requests_.find(operation.action.request);
  const bool is_request = request != requests_.end();
  if (result.outcome == kv::Outcome::kNotApplied && is_request) ++request->second.refused;
  if (result.outcome == kv::Outcome::kNotApplied && !is_request && !operation.value.empty())
    oracle_.not_applied(operation.value);
  if (plan_.sessions && !is_request)
    judge_.check_session(operation, result, sessions_[operation.action.client]);
  if (result.outcome != kv::Outcome::kApplied) return;
  ++log_.outcome().acknowledged;
  // When its request began is not known of a later attempt.
  const bool is_first = !is_request || request->second.attempts == 1;
  judge_.check_applied(operation, result, is_first);
  std::int64_t number = 0;
  const bool acknowledged_before = is_request && std::exchange(request->second.acknowledged, true);
  if (absl::SimpleAtoi(operation.value, &number) && !acknowledged_before)
    oracle_.acknowledged_number(operation.key, number);
}

void KeyValueClients::on_read(const ClientOperation& operation, const ClientReadReply& reply) {
  if (reply.code != absl::StatusCode::kOk)
    return log_.say([&] { return absl::StrCat("  answer: ", reply.message); });
  judge_.check_items(operation, reply);
  if (operation.action.kind == Kind::kScan) return;
  const ReadItem& item = reply.items.at(0);
  log_.say([&] {
    const auto seen = greatest_version(item);
    return absl::StrCat(
        "  answer to ", to_string(operation.action), ": ",
        item.versions.empty() ? "nothing" : item.versions.front().value.value_or("a marker"),
        seen ? absl::StrCat(" at ", to_string(seen->first)) : "");
  });
  judge_.check_get(operation, reply,
                   plan_.sessions ? &sessions_[operation.action.client] : nullptr);
  if (judge_.has_lost_topology(operation.action.node)) return;
  const bool is_ordered = storage::policy_of(operation.key).is_ordered();
  last_read_[operation.action.client] = {operation.key, item.token, dots_of(item)};
  if (!is_ordered) last_read_of_key_[operation.key] = {operation.key, item.token, dots_of(item)};
}

void KeyValueClients::report_refused_requests() {
  for (const auto& [id, request] : requests_)
    if (request.refused == request.attempts && !request.value.empty())
      oracle_.not_applied(request.value);
}

}  // namespace kv::sim

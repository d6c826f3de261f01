#include "jepsen-style-tests/process/jepsen/session.h"

#include <absl/status/status.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <stdexcept>

#include "jepsen-style-tests/process/harness/process.h"
#include "jepsen-style-tests/process/jepsen/secure/security.h"
#include "jepsen-style-tests/process/jepsen/strict/holder.h"
#include "jepsen-style-tests/workloads/commands.h"
#include "jepsen-style-tests/workloads/invariants.h"
#include "node/base/hash.h"
#include "node/causality/token_codec.h"
#include "node/storage/keys.h"

namespace kv::jepsen {
namespace {

using history::Operation;
using history::Outcome;

client::Level to_client(history::Level level) {
  if (level == history::Level::kLocal) return client::Level::kLocal;
  return level == history::Level::kOne      ? client::Level::kOne
         : level == history::Level::kQuorum ? client::Level::kQuorum
                                            : client::Level::kAll;
}

client::Durability to_client(history::Durability durability) {
  return durability == history::Durability::kOs ? client::Durability::kOs
                                                : client::Durability::kDisk;
}

client::Condition to_client(history::If only_if) {
  return only_if == history::If::kAlways   ? client::Condition::kNone
         : only_if == history::If::kAbsent ? client::Condition::kIfAbsent
                                           : client::Condition::kIfCurrent;
}

history::Level final_level(const workload::Mix& mix) {
  return history::is_strict(mix.policy) ? history::Level::kQuorum : history::Level::kOne;
}

history::Dot from_client(const client::Dot& dot) { return {dot.actor, dot.counter}; }

// A token states the time of the write that it was returned for. Clients have no business in it; checkers do.
std::uint64_t time_of(const std::string& token, const Operation& op, const std::string& policy) {
  const auto kind = find_policy(policy);
  if (!kind.has_value() || token.empty()) return 0;
  const auto decoded =
      decode_token(token, stable_hash(storage::storage_key({*kind, op.bucket}, op.key)));
  return decoded.ok() ? decoded->hlc.bits : 0;
}

void fill_failure(Operation& op, const client::Failure& failure, const std::string& policy) {
  const bool unknown = is_write(op) && failure.outcome == client::Outcome::kUnknown;
  op.outcome = unknown ? Outcome::kUnknown : Outcome::kNotApplied;
  op.error = absl::StrCat(absl::StatusCodeToString(failure.code), ": ", failure.message);
  op.reached = failure.reached;
  op.unmet = history::is_strict(policy) && !unknown &&
             (failure.code == absl::StatusCode::kAlreadyExists ||
              failure.code == absl::StatusCode::kAborted);
  if (!unknown || !failure.dot.has_value()) return;
  op.dot = from_client(*failure.dot);
  op.hlc = time_of(failure.token, op, policy);
}

// A few clients share keys for longer than a brief pause lasts. With more of them at once the checker could not try all orders.
workload::SharedKeys shared_keys(std::uint32_t client, std::int64_t now_us) {
  constexpr std::uint32_t kSharers = 3;
  const auto second = static_cast<std::uint64_t>(now_us / 1'000'000);
  const std::uint32_t group = client / kSharers;
  return {absl::StrCat("t", second, "g", group), second + group, workload::Repertoire::kOfServer};
}

constexpr std::array kBankReads{workload::read_of_accounts, workload::read_of_journal,
                                workload::make_audit};

// Makes `op` a transfer, an audit or a claim. Several sets of keys are in use at a time, each for long enough to outlast a failover.
// There are many banks, so that their journals stay short, and few keys to claim, so that clients compete for them.
void fill_invariant_request(Operation& op, const workload::Request& request, std::int64_t now_us) {
  constexpr std::uint64_t kLifetimeUs = 12'000'000;
  const std::uint64_t in_use = request.mix->policy == "bank" ? 24 : 2;
  const auto id = static_cast<std::uint64_t>(std::exchange(op.amount, 0));
  op.key = absl::StrCat(
      "k", static_cast<std::uint64_t>(now_us) * in_use / kLifetimeUs + request.choice % in_use);
  if (request.mix->layout != BucketLayout::kSingle) op.key = absl::StrCat("{", op.key, "}");
  if (op.kind == history::Kind::kQuery)
    op.value = kBankReads.at(request.choice / in_use % kBankReads.size())(op.key);
  else if (request.mix->policy == "bank")
    op.value = workload::make_transfer(op.key, request.choice, id);
  else
    op.value = workload::make_claim(op.key, request.choice, id);
}

template <typename T>
client::Result<client::OperationAnswer> widen(client::Result<T> result) {
  if (!result.ok()) return std::move(result.failure());
  return client::OperationAnswer(*std::move(result));
}

}  // namespace

Session::Session(const Endpoints& endpoints, const Endpoints& redis, std::uint32_t number,
                 std::chrono::milliseconds timeout, std::filesystem::path folder,
                 Recorder& recorder)
    : endpoints_(endpoints),
      folder_(std::move(folder)),
      number_(number),
      timeout_(timeout),
      recorder_(recorder),
      redis_(redis, timeout),
      session_number_(number + 1) {}

void Session::connect(SharedClients& shared, bool is_secure) {
  redis_.reconnect(is_secure ? worker_of(folder_, number_) : client::Credentials());
  for (const auto& [node, address] : endpoints_)
    clients_[node] = shared.get(number_, address, is_secure);
}

Operation Session::prepare(const std::string& node, const workload::Request& request,
                           std::string& token) {
  Operation op{.kind = request.kind,
               .client = number_,
               .node = node,
               .bucket = workload::bucket_of(*request.mix),
               .key = request.key,
               .value = request.value,
               .amount = request.amount,
               .level = request.level,
               .durability = request.durability,
               .ttl_us = request.ttl_ms * 1000,
               .session = request.mix->in_sessions ? session_number_ : 0,
               .request = request.id,
               .timeout_us = timeout_.count() * 1000};
  if (history::is_strict(request.mix->policy)) {
    set_condition(request, op, token);
    return op;
  }
  const auto seen = seen_.find({op.bucket, op.key});
  if (request.with_token && seen != seen_.end()) {
    token = seen->second.token;
    op.seen = seen->second.dots;
  }
  // Without a token it would remove what its replica has, whatever that is.
  if (request.mix->policy == "siblings" && op.kind == history::Kind::kDelete && token.empty())
    op.kind = history::Kind::kGet;
  return op;
}

void Session::set_condition(const workload::Request& request, Operation& op, std::string& token) {
  if (request.if_absent) op.only_if = history::If::kAbsent;
  if (!request.with_token) return;
  Seen seen = seen_[{op.bucket, op.key}];
  if (!request.id.empty()) seen = conditions_.try_emplace(request.id, seen).first->second;
  if (seen.token.empty() && !request.mix->by_redis) return;
  op.only_if = history::If::kCurrent;
  op.current = seen.value;
  op.current_fence = seen.fence;
  token = seen.token;
}

Outcome Session::perform(const std::string& node, const std::vector<workload::Request>& requests) {
  std::vector<Operation> operations;
  std::vector<std::string> tokens(requests.size());
  operations.reserve(requests.size());
  for (std::size_t i = 0; i < requests.size(); ++i)
    operations.push_back(prepare(node, requests[i], tokens[i]));
  const std::string& policy = requests.front().mix->policy;
  if (requests.front().mix->by_redis) return send_by_redis(std::move(operations), requests);
  client::Client& client = *clients_.at(node);
  if (Operation& op = operations.front(); op.kind == history::Kind::kLock) {
    const auto failure =
        hold_lock(client, op, folder_ / ("protected-" + op.key), timeout_, recorder_);
    if (failure.has_value()) fill_failure(op, *failure, policy);
    return record(std::move(op), policy);
  }
  if (requests.size() > 1) return send_batch(client, std::move(operations), tokens, policy);
  return send_one(client, std::move(operations.front()), tokens.front(), *requests.front().mix);
}

Outcome Session::send_by_redis(std::vector<Operation> operations,
                               const std::vector<workload::Request>& requests) {
  const std::string& policy = requests.front().mix->policy;
  workload::SharedKeys keys = shared_keys(number_, recorder_.now_us());
  // Only within a region is such a database like one server.
  if (const history::Setup& setup = recorder_.history().setup;
      is_regional(setup, operations.front())) {
    keys.name += region_of(setup, operations.front().node);
    keys.may_flush = false;
  }
  for (std::size_t i = 0; i < operations.size(); ++i) {
    Operation& op = operations[i];
    // A strict database must be so for a client that asks for no level.
    if (history::is_strict(policy)) op.level = history::Level::kOne;
    if (policy == "bank" || policy == "claims")
      fill_invariant_request(op, requests[i], recorder_.now_us());
    if (policy != "commands") continue;
    const auto value = static_cast<std::uint64_t>(std::exchange(op.amount, 0));
    op.key = keys.name;
    op.value = workload::make_request(keys, requests[i].choice, value);
  }
  redis_.send(operations, recorder_);
  Outcome last = Outcome::kOk;
  for (Operation& op : operations) last = record(std::move(op), policy);
  return last;
}

Outcome Session::send_one(client::Client& client, Operation op, const std::string& token,
                          const workload::Mix& mix) {
  client::Session* const session = mix.in_sessions ? &session_ : nullptr;
  const client::ReadOptions read{
      .bucket = op.bucket, .level = to_client(op.level), .timeout = timeout_, .session = session};
  const bool is_first =
      history::is_strict(mix.policy) && !op.request.empty() && sent_ids_.insert(op.request).second;
  const client::WriteOptions write{.bucket = op.bucket,
                                   .level = to_client(op.level),
                                   .timeout = timeout_,
                                   .token = token,
                                   .durability = to_client(op.durability),
                                   .condition = to_client(op.only_if),
                                   .ttl = std::chrono::milliseconds(op.ttl_us / 1000),
                                   .session = session,
                                   .request_id = op.request,
                                   .first_attempt = is_first};
  using Change = client::LeafChange::Kind;
  op.start_us = recorder_.now_us();
  const auto answer = [&]() -> client::Result<client::OperationAnswer> {
    switch (op.kind) {
      case history::Kind::kGet:
        return widen(client.get(op.key, read));
      case history::Kind::kPut:
        return widen(client.put(op.key, op.value, write));
      case history::Kind::kDelete:
        return widen(client.del(op.key, write));
      case history::Kind::kAdd:
        return widen(client.add(op.key, op.amount, write));
      case history::Kind::kInsert:
        return widen(
            client.update(op.key, {.element = op.value}, {.kind = Change::kPresent}, write));
      case history::Kind::kErase:
        return widen(
            client.update(op.key, {.element = op.value}, {.kind = Change::kAbsent}, write));
      case history::Kind::kElements:
        return read_elements(client, op, timeout_);
      case history::Kind::kCommand:  // only Redis clients
      case history::Kind::kQuery:
      case history::Kind::kLock:
        break;
    }
    throw std::logic_error("a kind of operation that no client has");
  }();
  op.end_us = recorder_.now_us();
  // None of the key's replicas holds any more what the session has seen: a client begins anew.
  if (session != nullptr && !answer.ok() &&
      answer.failure().code == absl::StatusCode::kFailedPrecondition)
    begin_session();
  return finish(std::move(op), mix.policy, answer);
}

void Session::begin_session() {
  constexpr std::uint64_t kMostClients = 100'000;
  session_ = {};
  session_number_ += kMostClients;
}

client::Result<client::OperationAnswer> Session::read_elements(client::Client& client,
                                                               const Operation& op,
                                                               std::chrono::milliseconds timeout) {
  client::GetResult result;
  auto visited = client.leaves(
      op.key, {}, {.bucket = op.bucket, .level = to_client(op.level), .timeout = timeout},
      [&](client::LeafEntry&& entry) {
        result.values.push_back(std::move(entry.leaf.element));
        return true;
      });
  if (!visited.ok()) return std::move(visited.failure());
  return client::OperationAnswer(std::move(result));
}

Outcome Session::send_batch(client::Client& client, std::vector<Operation> operations,
                            const std::vector<std::string>& tokens, const std::string& policy) {
  std::vector<client::Operation> batch;
  batch.reserve(operations.size());
  for (std::size_t i = 0; i < operations.size(); ++i)
    batch.push_back({operations[i].kind == history::Kind::kGet ? client::Operation::Kind::kGet
                     : operations[i].kind == history::Kind::kDelete
                         ? client::Operation::Kind::kDelete
                         : client::Operation::Kind::kPut,
                     operations[i].key, operations[i].value, tokens[i]});
  const Operation& first = operations.front();
  const client::BatchOptions options{.bucket = first.bucket,
                                     .level = to_client(first.level),
                                     .timeout = timeout_,
                                     .durability = to_client(first.durability)};
  const std::int64_t start_us = recorder_.now_us();
  const auto answers = client.batch(batch, options);
  const std::int64_t end_us = recorder_.now_us();
  Outcome last = Outcome::kOk;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    operations[i].start_us = start_us;
    operations[i].end_us = end_us;
    last = finish(std::move(operations[i]), policy,
                  answers.ok() ? answers->at(i) : client::OperationResult(answers.failure()));
  }
  return last;
}

Outcome Session::finish(Operation op, const std::string& policy,
                        const client::Result<client::OperationAnswer>& answer) {
  if (!answer.ok()) {
    fill_failure(op, answer.failure(), policy);
  } else if (const auto* read = std::get_if<client::GetResult>(&*answer)) {
    op.values = read->values;
    for (const client::Dot& dot : read->dots) op.dots.push_back(from_client(dot));
    op.replicas = read->replicas;
    op.agreed = read->agreed;
    op.fence = read->fence;
    seen_[{op.bucket, op.key}] = {read->token, op.dots};
  } else {
    const auto& write = std::get<client::WriteResult>(*answer);
    op.dot = from_client(write.dot);
    op.hlc = time_of(write.token, op, policy);
    op.acks = write.acks;
    op.fence = write.fence;
    op.sum = write.sum.value_or(0);
    op.coordinator = write.coordinator;
    Seen& seen = seen_[{op.bucket, op.key}];
    seen.token = write.token;
    seen.dots = op.seen;
    seen.dots.push_back(op.dot);
  }
  return record(std::move(op), policy);
}

Outcome Session::record(Operation op, const std::string& policy) {
  if (history::is_strict(policy) && op.outcome == Outcome::kOk) {
    Seen& seen = seen_[{op.bucket, op.key}];
    seen.value = op.values.empty() ? op.value : op.values.front();
    seen.fence = op.fence;
  }
  const Outcome outcome = op.outcome;
  recorder_.add(std::move(op));
  return outcome;
}

void Session::repeat_until(const std::function<bool()>& is_read) {
  if (!e2e::eventually(is_read, std::chrono::seconds(has_given_up_ ? 0 : 20))) has_given_up_ = true;
}

void Session::read_in_the_end(const std::string& node, const workload::Mix& mix,
                              const std::vector<std::string>& keys) {
  if (mix.by_redis) return read_by_redis_in_the_end(node, mix, keys);
  if (mix.policy == "set") return read_sets_in_the_end(node, mix, keys);
  std::vector<client::Operation> batch;
  batch.reserve(keys.size());
  for (const std::string& key : keys) batch.push_back({client::Operation::Kind::kGet, key, {}, {}});
  const client::BatchOptions options{.bucket = workload::bucket_of(mix),
                                     .level = to_client(final_level(mix)),
                                     .timeout = std::chrono::seconds(10)};
  std::int64_t start_us = 0;
  client::Result<std::vector<client::OperationResult>> answers = client::Failure{};
  repeat_until([&] {
    start_us = recorder_.now_us();
    answers = clients_.at(node)->batch(batch, options);
    return answers.ok() && std::all_of(answers->begin(), answers->end(),
                                       [](const auto& answer) { return answer.ok(); });
  });
  const std::int64_t end_us = recorder_.now_us();
  for (std::size_t i = 0; i < keys.size(); ++i)
    finish({.client = number_,
            .node = node,
            .bucket = options.bucket,
            .key = keys[i],
            .level = final_level(mix),
            .start_us = start_us,
            .end_us = end_us,
            .timeout_us = 0,
            .final = true},
           mix.policy, answers.ok() ? answers->at(i) : client::OperationResult(answers.failure()));
}

void Session::read_by_redis_in_the_end(const std::string& node, const workload::Mix& mix,
                                       const std::vector<std::string>& keys) {
  const auto read = [&](history::Kind kind, const std::string& key, const std::string& request) {
    Operation op;
    repeat_until([&] {
      op = {.kind = kind,
            .client = number_,
            .node = node,
            .bucket = workload::bucket_of(mix),
            .key = key,
            .value = request,
            .level = history::Level::kOne,
            .timeout_us = 0,
            .final = true};
      redis_.send({&op, 1}, recorder_);
      return op.outcome == Outcome::kOk;
    });
    recorder_.add(std::move(op));
  };
  for (const std::string& key : keys) {
    if (mix.policy == "bank") {
      for (const auto request_for : kBankReads) read(history::Kind::kQuery, key, request_for(key));
    } else {
      read(mix.policy == "set" ? history::Kind::kElements : history::Kind::kGet, key, "");
    }
  }
}

void Session::read_sets_in_the_end(const std::string& node, const workload::Mix& mix,
                                   const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    Operation op{.kind = history::Kind::kElements,
                 .client = number_,
                 .node = node,
                 .bucket = workload::bucket_of(mix),
                 .key = key,
                 .level = history::Level::kOne,
                 .timeout_us = 0,
                 .final = true};
    client::Result<client::OperationAnswer> answer = client::Failure{};
    repeat_until([&] {
      op.start_us = recorder_.now_us();
      answer = read_elements(*clients_.at(node), op, std::chrono::seconds(10));
      return answer.ok();
    });
    op.end_us = recorder_.now_us();
    finish(std::move(op), mix.policy, answer);
  }
}

}  // namespace kv::jepsen

#include "node/core/testing/clients.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/coordinator/request_id.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::sim {

std::uint64_t Clients::write(std::size_t node, const Place& place, std::optional<std::string> value,
                             WriteOptions options) {
  const std::uint64_t id = next_request_++;
  ClientWrite write{{.key = place.key,
                     .value = std::move(value),
                     .token = std::move(options.token),
                     .condition = options.condition,
                     .ttl_ms = options.ttl_ms,
                     .expires_ms = options.expires_ms,
                     .after = options.after,
                     .level = options.level,
                     .durability = options.durability,
                     .adds = options.adds,
                     .session = std::move(options.session),
                     .renews = options.renews},
                    id,
                    place.partition,
                    after_ms(queue_.now(), options.timeout_ms)};
  if (options.sent_value.has_value()) std::swap(write.value, options.sent_value);
  write.request = checked_request_id(options.request_id, write).value();
  if (options.sent_value.has_value()) std::swap(write.value, options.sent_value);
  write.is_first_attempt = options.is_first_attempt;
  nodes_.deliver(node, place.partition, std::move(write));
  return id;
}

std::uint64_t Clients::read(std::size_t node, const Place& place, Level level,
                            std::int64_t timeout_ms, std::optional<Clock> session) {
  const std::uint64_t id = next_request_++;
  nodes_.deliver(node, place.partition,
                 ClientGet{id, place.partition, place.key, level,
                           after_ms(queue_.now(), timeout_ms), std::move(session)});
  return id;
}

std::uint64_t Clients::scan(std::size_t node, Partition partition, Level level,
                            std::uint32_t max_items, std::int64_t timeout_ms) {
  return scan(
      node, {0, partition, "", "", max_items, 1 << 20, level, after_ms(queue_.now(), timeout_ms)});
}

std::uint64_t Clients::scan(std::size_t node, ClientScan scan) {
  const std::uint64_t id = scan.id = next_request_++;
  const Partition partition = scan.partition;
  nodes_.deliver(node, partition, std::move(scan));
  return id;
}

std::uint64_t Clients::command(std::size_t node, std::vector<std::string> args,
                               std::int64_t timeout_ms, Level level, Clock after,
                               const CommandOptions& options) {
  const std::uint64_t id = next_request_++;
  if (!nodes_.is_up(node)) return id;
  const Partition partition = keys_.partition_of_redis(redis::routing_key(args));
  ClientCommand command{id,
                        partition,
                        "redis0",
                        std::move(args),
                        after_ms(queue_.now(), timeout_ms),
                        level,
                        std::move(after),
                        options_.redis_layout};
  command.connection = options.connection;
  command.may_be_stale = options.may_be_stale;
  command.durability = options.durability;
  command.is_patient = options.is_patient;
  nodes_.deliver(node, partition, std::move(command));
  return id;
}

std::uint64_t Clients::control(std::size_t node, const std::string& key, ClientControl::What what,
                               std::int64_t timeout_ms) {
  const std::uint64_t id = next_request_++;
  const Partition partition = keys_.partition_of_redis(key);
  nodes_.deliver(node, partition,
                 ClientControl{id, partition, after_ms(queue_.now(), timeout_ms), std::move(what)});
  return id;
}

std::uint64_t Clients::strict_command(std::size_t node, std::vector<std::string> args,
                                      std::int64_t timeout_ms) {
  const std::uint64_t id = next_request_++;
  const Partition partition = keys_.partition_of(args.at(1));
  ClientCommand command{id, partition, "strict", std::move(args),
                        after_ms(queue_.now(), timeout_ms)};
  command.is_strict = true;
  nodes_.deliver(node, partition, std::move(command));
  return id;
}

RedisReply Clients::strict_command_now(std::size_t node, std::vector<std::string> args) {
  const std::uint64_t id = strict_command(node, std::move(args));
  const bool answered = queue_.run_until([&] { return replies_.contains(id); }, 1100);
  KV_CHECK(answered, "a request is answered by its deadline");
  return std::get<ClientCommandReply>(replies_.at(id)).reply;
}

RedisReply Clients::command_now(std::size_t node, std::vector<std::string> args, Level level) {
  return answer_now(node, std::move(args), level, {}).reply;
}

ClientCommandReply Clients::answer_now(std::size_t node, std::vector<std::string> args, Level level,
                                       Clock after) {
  return answer_now(command(node, std::move(args), 1000, level, std::move(after)));
}

ClientCommandReply Clients::answer_now(std::uint64_t id) {
  // A command about a large key may take longer than its deadline says.
  const bool answered = queue_.run_until([&] { return replies_.contains(id); }, 16'100);
  KV_CHECK(answered, "a request is answered");
  return std::get<ClientCommandReply>(replies_.at(id));
}

void Clients::answer(ClientReply reply) {
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  queue_.note(absl::StrCat("reply ", id));
  answered_.resize(std::max<std::size_t>(answered_.size(), id + 1));
  KV_CHECK(!answered_[id], "a request is answered once");
  answered_[id] = true;
  if (observer_ == nullptr || !observer_->on_reply(reply)) replies_.emplace(id, std::move(reply));
}

std::uint64_t Clients::change(std::size_t node, ClientChange change) {
  change.id = next_request_++;
  const std::uint64_t id = change.id;
  nodes_.deliver(node, 0, std::move(change));
  return id;
}

const ClientChangeReply* Clients::change_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientChangeReply>(it->second);
}

const WriteResult* Clients::write_result(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientWriteReply>(it->second).result;
}

const ClientCommandReply* Clients::command_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : std::get_if<ClientCommandReply>(&it->second);
}

const ClientReadReply* Clients::read_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientReadReply>(it->second);
}

WriteResult Clients::write_now(std::size_t node, const std::string& key,
                               std::optional<std::string> value, WriteOptions options) {
  const std::int64_t patience_ms = options.timeout_ms + 100;
  const std::uint64_t id = write(node, key, std::move(value), std::move(options));
  const bool answered = queue_.run_until([&] { return write_result(id) != nullptr; }, patience_ms);
  KV_CHECK(answered, "a request is answered by its deadline");
  return *write_result(id);
}

ClientReadReply Clients::read_now(std::size_t node, const std::string& key, Level level,
                                  std::optional<Clock> session) {
  const std::uint64_t id = read(node, key, level, 1000, std::move(session));
  const bool answered = queue_.run_until([&] { return read_reply(id) != nullptr; }, 1100);
  KV_CHECK(answered, "a request is answered by its deadline");
  return *read_reply(id);
}

}  // namespace kv::sim

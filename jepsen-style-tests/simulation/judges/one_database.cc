#include "jepsen-style-tests/simulation/judges/one_database.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "jepsen-style-tests/workloads/commands.h"
#include "node/coordinator/commands.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"

namespace kv::sim {
namespace {

using check::Asked;

constexpr std::size_t kCommands = 40;  // of a stretch, then it ends
constexpr std::int64_t kTimeoutMs = 2000;
// As far as clocks are apart, and what a command may take.
constexpr std::int64_t kClockMs = 2 * kCalmClockMs + 100;

std::string as_one_server(const RedisReply& reply) {
  if (reply.is_null()) return "nil";
  if (reply.is_error()) return "error";
  if (reply.kind == RedisReply::Kind::kNumber) return absl::StrCat(reply.number);
  if (reply.kind < RedisReply::Kind::kArray) return reply.text;
  std::vector<std::string> items;
  for (const RedisReply& item : reply.items) items.push_back(as_one_server(item));
  return absl::StrCat("[", absl::StrJoin(items, " "), "]");
}

}  // namespace

OneDatabase::Client& OneDatabase::connected(std::uint32_t number, std::size_t node) {
  Client& client = clients_[number];
  const std::size_t stretch = stretches_.size() - 1;
  if (client.incarnation == 0 || (!client.is_busy && client.stretch != stretch) ||
      client.node == leaving_ || !cluster_.is_up(client.node) ||
      client.incarnation != cluster_.incarnation(client.node)) {
    while (node == leaving_ || !cluster_.is_up(node)) node = (node + 1) % cluster_.size();
    client = {.node = node, .incarnation = cluster_.incarnation(node), .stretch = stretch};
  }
  return client;
}

std::string OneDatabase::start(const Action& action) {
  if (stretches_.back().size() == kCommands) stretches_.emplace_back();
  Client& client = connected(action.client, action.node);
  if (client.is_busy) return "nothing";
  const std::size_t stretch = stretches_.size() - 1;
  std::vector<Asked>& all = stretches_.back();
  const auto key = [&](std::uint64_t choice) {
    return absl::StrCat("k", stretch, "-", choice % 2);
  };
  Rng rng(action.value);
  Asked asked;
  const std::uint64_t parts = rng.below(6) == 0 ? 2 : 1;
  for (std::uint64_t i = 0; i < parts; ++i) {
    const std::uint64_t which = rng.below(2);
    asked.commands.push_back(workload::make_command(rng.below(1U << 20), key(which), key(which + 1),
                                                    absl::StrCat("v", action.value)));
  }
  asked.is_known = false;
  asked.start_us = cluster_.now().us;
  asked.end_us = asked.start_us;
  asked.may_be_old = parts == 1 && check::OneServer::is_read(asked.commands[0]);
  if (asked.may_be_old) asked.after = client.last;
  const std::uint64_t id = cluster_.command(
      client.node, parts == 1 ? asked.commands[0] : redis::encode({{}, asked.commands}), kTimeoutMs,
      Level::kOne, client.seen);
  client.is_busy = true;
  under_way_.emplace(id, Place{stretch, all.size(), action.client});
  all.push_back(std::move(asked));
  return absl::StrCat("client ", action.client, " at n", client.node + 1, ": ",
                      check::in_words(all.back()));
}

std::string OneDatabase::answered(const ClientCommandReply& reply) {
  const auto found = under_way_.extract(reply.id);
  if (found.empty()) return "";
  const Place& place = found.mapped();
  Asked& asked = stretches_[place.stretch][place.number];
  Client& client = clients_[place.client];
  client.is_busy = false;
  asked.end_us = cluster_.now().us;
  if (reply.is_elsewhere && reply.wrote.counter > 0)
    client.seen.add_run({reply.wrote.actor, 1, reply.wrote.counter});
  const RedisFailure failure =
      reply.reply.is_error() ? failure_of(reply.reply) : RedisFailure::kAnswer;
  asked.is_known = failure == RedisFailure::kAnswer || failure == RedisFailure::kWrongType;
  if (!asked.is_known && failure != RedisFailure::kUnknown)
    asked.commands.clear();  // nothing was changed
  if (asked.is_known && reply.wrote.counter > 0 && client.stretch == place.stretch)
    client.last = place.number;
  asked.answer = asked.is_known ? as_one_server(reply.reply) : reply.reply.text;
  return absl::StrCat("answer to ", check::in_words(asked));
}

void OneDatabase::check_at_end() {
  std::size_t judged = 0;
  for (const std::vector<Asked>& all : stretches_) {
    const check::Order order = check::look_for_order(all, kClockMs);
    judged += order == check::Order::kNotKnown ? 0 : 1;
    if (order != check::Order::kNone) continue;
    violate_(Check::kOneOrder, check::why_no_order(all, kClockMs));
  }
  if (judged * 2 < stretches_.size())
    violate_(Check::kOneOrder, absl::StrCat("of ", stretches_.size(), " stretches only ", judged,
                                            " could be judged"));
}

}  // namespace kv::sim

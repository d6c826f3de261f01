#include "node/core/held_writes.h"

#include <algorithm>
#include <variant>

namespace kv {
namespace {

constexpr std::int64_t kWaitMs = 50;

}  // namespace

bool HeldWrites::hold(NodeIndex from, Message& message, Instant now) {
  const auto* delta = std::get_if<Delta>(&message.body);
  const auto* writes = std::get_if<Group>(&message.body);
  if (!(delta != nullptr && delta->has_next) && !(writes != nullptr && writes->has_next))
    return false;
  const auto command = held_.try_emplace(from, Command{after_ms(now, kWaitMs)}).first;
  command->second.messages.push_back(std::move(message));
  return true;
}

// The group of another partition may come between two of one command.
std::vector<Message> HeldWrites::take(NodeIndex from, std::optional<Partition> partition) {
  const auto found = held_.find(from);
  if (found == held_.end()) return {};
  std::vector<Message> taken;
  for (Message& message : std::exchange(found->second.messages, {}))
    (partition.value_or(message.partition) == message.partition ? taken : found->second.messages)
        .push_back(std::move(message));
  if (found->second.messages.empty()) held_.erase(found);
  return taken;
}

std::vector<NodeIndex> HeldWrites::late(Instant now) const {
  std::vector<NodeIndex> nodes;
  for (const auto& [from, command] : held_)
    if (command.until <= now) nodes.push_back(from);
  return nodes;
}

Instant HeldWrites::next_deadline() const {
  Instant next = kNever;
  for (const auto& [from, command] : held_) next = std::min(next, command.until);
  return next;
}

}  // namespace kv

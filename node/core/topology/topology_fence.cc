#include "node/core/topology/topology_fence.h"

#include <variant>

#include "node/base/simulation.h"

namespace kv {
namespace {

constexpr std::size_t kMaxHeldMessages = 1000;
constexpr std::int64_t kTellAgainMs = 100;

}  // namespace

// TopologyNews without a document serves as both the request and the hint. One node of each region is
// asked, because a node that has voted to give up a region accepts nothing from there.
void TopologyFence::exchange_versions(Step& step, const FromPeer& event) {
  const bool is_ahead = event.message.version < ring_.version();
  const auto* news = std::get_if<TopologyNews>(&event.message.body);
  if (is_ahead && news != nullptr && news->document.empty()) return;  // Membership answers it.
  const auto send_if_due = [&](auto& times, const auto& whom) {
    const auto [last, is_first] = times.try_emplace(whom, step.now.mono);
    if (!is_first && elapsed_us(last->second, step.now.mono) < kTellAgainMs * 1000) return;
    last->second = step.now.mono;
    step.effects.send(event.from, Partition{0}, TopologyNews{""});
  };
  if (is_ahead) return send_if_due(told_at_, event.from);
  send_if_due(asked_at_, ring_.region_of(event.from));
}

bool TopologyFence::is_safe_read(const Message& message) const {
  if (message.partition.value >= ring_.all_partitions()) return false;
  // The next version reads from this replica, and every acknowledged write is on enough of the
  // replicas that it reads from.
  if (std::holds_alternative<ReadRequest>(message.body)) {
    const auto here = replicas_.find(message.partition);
    return here != replicas_.end() && here->second.is_in_sync();
  }
  // Enough of the replicas that were asked take every write until they hear of a version beyond the
  // next. The exception is the joining phase: two versions later, writes may do without them.
  if (!std::holds_alternative<ReadReply>(message.body)) return false;
  if (KV_PLANTED(kReadWhileJoining)) return true;
  const Move* const move = ring_.move_of(message.partition);
  return move == nullptr || move->phase != Phase::kJoining;
}

bool TopologyFence::hold_message(FromPeer& event) {
  if (event.message.version <= ring_.version()) return false;
  if (event.message.version == ring_.version() + 1 && is_safe_read(event.message)) return false;
  if (KV_PLANTED(kFenceIgnored)) return false;
  KV_MARK(kMessageEarly);
  if (messages_.size() < kMaxHeldMessages) messages_.push_back(std::move(event));
  return true;
}

bool TopologyFence::hold_request(Event& event) {
  const bool is_known = std::visit(
      [&](const auto& it) {
        if constexpr (requires { it.partition; })
          return it.partition.value < ring_.all_partitions();
        else
          return true;
      },
      event);
  if (!is_known) requests_.push_back(std::move(event));
  return !is_known;
}

void TopologyFence::on_peer_down(NodeIndex peer) {
  std::erase_if(messages_, [&](const FromPeer& held) { return held.from == peer; });
}

}  // namespace kv

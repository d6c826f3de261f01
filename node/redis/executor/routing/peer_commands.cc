#include "node/redis/executor/routing/peer_commands.h"

namespace kv {
namespace {

constexpr std::size_t kExecutedKept = 2048;
constexpr std::size_t kMostBytesInRow = 1 << 20;

}  // namespace

// Each node numbers its requests one after another.
std::size_t PeerCommands::place_of(const Id& id) {
  return (id.second + std::uint64_t{677} * id.first.value) % kExecutedKept;
}

const PeerCommands::Executed* PeerCommands::find(const Id& id) const {
  if (executed_.empty() || id.second == 0) return nullptr;
  const Executed& there = executed_[place_of(id)];
  return there.id == id ? &there : nullptr;
}

PeerCommands::Turn PeerCommands::turn_after(NodeIndex from, std::uint64_t request) const {
  if (request == 0) return Turn::kNow;
  if (const Executed* before = find({from, request}); before != nullptr)
    return before->bytes <= kMostBytesInRow ? Turn::kNow : Turn::kMissed;
  const auto it = open_.find({from, request});
  return it != open_.end() && !it->second ? Turn::kLater : Turn::kMissed;
}

void PeerCommands::executed(NodeIndex from, std::uint64_t request, std::uint64_t follows,
                            std::size_t answer_bytes) {
  const Id id{from, request};
  if (const auto it = open_.find(id); it != open_.end()) it->second = true;
  if (const Executed* before = find({from, follows}); before != nullptr)
    answer_bytes += before->bytes;
  executed_.resize(kExecutedKept);
  executed_[place_of(id)] = {id, answer_bytes};
}

}  // namespace kv

// An operation on a strict key, on its way through one node. Plain data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/messages/effects.h"

namespace kv::strict {

struct Task {
  enum class Asker : std::uint8_t { kClient, kPeer, kUpkeep };
  Asker asker = Asker::kClient;
  std::uint64_t id = 0;  // as the asker knows it
  NodeIndex peer{};

  Partition partition{};
  StrictOperation operation{};
  Instant deadline{};
  std::size_t expiring_bytes = 0;  // of upkeep: the size of the value

  // It is at a replica that does not coordinate the key, and goes to that one unless a look answers it.
  bool only_looks = false;
  std::vector<NodeIndex> tried{};  // replicas that could not coordinate it
  std::uint64_t tried_at = 0;      // version of the topology
  std::string refusal{};           // of the last of them
};

using Publications = std::vector<Effects::Publication>;

bool only_reads(const StrictOperation& operation);

StrictResult carried_out();
StrictResult refused(absl::StatusCode code, std::string why);  // nothing was changed
StrictResult unknown(std::string why);

}  // namespace kv::strict

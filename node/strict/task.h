// An operation on a strict key, on its way through one node. Plain data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/coordinator/router.h"

namespace kv::strict {

struct Task {
  std::uint64_t id = 0;  // as its client knows it, or the node that forwarded it
  Partition partition{};
  StrictOperation operation{};
  Instant deadline{};
  Route route{};
  // Of a read that deletes an expired key, which nobody waits for: the size of the value.
  std::optional<std::size_t> expiring_bytes{};

  // It is at a replica that does not coordinate the key, and goes to that one unless a look answers
  // it.
  bool only_looks = false;
};

using Publications = std::vector<Publication>;

StrictResult applied();
StrictResult refused(absl::StatusCode code, std::string why);  // nothing was changed
StrictResult unknown(std::string why);

}  // namespace kv::strict

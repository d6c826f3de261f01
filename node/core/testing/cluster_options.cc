#include "node/core/testing/cluster_options.h"

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"

namespace kv::sim {

Rng stream(std::uint64_t seed, std::string_view name) {
  return Rng(stable_hash(absl::StrCat(seed, " ", std::string(name))));
}

}  // namespace kv::sim

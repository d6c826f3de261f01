#include "node/keyspace/layout/leaf_name.h"

#include <cstddef>
#include <utility>

namespace kv::layout {

std::optional<std::string> element_of(std::string_view leaf) {
  // Most names consist of the kind, a separator, an element without escapes, the end of the path and
  // the policy. Those need no parsing.
  constexpr std::size_t kBefore = 3;
  constexpr std::size_t kAfter = 3;
  if (leaf.size() > kBefore + kAfter && leaf[1] == '\0' && leaf[2] == '\1' &&
      leaf.find('\0', kBefore) == leaf.size() - kAfter)
    return std::string(leaf.substr(kBefore, leaf.size() - kBefore - kAfter));
  auto named = storage::leaf_named(leaf);
  if (!named.has_value() || named->path.size() != 2) return std::nullopt;
  return std::move(named->path[1]);
}

}  // namespace kv::layout

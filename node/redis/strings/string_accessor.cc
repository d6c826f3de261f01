#include "node/redis/strings/string_accessor.h"

#include <string_view>
#include <vector>

#include "node/redis/strings/segmented_string.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {

std::optional<std::string> StringAccessor::get() {
  if (view_.is_expired()) return std::nullopt;
  std::optional<std::string> value = assigned();
  return with_increments(std::move(value), view_.value(layout::kIncrementLeaf));
}

std::optional<std::string> StringAccessor::assigned() {
  const std::string_view stored = view_.record(layout::kStringLeaf);
  if (const auto plain = view_.plain_in(stored); plain.has_value() && plain->value.has_value())
    return with_segments(view_, plain->dot, std::string(*plain->value));
  const std::vector<Version> all = view_.decode(layout::kStringLeaf.policy, stored).versions;
  const Version* set = latest_of(all);
  if (set == nullptr || !set->value.has_value()) return std::nullopt;
  std::string latest = with_segments(view_, set->dot, *set->value);
  if (all.size() < 2) return latest;
  return merged_string(std::move(latest), all);
}

}  // namespace kv::redis

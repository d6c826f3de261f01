#include "client/src/connected/places.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

// Who builds the client without it can reach every key all the same, by way of any node.
#if __has_include(<xxhash.h>)
#define XXH_INLINE_ALL
#include <xxhash.h>
#endif

namespace kv::client {

Places::Places(const v1::LayoutResponse& layout, const std::vector<std::size_t>& names)
    : partitions_(layout.partitions()) {
  for (const auto& space : layout.spaces()) {
    std::vector<std::size_t>& replicas = replicas_[space.n()];
    for (const std::uint32_t member : space.replicas())
      if (member < names.size()) replicas.push_back(names[member]);
    if (replicas.size() != partitions_ * space.n()) replicas_.erase(space.n());
  }
  for (const auto* list : {&layout.buckets(), &layout.grouped_buckets()})
    for (const auto& bucket : *list)
      if (replicas_.contains(bucket.n()))
        buckets_[bucket.name()] = {bucket.prefix(), bucket.suffix(), bucket.n(),
                                   bucket.separator()};
}

absl::Span<const std::size_t> Places::of_prefix(absl::string_view bucket,
                                                absl::string_view prefix) const {
  const auto found = buckets_.find(std::string_view(bucket.data(), bucket.size()));
  if (found == buckets_.end()) return {};
  const std::string& separator = found->second.separator;
  if (separator.empty() || !absl::StrContains(prefix, separator)) return {};
  return of(bucket, prefix);
}

#ifdef XXH_INLINE_ALL
absl::Span<const std::size_t> Places::of(absl::string_view bucket, absl::string_view key) const {
  const auto found = buckets_.find(std::string_view(bucket.data(), bucket.size()));
  if (found == buckets_.end() || key.empty()) return {};
  const auto& [prefix, suffix, n, separator] = found->second;
  if (!separator.empty()) key = key.substr(0, key.find(separator));
  if (!suffix.empty() && key.find('\0') != absl::string_view::npos) return {};
  const std::string placed = absl::StrCat(prefix, key, suffix);
  const std::uint64_t place = XXH3_64bits(placed.data(), placed.size()) & (partitions_ - 1);
  return absl::MakeConstSpan(replicas_.at(n)).subspan(place * n, n);
}
#else
absl::Span<const std::size_t> Places::of(absl::string_view, absl::string_view) const { return {}; }
#endif

}  // namespace kv::client

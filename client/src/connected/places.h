// Which nodes hold a key, as a node has told (LayoutResponse in proto/kv/v1/admin.proto). Immutable once made.
#pragma once

#include <absl/strings/string_view.h>
#include <absl/types/span.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kv/v1/admin.pb.h"

namespace kv::client {

class Places {
 public:
  Places() = default;  // nothing is known
  // `names`: what the caller calls each of the members.
  Places(const v1::LayoutResponse& layout, const std::vector<std::size_t>& names);

  // By their names, the preferred first. Empty: not known.
  absl::Span<const std::size_t> of(absl::string_view bucket, absl::string_view key) const;
  // The same for all keys with that prefix. Empty unless they are in one key group.
  absl::Span<const std::size_t> of_prefix(absl::string_view bucket, absl::string_view prefix) const;

 private:
  struct Bucket {
    std::string prefix{};  // of what is hashed, before the key
    std::string suffix{};
    std::uint32_t n = 0;
    std::string separator{};
  };

  std::uint64_t partitions_ = 0;
  std::map<std::string, Bucket, std::less<>> buckets_;
  std::map<std::uint32_t, std::vector<std::size_t>> replicas_;  // by n: as many for each partition
};

}  // namespace kv::client

#include "node/core/testing/key_places.h"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "node/storage/collections.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

constexpr std::string_view kCatalog = "catalog";
constexpr std::string_view kFew = "few";
constexpr std::string_view kMany = "many";

}  // namespace

std::string stored(const std::string& name) {
  const std::size_t colon = name.find(':');
  const std::string policy = colon == std::string::npos ? "" : name.substr(0, colon);
  const auto kind = policy.empty() ? std::nullopt : find_policy(policy);
  if (policy == kFew || policy == kMany)
    return storage::storage_key({PolicyKind::kLww, policy}, name);
  if (!kind.has_value() && policy != kCatalog)
    return storage::storage_key(storage::default_bucket(), name);
  const storage::Bucket bucket{kind.value_or(PolicyKind::kSiblings), policy};
  if (bucket.policy == PolicyKind::kSet)
    return storage::leaf_key(bucket, "all", {{}, PolicyKind::kSet, name});
  if (bucket.policy == PolicyKind::kMap)
    return storage::leaf_key(bucket, "all", {{"field", name}, PolicyKind::kRegister, ""});
  return storage::storage_key(bucket, name);
}

Place KeyPlaces::place(const std::string& key) const {
  std::string storage_key = stored(key);
  const Partition partition = home_of(storage_key);
  return {std::move(storage_key), partition};
}

Partition KeyPlaces::home_of(const std::string& storage_key) const {
  const std::string_view bucket = storage::bucket_of(storage_key);
  if (bucket == kCatalog) return ring_.catalog();
  const std::uint32_t n = bucket == kFew    ? *ring_.offered().begin()
                          : bucket == kMany ? *ring_.offered().rbegin()
                                            : 0;
  return ring_.partition_of(storage::placement_of(storage_key), n);
}

Partition KeyPlaces::partition_of_redis(const std::string& key) const {
  return home_of(stored_by_redis(key));
}

std::string KeyPlaces::stored_by_redis(const std::string& key) const {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = options_.redis_layout;
  return storage::leaves_under(database, key, {}).from;
}

}  // namespace kv::sim

#include "node/keyspace/layout/key_layout.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/storage/record_codec.h"

namespace kv::layout {
namespace {

constexpr std::string_view kFlushes = "flushed databases";

// True if the leaf's path is this one field, and its policy is register.
bool is_register(std::string_view storage_key, char field) {
  const std::array<char, 4> leaf = {field, '\0', '\0', static_cast<char>(PolicyKind::kRegister)};
  const std::string_view end(leaf.data(), leaf.size());
  return is_redis(storage_key) && storage_key.ends_with(end) &&
         storage::collection_prefix(storage_key).size() + end.size() == storage_key.size();
}

}  // namespace

std::string ordered_prefix(std::string_view key, char kind) {
  std::string prefix(key);
  const bool is_part = kind == kStreamEntries || kind == kStreamGroups;
  prefix.push_back(is_part ? kStreamField : kind);
  prefix.push_back('\0');
  return is_part ? prefix.append({'\1', kind}) : prefix;
}

bool is_ttl(std::string_view storage_key) { return is_register(storage_key, kTtlField); }
bool is_expiry(std::string_view storage_key) { return is_register(storage_key, kExpiryField); }
bool is_expiry_binding(std::string_view storage_key) {
  return is_register(storage_key, kExpiryBindingField);
}
bool is_string(std::string_view storage_key) { return is_register(storage_key, kStringField); }
bool is_lazy_delete(std::string_view storage_key) {
  return is_register(storage_key, kLazyDeleteField);
}

bool is_in_sharded_database(std::string_view storage_key) {
  return is_redis(storage_key) && !storage::user_key_of(storage_key).starts_with(storage::kWhole);
}

std::string lazy_delete_key(const storage::Bucket& database, std::string_view user_key) {
  return storage::leaf_key(database, user_key,
                           {{std::string(1, kLazyDeleteField)}, PolicyKind::kRegister, ""});
}

std::string flush_key(const storage::Bucket& database, std::uint32_t number) {
  return lazy_delete_key({PolicyKind::kRedis, std::string(kFlushes)},
                         database.name + " " + std::to_string(number));
}

bool is_flush(std::string_view storage_key) {
  return is_lazy_delete(storage_key) && storage::bucket_of(storage_key) == kFlushes;
}

std::string flushed_prefix(std::string_view flush_key) {
  const std::string name = storage::collection_of(flush_key);
  return storage::keys_with_prefix({PolicyKind::kRedis, name.substr(0, name.rfind(' '))}, "").from;
}

std::int64_t expiry_ms(std::string_view value) {
  std::int64_t ms = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), ms);
  const bool is_number = error == std::errc() && end == value.data() + value.size();
  return is_number && ms > 0 && ms <= kMaxExpiresMs ? ms : 0;
}

std::int64_t due_ms(std::string_view value) {
  return expiry_ms(value.substr(value.starts_with('-') ? 1 : 0));
}

WallMs due_time(std::string_view storage_key, std::string_view value, WallMs until) {
  if (is_field_expiry(storage_key)) return WallMs{field_expiry_ms(value)};
  return until.ms == 0 && is_expiry(storage_key) ? WallMs{due_ms(value)} : until;
}

std::string beside(std::string_view storage_key, char field) {
  return std::string(storage::collection_prefix(storage_key)) +
         std::string{field, '\0', '\0', static_cast<char>(PolicyKind::kRegister)};
}

std::uint64_t digest_of_version(Dot dot) { return stable_hash(to_string(dot)); }

std::uint64_t digest_of_leaf(std::string_view name, std::string_view record) {
  const auto has_it = [&](const auto& range) {
    return name >= range.first && (range.second.empty() || name < range.second);
  };
  if (record.empty() || std::none_of(kWatchedLeaves.begin(), kWatchedLeaves.end(), has_it))
    return 0;
  const Object object = storage::decode_object(record).value_or(Object{});
  std::uint64_t digest = 0;
  for (const Version& version : object.versions)
    if (is_value(version)) digest += digest_of_version(version.dot);
  return digest;
}

storage::KeyRange siblings_of(std::string_view storage_key) {
  const std::string_view place = storage::collection_prefix(storage_key);
  return {std::string(place), storage::prefix_end(place)};
}

}  // namespace kv::layout

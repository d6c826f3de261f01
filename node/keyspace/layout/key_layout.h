// How a Redis key is stored. A *database* is a bucket of policy redis. Each of its keys consists of
// *leaves*, as a map does (node/storage/collections.h). A leaf's storage key is the key's *prefix*
// followed by the leaf's *name*. The first field of the leaf's path says what it holds:
//
//   D              register           the key's lazy deletes (lazy_delete.h)
//   E              register           before format 3, the dot of the string that leaf `e` is for
//   N, name        register           the full name of a field or member that is stored abbreviated
//   T              register           the key's TTL records (ttl_record.h)
//   e              register           before format 3, and in scans: the key's expiry (stored_expiry.h)
//   h, field       register, counter  a hash field: the value that was set, and its increments
//   h, field, t    register           the expiry of that field (field_layout.h)
//   l, position    register           an element of a list
//   s              set                the members of a set
//   v              register, counter  a string: the value that was set, and its increments
//   w, dot, index  register           a segment of a large string (segment_layout.h)
//   x, name        register           a part of a stream, such as an entry or a consumer group
//   z, member      register, counter  the score of a member of a sorted set, and its increments
//
// So concurrent writes merge as they do in a map. If they leave a key with leaves of several types, a
// string wins, and otherwise the type whose letter comes first.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/storage/collections.h"

namespace kv::layout {

// The first fields of the paths above. The capitals sort before all leaves that determine a type.
constexpr char kLazyDeleteField = 'D';
constexpr char kExpiryBindingField = 'E';
constexpr char kTtlField = 'T';
constexpr char kExpiryField = 'e';
constexpr char kStringField = 'v';
constexpr char kSegmentField = 'w';
constexpr char kHashField = 'h';
constexpr char kListField = 'l';
constexpr char kSetField = 's';
constexpr char kStreamField = 'x';
constexpr char kSortedField = 'z';
constexpr char kNameField = 'N';

// True if the leaves with this first field hold a key's data, rather than its TTL or lazy deletes.
constexpr bool holds_contents(char field) { return field == kNameField || field > kExpiryField; }

// The name of a stream's first part, and the first letters of the names of its entries and groups.
constexpr char kStreamSummary[] = "#";
constexpr char kStreamEntries = 'i';
constexpr char kStreamGroups = 'g';
// The kinds of leaves for which a key can have an index (key_indexes.h).
constexpr std::array<char, 6> kOrdered = {kHashField,   kListField,     kSetField,
                                          kSortedField, kStreamEntries, kStreamGroups};
// Returns the common prefix of the leaves of one such kind. `key` is the key's prefix.
std::string ordered_prefix(std::string_view key, char kind);

// True if the storage key belongs to a Redis database.
inline bool is_redis(std::string_view storage_key) {
  return PolicyKind{storage_key.front()} == PolicyKind::kRedis;
}
// True if the storage key is that of the register `T`, `e`, `E` or `v`, respectively.
bool is_ttl(std::string_view storage_key);
bool is_expiry(std::string_view storage_key);
bool is_expiry_binding(std::string_view storage_key);
bool is_string(std::string_view storage_key);

// True if the storage key belongs to a database whose keys are spread over all partitions.
bool is_in_sharded_database(std::string_view storage_key);

// The internal buckets through which nodes share Lua scripts and SCAN cursors. They are caches, not
// databases: any replica takes their writes, and those belong to no order of commands.
constexpr char kScriptsBucket[] = "scripts of Redis clients";
constexpr char kCursorsBucket[] = "cursors of Redis clients";  // It stores nothing.
inline bool is_shared_cache(std::string_view bucket) {
  return bucket == kScriptsBucket || bucket == kCursorsBucket;
}

// Parses a value of leaf `e`. Returns milliseconds since 1970, or 0 if it is cancelled or
// malformed.
std::int64_t expiry_ms(std::string_view value);
// Like expiry_ms(), but also returns the time of a cancelled expiry.
std::int64_t due_ms(std::string_view value);
// Returns when garbage collection must check a version of any leaf for expiry, or 0 if never.
// `value` and `until` are the version's.
WallMs due_time(std::string_view storage_key, std::string_view value, WallMs until);

// True if the storage key is that of a leaf `D`. This includes flushes.
bool is_lazy_delete(std::string_view storage_key);
// Returns the storage key of a key's leaf `D`.
std::string lazy_delete_key(const storage::Bucket& database, std::string_view user_key);

// Returns the storage key of a database's flush (flushes.h): the leaf `D` of a key in a bucket that
// no client can name. The caller picks a `number` that hashes it to the right partition.
std::string flush_key(const storage::Bucket& database, std::uint32_t number);
bool is_flush(std::string_view storage_key);
// Returns the common prefix of the storage keys that a flush hides. Precondition: is_flush().
std::string flushed_prefix(std::string_view flush_key);

// Returns the storage key of the register `field` in the key that `storage_key` belongs to.
std::string beside(std::string_view storage_key, char field);

// The ranges [from, end) of leaf names that WATCH compares. They omit the entries of a stream,
// because each change of those also changes an earlier part.
constexpr std::array<std::pair<std::string_view, std::string_view>, 2> kWatchedLeaves = {
    {{"e", std::string_view("x\0\1i", 4)}, {"z", ""}}};
// Return what one version, and one encoded leaf, add to the digest that WATCH compares.
std::uint64_t digest_of_version(Dot dot);
std::uint64_t digest_of_leaf(std::string_view name, std::string_view record);

// Returns the storage keys of all leaves of the Redis key or map that `storage_key` belongs to.
storage::KeyRange siblings_of(std::string_view storage_key);

}  // namespace kv::layout

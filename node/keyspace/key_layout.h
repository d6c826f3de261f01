// Storage keys of a database, which Redis clients use: a bucket of policy redis. Each of its keys has a type and perhaps a time
// at which it expires, and is made of leaves like those of a map (collections.h). The first field of a leaf's path says what it is:
//
//   D           register            of a large key that was deleted as a whole: the writes that the delete had seen. They count no more,
//                                   and are deleted one by one meanwhile. Likewise of a key that was written after it had expired
//                                   (node/replica/ended.h)
//   e           register            when the key expires, in milliseconds since 1970: a time (below)
//   E           register            the string that the time is for, by the dot of its leaf v (to_string)
//   v           register, counter   a string: what was set, and what was added to it
//   w, dot, index register          a part of a large string that was changed in place (segments.h). It says nothing of the type
//   h, field    register, counter   a field of a hash, likewise
//   h, field, t register            when that field expires (field_times.h)
//   l, position register            an element of a list (node/redis/key/position.h)
//   s           set                 the members of a set
//   x, name     register            a part of a stream: an entry, a group ... (node/redis/streams/stream.h)
//   z, member   register, counter   the score of a member of a sorted set, like a string
//   N, name     register            the whole of a field or member that is stored by a shorter name (node/redis/key/names.h)
//
// So concurrent writes merge as they do in a map. If a partition has left a key with leaves of several types, it is a string if it has a
// value, else of the type whose letter is the first.
//
// A time belongs to the string that its writer gave it to, and not to another that was set without knowledge of it. From format 2 on,
// SET k v EX 10 stores it in the version of v (Version::until). A time in leaf e overrides that. Which string it is for, the dot before
// its own says, that is what the same command has written just before:
//
//   a version of v     that string: SET k v EX 10 in format 1
//   a version of E     the string that this names: EXPIRE k 10
//   neither            if the number begins with 0: a key without a string that was set, such as a hash, or a counter.
//                      Else it is for whatever there is: up to a3f1ca0 all times were
//
// A negative number in leaf e cancels the time in v: PERSIST k. It yields to a concurrent EXPIRE, as the delete of a time does.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/storage/collections.h"

namespace kv::storage {

// Before the others, as kNameField: they say nothing of the type.
constexpr char kEndField = 'D';
constexpr char kTimedField = 'E';
constexpr char kExpiryField = 'e';
constexpr char kStringField = 'v';
constexpr char kSegmentField = 'w';
constexpr char kHashField = 'h';
constexpr char kListField = 'l';
constexpr char kSetField = 's';
constexpr char kStreamField = 'x';
constexpr char kSortedField = 'z';
constexpr char kNameField = 'N';

// Leaves whose names are kept in memory together, in their order: of a collection, by its field; of a stream, its entries and what
// belongs to its groups. The names of these parts begin with the letter.
constexpr char kStreamSummary[] = "#";  // the name of another part, which comes first
constexpr char kStreamEntries = 'i';
constexpr char kStreamGroups = 'g';
constexpr std::array<char, 6> kOrdered = {kHashField,   kListField,     kSetField,
                                          kSortedField, kStreamEntries, kStreamGroups};
// What their storage keys begin with. `key`: what all leaves of the user key begin with.
std::string ordered_prefix(std::string_view key, char kind);

// Whether the storage key names the leaf that says when its key expires.
bool is_expiry(std::string_view storage_key);
// Or which string that is for.
bool is_timed(std::string_view storage_key);
// Or the string that was set.
bool is_string(std::string_view storage_key);

// Whether it is of a database that is spread over all partitions, as those are that released nodes serve, too.
bool is_of_spread(std::string_view storage_key);

// What the value of such a leaf says; 0: never, or nothing that can be read.
std::int64_t expiry_ms(std::string_view value);
// The same, but also of a time that is cancelled: when to look whether the leaf is still needed.
std::int64_t due_ms(std::string_view value);
// The same of a version of any leaf.
WallMs due_time(std::string_view storage_key, std::string_view value, WallMs until);

// Whether it names the leaf that says what a delete of the whole key had seen.
bool is_end(std::string_view storage_key);
std::string end_key(const Bucket& database, std::string_view user_key);

// The same for all keys that a database has in one partition: a *flush*. It is the leaf D of a key in
// a bucket that no client can name. `number`: any that puts it into that partition.
std::string flush_key(const Bucket& database, std::uint32_t number);
bool is_flush(std::string_view storage_key);
// What the storage keys that it hides begin with. Precondition: it is one.
std::string flushed_prefix(std::string_view flush_key);

// The register of this field beside another leaf of the same key.
std::string beside(std::string_view storage_key, char field);

// All times of a key: the versions of its leaf e, and one like them for each string that has a time
// itself, with that string's dot and `until`.
Object times_of(Object expiry, const Object& strings);

// The one of them that counts for what the key shows; or null. `timed`: reads the key's leaf E.
const Version* time_of(const Object& times, const Object& strings,
                       absl::FunctionRef<Object()> timed);

// The names [from, end) of the leaves that change whenever the key does (WATCH). Whatever changes the
// entries of a stream changes a part before them.
constexpr std::array<std::pair<std::string_view, std::string_view>, 2> kWatchedLeaves = {
    {{"e", std::string_view("x\0\1i", 4)}, {"z", ""}}};
// What a version adds to the digest of its key, and what a leaf with this record does.
std::uint64_t digest_of_version(Dot dot);
std::uint64_t digest_of_leaf(std::string_view name, std::string_view record);

// The storage keys of all leaves of the key that a leaf belongs to. Precondition: the leaf is one of a database or map.
KeyRange siblings_of(std::string_view storage_key);

}  // namespace kv::storage

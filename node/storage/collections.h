// Storage keys of what collections hold. A set or a map has no record of its own: each element of a set, and each leaf of a map,
// is stored under a key of its own, beside the others of its collection in one partition. Adding the hundred-thousandth element
// thus costs what the first did, and concurrent changes of different elements never meet.
//
//   set  policy 't', bucket, 0, user key, 0 1, element
//   map  policy 'm', bucket, 0, user key, 0 1, field, (0 1, field)..., 0 0, policy of the leaf, element (of a set leaf only)
//   tagged map  the same with policy 'd'. A marker before each user key tells the bucket's layout: kWhole, kSlotted or none
//
// In a user key or field followed by a separator a zero byte stands as 0 255, so that byte order is the order of user keys and
// paths, and everything below a path is one range.
// A leaf is named by its path and its policy: two clients that use one field for different things do not meet. A map exists as
// long as it has a leaf.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/placement.h"
#include "node/storage/keys.h"

namespace kv::storage {

using Path = std::vector<std::string>;  // of fields, the outermost first

// What one storage key of a collection names, apart from bucket and user key.
struct Leaf {
  Path path{};  // in a map: at least one field
  PolicyKind policy = PolicyKind::kSet;
  std::string element{};  // of a set, or of a set in a map
  bool operator==(const Leaf&) const = default;
};

bool is_collection(PolicyKind policy);  // whether its buckets hold collections

// True if the leaves of the policy's collections have paths, as in maps and tagged maps.
bool has_paths(PolicyKind policy);

// Whether a map may hold it as a leaf.
bool is_leaf_policy(PolicyKind policy);

// Preconditions: the bucket is of policy set and `leaf` has no path, or it is of policy map and the leaf's policy is one that maps
// hold.
std::string leaf_key(const Bucket& bucket, std::string_view user_key, const Leaf& leaf);

// What follows collection_prefix() in that.
void append_leaf(std::string& out, const Path& path, PolicyKind policy,
                 std::string_view element = {});

// What the storage keys of all that a collection holds begin with.
std::string prefix_of(const Bucket& bucket, std::string_view user_key);

// The storage keys [from, end) of all that a collection holds at or below a path; an empty path: of all of it.
struct KeyRange {
  std::string from;
  std::string end;
};
KeyRange leaves_under(const Bucket& bucket, std::string_view user_key, const Path& path);

// The leaf that a storage key names; none if it is not made as above, or a size is out of range.
std::optional<Leaf> leaf_of(std::string_view storage_key);

// Whether there is one, without copying.
bool is_leaf_key(std::string_view storage_key);

// The same by what follows collection_prefix(), of a map.
std::optional<Leaf> leaf_named(std::string_view name);

// The policy by which a map's leaf is resolved, or none: as leaf_of, without copying.
std::optional<PolicyKind> leaf_policy(std::string_view storage_key);

std::optional<PolicyKind> policy_of_name(
    std::string_view name);  // by what follows collection_prefix()

// The user key of the collection that a storage key belongs to. Precondition: leaf_of() finds a leaf.
std::string collection_of(std::string_view storage_key);

// Returns the key as its client names it, in a bucket of any policy.
std::string client_key_of(std::string_view storage_key);

// The storage keys of all user keys that begin with `prefix`, and of one: in any bucket.
KeyRange keys_with_prefix(const Bucket& bucket, std::string_view prefix);
KeyRange keys_of(const Bucket& bucket, std::string_view user_key);

// What the storage keys of all that a collection holds begin with; of another bucket's key, all of it.
std::string_view collection_prefix(std::string_view storage_key);

// Returns the layout of the bucket that a storage key was made for.
BucketLayout layout_of(std::string_view storage_key);

// Returns what determines the partition of a storage key, or of a collection's prefix. It is equal for
// all leaves of a collection, and for all tagged maps of a bucket with the same *hash tag*: the text in
// braces, as in {user:1}:name and {user:1}:visits.
KeyPlacement placement_of(std::string_view storage_key);
// The same for a user key. Only this one knows key groups, so requests to native buckets must use it.
KeyPlacement placement_of(const Bucket& bucket, std::string_view user_key);

// The hash tag that begins every key of a single-partition bucket, and no other key. So even nodes that
// do not know of such buckets place all their keys in one partition.
constexpr std::string_view kWhole("{\1}");
// Precedes every user key of a bucket with slots. No escaped user key begins with these bytes, so such
// a bucket takes any key.
constexpr std::string_view kSlotted("\0\2", 2);

// A user key cannot be empty, so this one stands for the empty name. It has the slot of the empty name.
constexpr std::string_view kEmptyUserKey("\0\1\0empty", 8);

}  // namespace kv::storage

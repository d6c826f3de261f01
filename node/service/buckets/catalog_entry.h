// What the catalog stores under a bucket's name (docs/design/buckets.md). Each sibling of that key is a
// v1::Bucket of one of these kinds:
//
//   a proposal or definition  has a policy
//   a change of the TTL       has `changed_ttl_ms`, and the bucket's id in `deletion`; the latest counts
//   a drop mark               has `dropped`
//   a deletion                is a drop mark with that id, the `deleted` bucket, and the `node` that was asked
//   a confirmation            has that id, and the `node` that no longer writes to the bucket
//
// Pure; thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/v1/admin.pb.h"
#include "node/messages/request.h"
#include "node/storage/keys.h"

namespace kv {

struct BucketDefinition {
  storage::Bucket bucket;
  bool proposed = false;  // not made yet, if ever
};

struct BucketDeletion {
  storage::Bucket bucket{};
  std::set<std::string> asked{};      // The nodes that clients have asked for it.
  std::set<std::string> confirmed{};  // The nodes that no longer write to the bucket.
};

class CatalogEntry {
 public:
  explicit CatalogEntry(const ReadItem& item);

  // Returns the bucket with its current TTL, unless there is none or it is being deleted.
  const std::optional<storage::Bucket>& bucket() const { return bucket_; }
  // Identifies that bucket among all that have had its name. It is the id of its deletion, and never 0.
  std::uint64_t id() const { return id_; }
  // Returns a definition or proposal that differs from `wanted`.
  std::optional<BucketDefinition> rival_of(const storage::Bucket& wanted) const;
  bool has_definition_or_proposal() const { return !definitions_.empty(); }
  bool has_drop_mark() const { return has_drop_mark_; }
  // By id. There are several only if the bucket was both created and deleted by concurrent calls.
  const std::map<std::uint64_t, BucketDeletion>& deletions() const { return deletions_; }
  const Clock& ttl_changes() const { return ttl_changes_; }

 private:
  std::vector<BucketDefinition> definitions_;
  std::optional<storage::Bucket> bucket_;
  std::uint64_t id_ = 0;
  bool has_drop_mark_ = false;
  std::map<std::uint64_t, BucketDeletion> deletions_;
  Clock ttl_changes_;
};

std::string encode_definition(const storage::Bucket& bucket, bool proposed);
std::string encode_ttl_change(std::uint64_t id, const storage::Bucket& changed);
std::string encode_drop_mark(const std::string& name);
std::string encode_deletion(std::uint64_t id, const storage::Bucket& bucket,
                            const std::string& node);
std::string encode_confirmation(std::uint64_t id, const std::string& node);

v1::Bucket to_proto(const storage::Bucket& bucket);
bool is_expiring_map(const v1::Bucket& bucket);
// True if Redis clients can select the bucket.
bool is_redis_database(const storage::Bucket& bucket);
absl::Status no_such_bucket(const std::string& name);

}  // namespace kv

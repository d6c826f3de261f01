#include "node/service/buckets/catalog_entry.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv {
namespace {

// As stored: kv.v1.Bucket.whole.
constexpr std::uint32_t kProposedSinglePartition = 1;
constexpr std::uint32_t kMadeSinglePartition = 2;
constexpr char kNoOther[] = "all keys in one partition";

// Older nodes overlook a policy that they do not know, and would make the name anew: as a Redis database whose numbers repeat. So a
// strict bucket is stored as what they leave alone: a proposal of policy lww with one of these as its merge function.
constexpr char kProposedStrict[] = "strict keys, proposed";
constexpr char kMadeStrict[] = "strict keys";

BucketLayout stored_layout(const v1::Bucket& bucket) {
  if (bucket.slots()) return BucketLayout::kSlots;
  return bucket.whole() != 0 ? BucketLayout::kSingle : BucketLayout::kHashed;
}

std::optional<BucketDefinition> decode_definition(const v1::Bucket& bucket) {
  const auto policy = find_policy(bucket.policy());
  if (!policy.has_value()) return std::nullopt;
  BucketDefinition found{{*policy, bucket.name(), static_cast<std::int64_t>(bucket.ttl_ms()),
                          bucket.merge(), bucket.n(), stored_layout(bucket)},
                         bucket.proposed()};
  found.bucket.rejects_counters = bucket.has_lasting_counters() && !bucket.lasting_counters();
  found.bucket.separator = bucket.separator();
  if (bucket.has_created_ttl_ms()) found.bucket.created_ttl_ms = bucket.created_ttl_ms();
  const bool is_strict = *policy == PolicyKind::kLww && !bucket.merge().empty();
  if (!found.bucket.is_single_partition() && !is_strict) return found;
  if (is_strict) found.bucket.policy = PolicyKind::kStrict;
  found.bucket.merge.clear();
  found.proposed =
      is_strict ? bucket.merge() != kMadeStrict : bucket.whole() == kProposedSinglePartition;
  return found;
}

}  // namespace

// The earliest definition counts, should disks that went back in time have brought several.
CatalogEntry::CatalogEntry(const ReadItem& item) {
  std::vector<Version> versions = item.versions;
  std::sort(versions.begin(), versions.end(), is_earlier);
  std::vector<std::uint64_t> ids;
  for (const Version& version : versions) {
    v1::Bucket record;
    if (!version.value.has_value() || !record.ParseFromString(*version.value)) continue;
    has_drop_mark_ |= record.dropped();
    if (const auto definition = decode_definition(record); definition.has_value()) {
      definitions_.push_back(*definition);
      if (definition->proposed) continue;
      ids.push_back(Clock{version.dot}.digest() | 1);
      if (ids.size() == 1) bucket_ = definition->bucket;
    } else if (record.has_changed_ttl_ms()) {
      ttl_changes_.add(version.dot);
      if (std::ranges::count(ids, record.deletion()) == 0) continue;
      bucket_->created_ttl_ms = bucket_->created_ttl_ms.value_or(bucket_->ttl_ms);
      bucket_->ttl_ms = static_cast<std::int64_t>(record.changed_ttl_ms());
      bucket_->rejects_counters &= !record.lasting_counters();
    } else if (const auto deleted = decode_definition(record.deleted()); deleted.has_value()) {
      deletions_[record.deletion()].bucket = deleted->bucket;
      deletions_[record.deletion()].asked.insert(record.node());
    } else if (record.deletion() != 0) {
      deletions_[record.deletion()].confirmed.insert(record.node());
    }
  }
  if (!ids.empty()) id_ = ids.front();
  std::erase_if(deletions_, [](const auto& each) { return each.second.asked.empty(); });
  if (!deletions_.empty()) bucket_.reset();
}

std::optional<BucketDefinition> CatalogEntry::rival_of(const storage::Bucket& wanted) const {
  for (const BucketDefinition& other : definitions_)
    if (other.bucket != wanted) return other;
  return std::nullopt;
}

std::string encode_definition(const storage::Bucket& bucket, bool proposed) {
  v1::Bucket out = to_proto(bucket);
  const bool is_strict = bucket.policy == PolicyKind::kStrict;
  out.set_proposed(proposed || bucket.is_single_partition() || is_strict);
  if (is_strict) {
    out.set_policy(std::string(policy(PolicyKind::kLww).name()));
    out.set_merge(proposed ? kProposedStrict : kMadeStrict);
  }
  if (bucket.is_single_partition()) {
    out.set_whole(proposed ? kProposedSinglePartition : kMadeSinglePartition);
    out.set_merge(kNoOther);
  }
  return out.SerializeAsString();
}

std::string encode_ttl_change(std::uint64_t id, const storage::Bucket& changed) {
  v1::Bucket change;
  change.set_deletion(id);
  change.set_changed_ttl_ms(static_cast<std::uint64_t>(changed.ttl_ms));
  change.set_lasting_counters(!changed.rejects_counters);
  return change.SerializeAsString();
}

std::string encode_drop_mark(const std::string& name) {
  v1::Bucket mark;
  mark.set_name(name);
  mark.set_dropped(true);
  return mark.SerializeAsString();
}

std::string encode_deletion(std::uint64_t id, const storage::Bucket& bucket,
                            const std::string& node) {
  v1::Bucket mark;
  mark.set_name(bucket.name);
  mark.set_dropped(true);
  mark.set_deletion(id);
  mark.set_node(node);
  mark.mutable_deleted()->ParseFromString(encode_definition(bucket, false));
  return mark.SerializeAsString();
}

std::string encode_confirmation(std::uint64_t id, const std::string& node) {
  v1::Bucket confirmation;
  confirmation.set_deletion(id);
  confirmation.set_node(node);
  return confirmation.SerializeAsString();
}

v1::Bucket to_proto(const storage::Bucket& bucket) {
  v1::Bucket out;
  out.set_name(bucket.name);
  out.set_policy(std::string(policy(bucket.policy).name()));
  out.set_ttl_ms(static_cast<std::uint64_t>(bucket.ttl_ms));
  out.set_merge(bucket.merge);
  out.set_n(bucket.n);
  out.set_spread(bucket.policy == PolicyKind::kRedis && bucket.layout == BucketLayout::kHashed);
  out.set_slots(bucket.layout == BucketLayout::kSlots);
  if (bucket.created_ttl_ms.has_value())
    out.set_created_ttl_ms(static_cast<std::uint64_t>(*bucket.created_ttl_ms));
  out.set_separator(bucket.separator);
  if (is_expiring_map(out)) out.set_lasting_counters(!bucket.rejects_counters);
  return out;
}

bool is_expiring_map(const v1::Bucket& bucket) {
  return find_policy(bucket.policy()) == PolicyKind::kMap && bucket.ttl_ms() > 0;
}

bool is_redis_database(const storage::Bucket& bucket) {
  constexpr int kDatabases = 16;
  const bool is_database =
      bucket.policy == PolicyKind::kRedis ||
      (bucket.policy == PolicyKind::kStrict && bucket.ttl_ms == 0 && bucket.separator.empty());
  for (int number = 0; is_database && bucket.n == 0 && number < kDatabases; ++number)
    if (bucket.name == absl::StrCat("redis", number)) return true;
  return false;
}

absl::Status no_such_bucket(const std::string& name) {
  return absl::NotFoundError(
      absl::StrCat("there is no bucket \"", name, "\"; `kv bucket ls` lists them"));
}

}  // namespace kv

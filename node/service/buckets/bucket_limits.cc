// Size limits of Redis databases in the catalog. The size and the eviction policy are an entry each,
// so that a change of one cannot undo a concurrent change of the other. The latest version counts.
#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"
#include "node/service/buckets/buckets.h"
#include "node/service/convert.h"
#include "proto/shared/size_text.h"

namespace kv {
namespace {

constexpr char kBytesEntry[] = "/bytes";
constexpr char kEvictionEntry[] = "/eviction";

std::string limit_key(const std::string& name, const char* entry = "") {
  return storage::storage_key({PolicyKind::kSiblings, "limits"}, name + entry);
}

const ReadItem* find_entry(const std::vector<ReadItem>& entries, const std::string& key) {
  const auto found = std::ranges::find(entries, key, &ReadItem::key);
  return found == entries.end() ? nullptr : &*found;
}

std::string value_of_entry(const std::vector<ReadItem>& entries, const std::string& key) {
  const ReadItem* const entry = find_entry(entries, key);
  if (entry == nullptr || entry->versions.empty()) return "";
  return latest_of(entry->versions)->value.value_or("");
}

redis::SizeLimit limit_in(const std::vector<ReadItem>& entries, const storage::Bucket& bucket) {
  redis::SizeLimit limit{bucket};
  if (entries.empty() || !is_redis_database(bucket)) return limit;
  if (!absl::SimpleAtoi(value_of_entry(entries, limit_key(bucket.name, kBytesEntry)),
                        &limit.max_bytes))
    limit.max_bytes = 0;
  if (bucket.policy != PolicyKind::kStrict)
    limit.eviction =
        redis::eviction_named(value_of_entry(entries, limit_key(bucket.name, kEvictionEntry)))
            .value_or(redis::Eviction::kNone);
  return limit;
}

v1::Bucket with_limit(const redis::SizeLimit& limit) {
  v1::Bucket bucket = to_proto(limit.database);
  bucket.set_max_bytes(limit.max_bytes);
  if (limit.eviction != redis::Eviction::kNone) bucket.set_eviction(redis::name_of(limit.eviction));
  return bucket;
}

bool is_lifted(const redis::SizeLimit& limit) {
  return limit.max_bytes == 0 && limit.eviction == redis::Eviction::kNone;
}

// `older`: a connected node that knows no limits; empty: there is none.
absl::StatusOr<redis::SizeLimit> changed_limit(redis::SizeLimit limit,
                                               const v1::SetBucketLimitRequest& request,
                                               const std::string& older) {
  const std::string& name = limit.database.name;
  if (!is_redis_database(limit.database))
    return absl::InvalidArgumentError(
        absl::StrCat("only the Redis databases redis0 to redis15 can have a size limit, and \"",
                     name, "\" is none; give the values of other buckets a TTL"));
  if (request.max_bytes() > kLargestSize)
    return absl::InvalidArgumentError(absl::StrCat("a size limit of ", request.max_bytes(),
                                                   " bytes; it takes 0 to ", kLargestSize));
  if (request.has_max_bytes()) limit.max_bytes = request.max_bytes();
  const auto eviction =
      request.has_eviction() ? redis::eviction_named(request.eviction()) : limit.eviction;
  if (!eviction.has_value())
    return absl::InvalidArgumentError(
        absl::StrCat("the eviction policy must be one of ", redis::kEvictionNames));
  if (*eviction != redis::Eviction::kNone && limit.database.policy == PolicyKind::kStrict)
    return absl::InvalidArgumentError(absl::StrCat(
        name,
        " is strict, and evicting a key could free a lock that is held: use noeviction, and "
        "keep cached data in another database"));
  limit.eviction = *eviction;
  // An older node would not enforce a limit, but one can be lifted beside it.
  if (!is_lifted(limit) && !older.empty())
    return absl::FailedPreconditionError(absl::StrCat(
        older, " runs an older version, which knows no size limits: upgrade all nodes first"));
  return limit;
}

}  // namespace

std::string limit_change_in_words(const v1::SetBucketLimitRequest& request) {
  return absl::StrCat("set the size limit (", request.ShortDebugString(), ")");
}

// They are few, and fit into one page.
Task<ClientReadReply> Buckets::read_limits(Level level, Instant deadline) const {
  return catalog_.scan(limit_key(""), storage::prefix_end(limit_key("")), level, deadline);
}

Task<ValueOrFailure<v1::ListBucketsResponse>> Buckets::list_with_limits(Level level,
                                                                        Instant deadline) const {
  const auto all = co_await catalog_.read_all(level, deadline);
  if (all.failure.code() != 0) co_return {.failure = all.failure};
  const ClientReadReply entries = co_await read_limits(level, deadline);
  if (entries.code != absl::StatusCode::kOk) co_return {.failure = to_failure(entries)};
  v1::ListBucketsResponse response;
  const Ring now(ring_);  // one version
  for (const storage::Bucket& bucket : buckets_in(all.value)) {
    v1::Bucket& shown = *response.add_buckets() = with_limit(limit_in(entries.items, bucket));
    const auto pin = now.topology().pins.find(bucket.name);
    if (pin != now.topology().pins.end() && bucket.policy == PolicyKind::kRedis)
      shown.set_pinned_to(pin->second.region);
  }
  for (const CatalogEntry& entry : all.value)
    if (!entry.deletions().empty())
      response.add_deleting(entry.deletions().begin()->second.bucket.name);
  co_return {std::move(response)};
}

absl::Status Buckets::preview_limit(const v1::Bucket& bucket,
                                    const v1::SetBucketLimitRequest& request) const {
  const absl::StatusOr<storage::Bucket> made = preview(bucket);
  if (!made.ok()) return made.status();
  return changed_limit({*made}, request, older_node_(Novelty::kLimits)).status();
}

Task<ValueOrFailure<v1::Bucket>> Buckets::set_limit(v1::SetBucketLimitRequest request,
                                                    Instant deadline) const {
  const BucketResult found = co_await look_up(request.name(), deadline);
  if (found.failure.code() != 0) co_return {.failure = found.failure};
  const ClientReadReply entries = co_await read_limits(Level::kQuorum, deadline);
  if (entries.code != absl::StatusCode::kOk) co_return {.failure = to_failure(entries)};
  const redis::SizeLimit before = limit_in(entries.items, found.value);
  const auto after = changed_limit(before, request, older_node_(Novelty::kLimits));
  if (!after.ok()) co_return {.failure = not_applied(after.status())};

  // An entry is written also if it seems to be so already: only a minority may have that.
  std::vector<std::pair<std::string, std::string>> changes;
  if (request.has_eviction())
    changes.emplace_back(limit_key(request.name(), kEvictionEntry), request.eviction());
  if (request.has_max_bytes())
    changes.emplace_back(limit_key(request.name(), kBytesEntry), absl::StrCat(after->max_bytes));
  // Between the two writes the larger size holds, so that half a change evicts nothing more.
  if (after->max_bytes == 0 || (before.max_bytes != 0 && after->max_bytes > before.max_bytes))
    std::ranges::reverse(changes);
  bool has_written = false;
  for (const auto& change : changes) {
    const ReadItem* const entry = find_entry(entries.items, change.first);
    if (entry == nullptr && is_lifted(*after)) continue;
    std::optional<Token> token;
    if (entry != nullptr) token = entry->token;
    const WriteResult written =
        co_await catalog_.write_key(change.first, change.second, token, deadline);
    if (written.outcome != Outcome::kApplied) {
      v1::Failure failure = to_failure(written, "");
      if (has_written) {
        failure.set_code(static_cast<int>(absl::StatusCode::kDeadlineExceeded));
        failure.set_outcome(v1::Failure::UNKNOWN);
        failure.set_message("a part of the change was made: retry it. The rest: " +
                            failure.message());
      }
      co_return {.failure = std::move(failure)};
    }
    has_written = true;
  }
  co_await tell_limits();
  co_return {with_limit(*after)};
}

Task<v1::Failure> Buckets::remove_limit(std::string name, Instant deadline) const {
  const ClientReadReply entries = co_await read_limits(Level::kQuorum, deadline);
  if (entries.code != absl::StatusCode::kOk) co_return to_failure(entries);
  const std::string prefix = limit_key(name, "/");
  for (const ReadItem& entry : entries.items) {
    if (!entry.key.starts_with(prefix)) continue;
    const WriteResult removed =
        co_await catalog_.write_key(entry.key, std::nullopt, entry.token, deadline);
    if (removed.outcome != Outcome::kApplied) co_return to_failure(removed, "");
    co_await tell_limits();
  }
  co_return v1::Failure();
}

redis::SizeLimit Buckets::limit_of(const std::string& name) const {
  const MutexLock lock(limits_mutex_);
  const auto found = limits_.find(name);
  return found == limits_.end() ? redis::SizeLimit{} : found->second;
}

void Buckets::follow_limits() const {
  const std::uint64_t next = catalog_changes() + 1;
  if (limits_asked_ == next || limits_asked_.exchange(next) == next) return;
  tell_limits().start([this](bool is_told) {
    if (!is_told) limits_asked_ = 0;
  });
}

Task<bool> Buckets::tell_limits() const {
  const Instant deadline = after_ms(monotonic_now(), kDefaultDeadlineMs);
  const std::uint64_t changes = catalog_changes();
  const ClientReadReply entries = co_await read_limits(Level::kOne, deadline);
  if (entries.code != absl::StatusCode::kOk) co_return false;
  redis::SizeLimits limits;
  if (!entries.items.empty()) {
    const auto all = co_await catalog_.read_all(Level::kOne, deadline);
    if (all.failure.code() != 0) co_return false;
    for (const storage::Bucket& bucket : buckets_in(all.value))
      if (is_redis_database(bucket)) limits[bucket.name] = limit_in(entries.items, bucket);
  }
  post_limits(limits, changes);
  co_return true;
}

// Under the lock, so that the shards get them in their order.
void Buckets::post_limits(const redis::SizeLimits& limits, std::uint64_t changes) const {
  const MutexLock lock(limits_mutex_);
  if (changes < limits_changes_) return;
  limits_changes_ = changes;
  if (limits == limits_) return;
  limits_ = limits;
  for (const auto& shard : shards_.all()) shard->post(NewSizeLimits{limits});
}

}  // namespace kv

#include "client/cli/commands/import/targets.h"

#include <absl/strings/str_cat.h>

#include <thread>
#include <utility>

#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

constexpr std::chrono::milliseconds kPause{200};  // before the next attempt

client::Failure named(const std::string& bucket, client::Failure failure) {
  failure.message = absl::StrCat("bucket \"", bucket, "\": ", failure.message);
  return failure;
}

bool has_limit(const client::Bucket& bucket) {
  return bucket.max_bytes > 0 || !bucket.eviction.empty();
}

// A restore that was killed while it had lifted the limit leaves only the eviction policy behind.
bool has_own_limit(const client::Bucket& target, const client::Bucket& saved) {
  return has_limit(target) && (target.max_bytes > 0 || target.eviction != saved.eviction);
}

}  // namespace

std::optional<client::Failure> Targets::load() {
  if (loaded_) return std::nullopt;
  const auto deadline = std::chrono::steady_clock::now() + patience_;
  while (true) {
    client::Result<std::vector<client::Bucket>> found = client_.buckets(options_.timeout);
    if (found.ok()) {
      for (client::Bucket& bucket : *found) buckets_[bucket.name] = std::move(bucket);
      loaded_ = true;
      return std::nullopt;
    }
    if (is_denial(found.failure()) || std::chrono::steady_clock::now() + kPause >= deadline)
      return found.failure();
    std::this_thread::sleep_for(kPause);
  }
}

std::optional<client::Failure> Targets::obstacle(const client::Bucket& wanted) {
  const auto there = buckets_.find(wanted.name);
  if (there == buckets_.end()) {
    const client::Result<client::Bucket> tried = client_.try_bucket(wanted, options_.timeout);
    if (tried.ok()) return std::nullopt;
    client::Failure failure = tried.failure();
    if (wanted.n != 0 && failure.code == absl::StatusCode::kInvalidArgument)
      failure.message += "; or create the bucket yourself with another --n, and import again";
    return named(wanted.name, std::move(failure));
  }
  client::Bucket same = there->second;
  same.n = wanted.n;
  same.spread = wanted.spread;  // a database takes the keys of any layout
  same.slots = wanted.slots;
  same.lasting_counters = wanted.lasting_counters;  // matters only to the lines of counters
  same.max_bytes = wanted.max_bytes;
  same.eviction = wanted.eviction;
  same.created_ttl = wanted.created_ttl;
  same.separator = wanted.separator;
  if (same.ttl != wanted.ttl && keeps_expiries(same)) same.ttl = wanted.ttl;
  if (same == wanted) return std::nullopt;
  return named(wanted.name, {.code = absl::StatusCode::kAlreadyExists,
                             .message = absl::StrCat(
                                 "it exists with policy ", same.policy, " and a TTL of ",
                                 same.ttl.count(), " ms, and in the backup it has policy ",
                                 wanted.policy, ", ", wanted.ttl.count(), " ms",
                                 same.merge == wanted.merge ? "" : " and another merge function")});
}

// Older nodes give every value the bucket's TTL, and numbers expire only in a bucket that has one.
bool Targets::keeps_expiries(const client::Bucket& target) {
  constexpr std::uint32_t kLastingValuesFormat = 4;
  if (target.ttl.count() == 0) return !policy_named(target.policy).takes_numbers;
  const auto cluster = client_.cluster(options_.timeout);
  return cluster.ok() && cluster->voted_format >= kLastingValuesFormat;
}

std::vector<client::Failure> Targets::make(const std::vector<client::Bucket>& wanted) {
  if (wanted.empty()) return {};
  if (auto failure = load(); failure.has_value()) return {*std::move(failure)};
  std::vector<client::Failure> failures;
  for (const client::Bucket& bucket : wanted)
    if (auto failure = obstacle(bucket); failure.has_value())
      failures.push_back(*std::move(failure));
  if (!failures.empty()) return failures;
  for (const client::Bucket& bucket : wanted) {
    // A database that has a limit of its own keeps that.
    const auto there = buckets_.find(bucket.name);
    if (has_limit(bucket) && (there == buckets_.end() || !has_own_limit(there->second, bucket))) {
      limited_.push_back(bucket);
      if (there != buckets_.end() && !bucket.eviction.empty() && may_have_keys(bucket.name))
        had_keys_.insert(bucket.name);
    }
    if (there != buckets_.end()) continue;
    const client::Result<client::Bucket> made = client_.create_bucket(bucket, options_.timeout);
    if (!made.ok()) return {named(bucket.name, made.failure())};
    buckets_[bucket.name] = bucket;
  }
  return {};
}

bool Targets::may_have_keys(const std::string& bucket) {
  bool has_keys = false;
  const client::ScanOptions first{
      .bucket = bucket, .level = options_.level, .timeout = options_.timeout, .limit = 1};
  const auto scanned = client_.scan(first, [&has_keys](client::ScanEntry&&) {
    has_keys = true;
    return false;
  });
  return has_keys || !scanned.ok();
}

bool Targets::could_evict(const client::Bucket& saved, const migrate::SizeGuard& imported) {
  if (saved.max_bytes == 0 || saved.eviction.empty() ||
      imported.sufficient_limit(saved.name, 1) == 0)
    return false;
  if (had_keys_.contains(saved.name)) return true;
  const client::Bucket& target = buckets_.at(saved.name);
  if (!target.spread && !target.slots) return false;
  const auto cluster = client_.cluster(options_.timeout);
  return !cluster.ok() ||
         imported.sufficient_limit(saved.name, cluster->partitions) > saved.max_bytes;
}

std::vector<std::string> Targets::withhold_evicting_limits(const migrate::SizeGuard& imported) {
  std::vector<std::string> warnings;
  for (client::Bucket& saved : std::exchange(limited_, {})) {
    if (could_evict(saved, imported))
      warnings.push_back(absl::StrCat(
          "the size limit of ", saved.name,
          " is not restored, because it could evict the imported keys. To set it: kv bucket limit ",
          saved.name, " --max-size ", saved.max_bytes, " --eviction ", saved.eviction));
    else
      limited_.push_back(std::move(saved));
  }
  return warnings;
}

std::vector<client::Failure> Targets::set_limits() {
  std::vector<client::Failure> failures;
  for (const client::Bucket& bucket : std::exchange(limited_, {})) {
    client::BucketLimit limit{.max_bytes = bucket.max_bytes};
    if (!bucket.eviction.empty()) limit.eviction = bucket.eviction;
    const auto set = client_.set_bucket_limit(bucket.name, limit, options_.timeout);
    if (set.ok()) continue;
    client::Failure failure = set.failure();
    failure.message = absl::StrCat("its size limit is not restored: ", failure.message);
    failures.push_back(named(bucket.name, std::move(failure)));
  }
  return failures;
}

client::Result<std::string> Targets::policy_of(const std::string& bucket) {
  const std::string& name = bucket.empty() ? options_.bucket : bucket;
  // Always there; and a single node can be asked for its keys, but not for the buckets.
  if (name.empty() || name == "default") return std::string("lww");
  if (auto failure = load(); failure.has_value()) return *std::move(failure);
  const auto found = buckets_.find(name);
  if (found != buckets_.end()) return found->second.policy;
  const char* backup = bucket.empty() ? ""
                                      : ". To make all buckets of a backup that was sorted: "
                                        "zgrep '^{\"name\"' FILE | kv import -";
  // With another policy, Redis clients could not select that database any more.
  const bool is_database = name.starts_with("redis") && name.size() > 5 &&
                           name.find_first_not_of("0123456789", 5) == std::string::npos;
  return client::Failure{
      .code = absl::StatusCode::kNotFound,
      .message = absl::StrCat("there is no bucket \"", name, "\". To make it: kv bucket create ",
                              name, " --policy ", is_database ? "redis" : "lww", backup)};
}

std::optional<client::Failure> Targets::raise(const FenceFloor& floor) {
  const client::Result<std::string> policy = policy_of(floor.bucket);
  if (!policy.ok()) return policy.failure();
  if (*policy != "strict") return std::nullopt;
  const std::string& name = floor.bucket.empty() ? options_.bucket : floor.bucket;
  const auto deadline = std::chrono::steady_clock::now() + patience_;
  while (true) {
    std::optional<client::Failure> failure =
        client_.raise_fence_floor(name, floor.floor, options_.timeout);
    if (!failure.has_value()) return std::nullopt;
    const bool may_pass = failure->code == absl::StatusCode::kUnavailable ||
                          failure->code == absl::StatusCode::kDeadlineExceeded ||
                          failure->code == absl::StatusCode::kResourceExhausted;
    if (!may_pass || std::chrono::steady_clock::now() + kPause >= deadline)
      return named(name, *std::move(failure));
    std::this_thread::sleep_for(kPause);
  }
}

}  // namespace kv::cli

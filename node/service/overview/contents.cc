#include "node/service/overview/contents.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <memory>
#include <optional>

#include "node/base/limits.h"
#include "node/keyspace/key_view.h"
#include "node/keyspace/keyspace.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/resolution/object.h"
#include "node/ring/topology.h"
#include "node/runtime/shard/clock.h"
#include "node/storage/collections.h"
#include "node/storage/journal.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

// Objects that one count reads, and as many more in each further bucket. In larger buckets it estimates.
constexpr std::size_t kMostObjects = 20'000;
constexpr std::size_t kFewObjects = 20;  // of a partition, however many there are
constexpr std::int64_t kLeastRestUs = 2'000'000;
constexpr std::int64_t kRests = 20;  // so many times as long as it works

// Tells which Redis keys of a partition exist. The shard's own keyspace belongs to another thread,
// so this builds one over a snapshot of the engine.
class StoredRedisKeys {
 public:
  StoredRedisKeys(const storage::Engine& engine, const storage::StoredJournal& journal,
                  Partition partition)
      : stored_(engine.snapshot()),
        replica_(partition, state_of(*stored_, journal, partition), {}) {
    // The latest format's rules can read the data of every format.
    replica_.use_format(kLatestFormat, kLatestFormat);
  }

  // Returns true for one leaf of each key that commands show. Call it for the leaves in their order.
  bool counts(std::string_view leaf, const Object& object, WallMs now) {
    const std::string_view prefix = storage::collection_prefix(leaf);
    if (prefix == judged_ || KeyView::type_of_leaf(leaf.substr(prefix.size())) == KeyType::kNone)
      return false;
    // KeyView would walk through all deleted leaves and expired fields, however small the sample is.
    const auto hidden = keyspace_.lazy_deletes().hidden_in_leaf(view_, leaf);
    if (!hidden.ok() || hidden->hides_all(leaf, object)) return false;
    if (const std::string expiry = layout::field_expiry_key(leaf); !expiry.empty()) {
      const auto field = keyspace_.field_expiry().read(view_, expiry);
      if (!field.ok() || KeyView::has_expired(field->expires.ms, now)) return false;
    }
    judged_ = prefix;
    storage::Bucket database{PolicyKind::kRedis, std::string(storage::bucket_of(leaf))};
    database.layout = storage::layout_of(leaf);
    return KeyView(keyspace_, view_, now, database, storage::collection_of(leaf)).type() !=
           KeyType::kNone;
  }

 private:
  // Only provisional deletes depend on the state, so an empty one stands in if it cannot be read.
  static storage::ReplicaState state_of(const storage::Readable& stored,
                                        const storage::StoredJournal& journal,
                                        Partition partition) {
    return journal.read_state(stored, partition).value_or(storage::ReplicaState{});
  }

  const std::unique_ptr<const storage::Readable> stored_;
  const storage::WriteBatch no_changes_{};
  const storage::View view_{*stored_, no_changes_};
  Replica replica_;
  Keyspace keyspace_{replica_};
  std::string judged_;  // The prefix of the last key that KeyView was asked about.
};

void keep_latest(std::vector<v1::Lost>& lost) {
  if (lost.size() <= kMaxConflicts) return;
  std::sort(lost.begin(), lost.end(),
            [](const v1::Lost& a, const v1::Lost& b) { return a.noted_ms() > b.noted_ms(); });
  lost.resize(kMaxConflicts);
}

// All storage keys of a bucket begin so.
std::string_view bucket_prefix(std::string_view storage_key) {
  return storage_key.substr(0, storage_key.find('\0') + 1);
}

std::uint64_t times(double factor, std::uint64_t number) {
  return static_cast<std::uint64_t>(std::llround(factor * static_cast<double>(number)));
}

}  // namespace

BucketContents::~BucketContents() {
  {
    const MutexLock lock(mutex_);
    is_ending_ = true;
  }
  ends_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void BucketContents::fill(v1::NodeOverview* out) {
  const MutexLock lock(mutex_);
  for (const auto& [key, contents] : latest_.contents) *out->add_contents() = contents;
  for (const v1::Lost& lost : latest_.lost) *out->add_lost() = lost;
  if (is_counting_ || is_ending_ || monotonic_now().us < next_at_us_) return;
  if (thread_.joinable()) thread_.join();  // it has ended
  is_counting_ = true;
  thread_ = std::thread([this] { count(); });
}

// False: it is to end.
bool BucketContents::rest(std::int64_t us) {
  MutexLock lock(mutex_);
  return !ends_.wait_for(lock.native(), std::chrono::microseconds(us), [this] {
    mutex_.assert_held();
    return is_ending_;
  });
}

void BucketContents::count() {
  const Ring ring(ring_);  // one version
  const Counts counts = begin_();
  const std::size_t most = std::max<std::size_t>(kFewObjects, kMostObjects / ring.partitions());
  storage::StoredJournal journal;
  journal.read(engine_).IgnoreError();  // Then the replica records alone serve for an estimate.
  All all;
  std::int64_t worked_us = 0;
  for (std::uint32_t i = 0; i < ring.all_partitions(); ++i) {
    const Partition partition{static_cast<std::uint16_t>(i)};
    if (partition == ring.catalog()) continue;
    const Instant began = monotonic_now();
    if (counts(partition)) count_objects(partition, journal, most, all);
    list_lost(partition, all.lost);
    keep_latest(all.lost);
    const std::int64_t took_us = elapsed_us(began, monotonic_now());
    worked_us += took_us;
    if (!rest(took_us)) return;
  }
  const MutexLock lock(mutex_);
  latest_ = std::move(all);
  next_at_us_ = monotonic_now().us + std::max(kLeastRestUs, kRests * worked_us);
  is_counting_ = false;
}

void BucketContents::count_objects(Partition partition, const storage::StoredJournal& journal,
                                   std::size_t most, All& all) const {
  const std::string prefix = storage::partition_prefix(partition);
  const std::string end = storage::partition_end(partition);
  std::optional<StoredRedisKeys> redis_keys;
  for (std::string from = prefix; !from.empty();) {
    std::string first;
    const absl::Status found =
        engine_.scan(storage::Family::kObjects, from, end, [&](std::string_view key, auto) {
          first = key;
          return false;
        });
    if (!found.ok() || first.empty()) return;
    const std::string_view first_key = std::string_view(first).substr(prefix.size());
    from = storage::prefix_end(prefix + std::string(bucket_prefix(first_key)));
    if (layout::is_flush(first_key)) continue;
    const std::string name(storage::bucket_of(first_key));
    v1::Contents& contents = all.contents[{name, first_key.front()}];
    contents.set_bucket(name);
    contents.set_policy(std::string(policy(PolicyKind{first_key.front()}).name()));
    const bool is_redis = layout::is_redis(first_key);
    if (is_redis && !redis_keys.has_value()) redis_keys.emplace(engine_, journal, partition);
    // Mostly all keys of a database of Redis clients are in one partition.
    const bool has_all = is_redis && !layout::is_in_sharded_database(first_key);
    const std::size_t most_here = has_all ? kMostObjects : most;
    std::size_t seen = 0;
    std::uint64_t bytes = 0;
    std::uint64_t keys = 0;
    std::string counted;  // what the leaves of one key begin with
    const WallMs now = wall_now();
    const double factor = sample_(first, from, [&](std::string_view key, std::string_view value) {
      key.remove_prefix(prefix.size());
      bytes += key.size() + value.size();
      const std::string_view whole = storage::collection_prefix(key);
      if (whole != counted) {
        auto object = storage::decode_object(value);
        if (object.ok()) object->versions = without_expired(std::move(object->versions), now);
        if (object.ok() && has_value(*object) &&
            (!is_redis || redis_keys->counts(key, *object, now))) {
          ++keys;
          counted = whole;
        }
      }
      return ++seen < most_here;
    });
    contents.set_keys(contents.keys() + times(factor, keys));
    contents.set_bytes(contents.bytes() + times(factor, bytes));
    contents.set_is_estimate(contents.is_estimate() || factor > 1);
  }
}

void BucketContents::list_lost(Partition partition, std::vector<v1::Lost>& lost) const {
  const std::string prefix = storage::conflict_prefix(partition);
  engine_
      .scan(storage::Family::kMeta, prefix, storage::prefix_end(prefix),
            [&](std::string_view key, std::string_view value) {
              const auto conflict = storage::decode_conflict(value);
              if (!conflict.ok()) return true;
              v1::Lost& one = lost.emplace_back();
              one.set_bucket(std::string(storage::bucket_of(conflict->key)));
              one.mutable_dot()->set_actor(conflict->lost.dot.actor.id);
              one.mutable_dot()->set_counter(conflict->lost.dot.counter);
              one.set_noted_ms(storage::noted_at(key).at.ms);
              return true;
            })
      .IgnoreError();  // the page shows less
}

}  // namespace kv

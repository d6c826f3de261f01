#include "node/runtime/rocksdb/rocksdb_options.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/flush_block_policy.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <bit>
#include <limits>
#include <string>

#include "node/runtime/rocksdb/compaction_reads.h"
#include "node/runtime/rocksdb/machine_memory.h"
#include "node/runtime/rocksdb/table_samples.h"
#include "node/runtime/rocksdb/tombstone_trigger.h"
#include "node/runtime/rocksdb/tree_memtable.h"
#include "node/storage/collections.h"
#include "node/storage/keys.h"

namespace kv::storage {
namespace {

constexpr double kBloomBitsPerKey = 10;  // 1 % false positives; most lookups of a new key end here
constexpr std::size_t kMinWriteBufferBytes = 1 << 20;

// Of a table with small values the index and the filter take a twentieth. They are read as a whole, so tables and the parts of
// the cache are sized for each other: a part holds those of several tables.
constexpr std::size_t kTableBytes = 16 << 20;
constexpr std::size_t kCachePartBytes = 64 << 20;

// Ends a block with its partition, too: what is damaged in one partition is in no other's way.
class BlockPerPartition final : public rocksdb::FlushBlockPolicy {
 public:
  explicit BlockPerPartition(std::unique_ptr<rocksdb::FlushBlockPolicy> by_size)
      : by_size_(std::move(by_size)) {}

  bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    const std::string_view prefix(key.data(), std::min(sizeof(Partition::value), key.size()));
    const bool is_other = prefix != prefix_;
    const bool is_next = is_other && !prefix_.empty();
    if (is_other) prefix_ = prefix;
    return by_size_->Update(key, value) || is_next;
  }

 private:
  const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
  std::string prefix_;
};

class BlocksPerPartition final : public rocksdb::FlushBlockPolicyFactory {
 public:
  const char* Name() const override { return "BlocksPerPartition"; }
  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new BlockPerPartition(std::unique_ptr<rocksdb::FlushBlockPolicy>(
        rocksdb::FlushBlockBySizePolicyFactory().NewFlushBlockPolicy(options, block)));
  }
};

// What the object keys of all leaves of one key begin with; of any other, all of it.
std::string_view key_prefix(std::string_view object_key) {
  constexpr std::size_t kPartition = sizeof(Partition::value);
  if (object_key.size() <= kPartition) return object_key;
  return object_key.substr(0, kPartition + collection_prefix(object_key.substr(kPartition)).size());
}

// Filters hold these prefixes, too, so that loading a key which is not there reads no table.
class KeyPrefix final : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "DunlinKeyPrefix"; }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return key_prefix(key.ToStringView());
  }
  bool InDomain(const rocksdb::Slice& /*key*/) const override { return true; }
};

std::shared_ptr<rocksdb::Cache> block_cache(std::uint64_t bytes) {
  if (bytes == 0) bytes = usable_memory_bytes() / 16;
  rocksdb::LRUCacheOptions cache;
  cache.capacity = bytes;
  cache.num_shard_bits = static_cast<int>(std::bit_width(bytes / kCachePartBytes / 2));
  cache.high_pri_pool_ratio = 0.5;  // for indexes and filters, which data must not push out
  return cache.MakeSharedCache();
}

std::shared_ptr<rocksdb::TableFactory> table_factory(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBitsPerKey));
  table.whole_key_filtering = true;
  // Indexes and filters live in the cache too, so that one number bounds what reading costs.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.format_version = 5;
  // With the first and last key of each block in the index, whole, a scan reads no block of another partition.
  table.flush_block_policy_factory = std::make_shared<BlocksPerPartition>();
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearchWithFirstKey;
  table.index_shortening = rocksdb::BlockBasedTableOptions::IndexShorteningMode::kNoShortening;
  return std::shared_ptr<rocksdb::TableFactory>(rocksdb::NewBlockBasedTableFactory(table));
}

}  // namespace

bool is_within_one_key(std::string_view from, std::string_view to) {
  // One more byte tells the prefix of a collection from a key that is its own.
  const std::string longer = std::string(from) + '\xff';
  const std::string_view prefix = key_prefix(longer);
  return prefix.size() <= from.size() && (to.starts_with(prefix) || to == prefix_end(prefix));
}

void set_buffering(rocksdb::ColumnFamilyOptions& objects, std::size_t write_buffer_bytes,
                   DiskSpace space) {
  constexpr std::size_t kUsualBufferBytes = 16 << 20;
  constexpr std::size_t kUsualTables = 4;
  const bool is_scarce = space == DiskSpace::kScarce;
  const std::size_t bytes = std::max(write_buffer_bytes, kMinWriteBufferBytes);
  objects.write_buffer_size = is_scarce ? std::min(bytes, kUsualBufferBytes) : bytes;
  // Each compaction of level 0 rewrites the whole next level. With a small write buffer it therefore
  // waits for more tables, but not for so many that reads become slow.
  objects.level0_file_num_compaction_trigger =
      static_cast<int>(std::clamp(kUsualTables * kUsualBufferBytes / bytes, kUsualTables,
                                  is_scarce ? kUsualTables : 2 * kUsualTables));
}

void adapt_buffering(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* objects,
                     std::size_t write_buffer_bytes, DiskSpace space) {
  const rocksdb::ColumnFamilyOptions current(db.GetOptions(objects));
  rocksdb::ColumnFamilyOptions wanted = current;
  set_buffering(wanted, write_buffer_bytes, space);
  if (wanted.write_buffer_size == current.write_buffer_size &&
      wanted.level0_file_num_compaction_trigger == current.level0_file_num_compaction_trigger)
    return;
  // RocksDB applies the options even if it fails to write them to its OPTIONS file.
  db.SetOptions(objects, {{"write_buffer_size", std::to_string(wanted.write_buffer_size)},
                          {"level0_file_num_compaction_trigger",
                           std::to_string(wanted.level0_file_num_compaction_trigger)}})
      .PermitUncheckedError();
}

rocksdb::DBOptions database_options(const RocksdbOptions& options, LogHoles holes) {
  rocksdb::DBOptions db;
  db.create_if_missing = true;
  db.create_missing_column_families = true;
  db.paranoid_checks = true;
  db.allow_concurrent_memtable_write = false;  // See tree_memtables().
  // A thread that waits for another's commit sleeps. By default it would spin for up to 100 us.
  db.enable_write_thread_adaptive_yield = false;

  // kTolerateCorruptedTailRecords accepts an incomplete last record, which is what a killed process
  // leaves, and fails on any other damage. kPointInTimeRecovery would silently drop everything from
  // a damaged record on, though acknowledged to clients; kAbsoluteConsistency would not start after
  // a kill. GapFilter closes the hole that the first one leaves.
  db.wal_recovery_mode = holes == LogHoles::kRefuse
                             ? rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords
                             : rocksdb::WALRecoveryMode::kPointInTimeRecovery;

  // The log of the last run becomes tables when it is replayed, so that a log is only ever read by
  // the start after it.
  db.avoid_flush_during_recovery = false;

  // Families fill at different speeds, and a log file lives until all of them are written out: this
  // bounds the replay.
  db.max_total_wal_size = 4 * std::max(options.write_buffer_bytes, kMinWriteBufferBytes);

  // Logs that no restart needs are kept, until change_log.h removes them. With any smaller number RocksDB removes those that seem
  // to be of the future, after the clock was set back.
  db.WAL_ttl_seconds = std::numeric_limits<std::uint64_t>::max();
  db.WAL_size_limit_MB = 0;

  db.max_open_files = most_open_tables();

  db.max_background_jobs = static_cast<int>(options.background_jobs);
  // Only one compaction of level 0 runs at a time, so it is split to use further cores.
  db.max_subcompactions = std::clamp(options.background_jobs / 4, 1U, 4U);
  buffer_compaction_reads(db);
  // Tables and the log are written through buffers that are small enough for the processor's cache.
  db.writable_file_max_buffer_size = 256 << 10;
  // Clients come before compaction.
  db.env->LowerThreadPoolCPUPriority(rocksdb::Env::LOW, rocksdb::CpuPriority::kLow);
  // The info log is short, and has no periodic statistics.
  db.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  db.max_log_file_size = 1 << 20;
  db.keep_log_file_num = 2;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  db.max_manifest_file_size = 4 << 20;

  // Tables are written out as they are made, not in one burst that would hold up the log's fsync.
  db.bytes_per_sync = 1 << 20;
  return db;
}

std::vector<rocksdb::ColumnFamilyDescriptor> column_families(const RocksdbOptions& options,
                                                             const std::atomic<bool>* needs_space) {
  rocksdb::ColumnFamilyOptions family;
  family.table_factory = table_factory(block_cache(options.block_cache_bytes));
  family.memtable_factory = tree_memtables();
  family.target_file_size_base = kTableBytes;
  family.target_file_size_multiplier = 2;  // fewer files where there is much data
  // LZ4 halves typical values for about a microsecond per block. Stronger methods cost more CPU than two cores shared by three
  // nodes have to give, so scripts/engine builds none.
  family.compression = rocksdb::kLZ4Compression;
  // Level 0 is small, and is soon rewritten. The last entry holds for all deeper levels.
  family.compression_per_level = {rocksdb::kNoCompression, family.compression};
  family.level_compaction_dynamic_level_bytes = true;
  family.table_properties_collector_factories.push_back(table_sampler());

  rocksdb::ColumnFamilyOptions objects = family;
  set_buffering(objects, options.write_buffer_bytes, DiskSpace::kAmple);
  // Most reads before a write find nothing, so the memtable has a filter, too. It holds only prefixes:
  // adding each leaf would cost writes more than it saves reads.
  objects.memtable_prefix_bloom_size_ratio = 0.02;
  objects.prefix_extractor = std::make_shared<KeyPrefix>();
  objects.table_properties_collector_factories.push_back(tombstone_trigger(needs_space));
  rocksdb::ColumnFamilyOptions small = family;
  small.write_buffer_size = std::max(options.write_buffer_bytes / 8, kMinWriteBufferBytes);
  rocksdb::ColumnFamilyOptions log = small;
  // Most entries are deleted within a second: with room for what comes until then, no table ever holds them.
  log.write_buffer_size = std::max(options.write_buffer_bytes / 4, kMinWriteBufferBytes);
  rocksdb::ColumnFamilyOptions meta = small;
  // Request ids are scattered over all partitions, so every compaction of level 0 rewrites the whole
  // next level. Small levels and tables keep the older generations out of those compactions.
  meta.write_buffer_size = log.write_buffer_size;
  meta.max_bytes_for_level_base = kTableBytes;
  meta.target_file_size_base = kTableBytes / 4;
  return {{rocksdb::kDefaultColumnFamilyName, small},
          {"objects", objects},
          {"log", log},
          {"meta", meta}};
}

}  // namespace kv::storage

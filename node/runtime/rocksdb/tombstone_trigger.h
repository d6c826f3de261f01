// Makes RocksDB compact a table of objects soon if it holds mostly tombstones. Until then, what they
// delete takes space, and scans have to step over them.
//
// In level 0, the tombstones of Redis keys count only while the disk is low. A job queue deletes
// nearly all that it writes, so its tombstones would start a compaction after every flush. Normally
// RocksDB compacts level 0 only once it has four tables or more.
// Commands rarely meet those tombstones, because the key cache knows which leaves are absent.
#pragma once

#include <rocksdb/table_properties.h>

#include <atomic>
#include <memory>

namespace kv::storage {

// `needs_space` is null, or outlives the database. It is read when a table is begun.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> tombstone_trigger(
    const std::atomic<bool>* needs_space);

}  // namespace kv::storage

// Lets RocksDB keep its memtables in an EntryTree.
#pragma once

#include <rocksdb/memtablerep.h>

#include <memory>

namespace kv::storage {

// The family must use the bytewise comparator, and the database must have
// `allow_concurrent_memtable_write` off.
std::shared_ptr<rocksdb::MemTableRepFactory> tree_memtables();

}  // namespace kv::storage

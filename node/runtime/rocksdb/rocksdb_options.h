// RocksDB's settings, each with its reason.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <string_view>
#include <vector>

#include "node/runtime/rocksdb/rocksdb_engine.h"

namespace kv::storage {

// In a directory that another run of the machine wrote, a hole in the log is what a power loss
// leaves.
enum class LogHoles { kRefuse, kStopThere };

rocksdb::DBOptions database_options(const RocksdbOptions& options, LogHoles holes);

// "default", which RocksDB insists on and which stays empty, and one per Family in the order of the
// enum. For `needs_space`, see tombstone_trigger.h.
std::vector<rocksdb::ColumnFamilyDescriptor> column_families(
    const RocksdbOptions& options, const std::atomic<bool>* needs_space = nullptr);

// Large flushes and compactions cost less for each write, but take more space while they run. So they
// are kept small on a disk that is nearly full, where they would use up the reserve.
enum class DiskSpace { kAmple, kScarce };

// Sets the write buffer of the objects, and how many tables their level 0 collects.
void set_buffering(rocksdb::ColumnFamilyOptions& objects, std::size_t write_buffer_bytes,
                   DiskSpace space);
// Does the same in an open database.
void adapt_buffering(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* objects,
                     std::size_t write_buffer_bytes, DiskSpace space);

// Whether the object keys [from, to) are all leaves of one key: the filters know whether it has any.
bool is_within_one_key(std::string_view from, std::string_view to);

}  // namespace kv::storage

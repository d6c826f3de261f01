// The disk format of a data directory. From 2 on, each format that it has reached is an empty
// column family, such as "format-2". RocksDB opens no database with a family that the caller does
// not name. So every release that does not know the format fails before it replays the log or
// writes anything, and does not take the directory for corrupt.
//
// Thread-safe after read().
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/base/mutex.h"

namespace kv::storage {

class FormatMark {
 public:
  // Before the database is opened. FAILED_PRECONDITION: its format is above kLatestFormat.
  absl::Status read(const std::string& data_dir);
  // Appends the families that read() has found, which RocksDB wants to be named.
  void add_families(std::vector<rocksdb::ColumnFamilyDescriptor>& families) const;

  std::uint32_t format() const { return format_.load(); }
  rocksdb::Status raise(rocksdb::DB& db, std::uint32_t to);  // durable when it succeeds

 private:
  std::vector<std::string> found_;
  Mutex raising_;
  std::atomic<std::uint32_t> format_ = 1;
};

}  // namespace kv::storage

// Keeps a data directory to one process, and to one engine in it, while something is decided from what is there. It is the lock that
// RocksDB takes when it opens the directory, so it must be released before.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace rocksdb {
class FileLock;
}  // namespace rocksdb

namespace kv::storage {

class DirectoryLock {
 public:
  // FAILED_PRECONDITION: in use; the text says by whom. The directory exists.
  static absl::StatusOr<std::unique_ptr<DirectoryLock>> acquire(const std::string& data_dir);
  ~DirectoryLock();
  DirectoryLock(const DirectoryLock&) = delete;
  DirectoryLock& operator=(const DirectoryLock&) = delete;

 private:
  explicit DirectoryLock(rocksdb::FileLock* lock) : lock_(lock) {}

  rocksdb::FileLock* const lock_;
};

}  // namespace kv::storage

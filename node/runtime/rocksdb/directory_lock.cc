#include "node/runtime/rocksdb/directory_lock.h"

#include <rocksdb/env.h>

#include "node/runtime/rocksdb/rocksdb_status.h"

namespace kv::storage {

absl::StatusOr<std::unique_ptr<DirectoryLock>> DirectoryLock::acquire(const std::string& data_dir) {
  rocksdb::FileLock* lock = nullptr;
  const rocksdb::Status status = rocksdb::Env::Default()->LockFile(data_dir + "/LOCK", &lock);
  if (!status.ok()) return from_failed_open(status, data_dir);
  return std::unique_ptr<DirectoryLock>(new DirectoryLock(lock));
}

DirectoryLock::~DirectoryLock() {
  rocksdb::Env::Default()->UnlockFile(lock_).PermitUncheckedError();
}

}  // namespace kv::storage

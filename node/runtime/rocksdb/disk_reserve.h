// Keeps some space free on a nearly full file system. Thread-safe.
//
// A log that runs into the end of the disk in the middle of a batch can only be repaired by a
// restart, and RocksDB needs space to free space. So new data is refused while there is still space
// for what was accepted before, and for deletes; the last quarter of the reserve is RocksDB's own.
#pragma once

#include <atomic>
#include <cstdint>
#include <ctime>
#include <string>

#include "absl/status/status.h"

namespace kv::storage {

class DiskReserve {
 public:
  // Guards the file system that holds `dir`. If `reserve_bytes` is 0, nothing is ever refused.
  DiskReserve(std::string dir, std::uint64_t reserve_bytes);

  // Returns RESOURCE_EXHAUSTED while less than the reserve is free.
  absl::Status check_free_space() const;

  // Call this before writing `bytes`. Returns RESOURCE_EXHAUSTED if the write would leave less than
  // a quarter of the reserve.
  absl::Status admit(std::uint64_t bytes);

 private:
  // Returns the free space of the file system. The cached figure is refreshed after a sixteenth of the
  // reserve has been admitted; every second, since other programs write too; and at every call while
  // less than the reserve is free.
  std::uint64_t free_bytes() const;
  absl::Status refusal(std::uint64_t free) const;

  const std::string dir_;
  const std::uint64_t reserve_bytes_;
  // Bytes admitted since the last `statvfs` call.
  mutable std::atomic<std::uint64_t> unchecked_bytes_;
  // Free space at the last `statvfs` call.
  mutable std::atomic<std::uint64_t> cached_free_bytes_ = 0;
  // Time of the last `statvfs` call, in seconds since 1970.
  mutable std::atomic<std::time_t> cached_at_ = 0;
};

}  // namespace kv::storage

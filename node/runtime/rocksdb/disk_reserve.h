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
  // `reserve_bytes` 0: never refuses.
  DiskReserve(std::string dir, std::uint64_t reserve_bytes);

  // RESOURCE_EXHAUSTED while less than the reserve is free.
  absl::Status check_free_space() const;

  // Before writing `bytes`: RESOURCE_EXHAUSTED if that would leave less than a quarter of the reserve.
  absl::Status admit(std::uint64_t bytes);

 private:
  // Asks the file system once per sixteenth of the reserve; once a second, since other programs write too; and at every call while less
  // than the reserve is free.
  std::uint64_t free_bytes() const;
  absl::Status refusal(std::uint64_t free) const;

  const std::string dir_;
  const std::uint64_t reserve_bytes_;
  // Admitted since the file system was last asked.
  mutable std::atomic<std::uint64_t> unchecked_bytes_;
  mutable std::atomic<std::uint64_t> free_bytes_ = 0;  // then
  mutable std::atomic<std::time_t> asked_at_ = 0;
};

}  // namespace kv::storage

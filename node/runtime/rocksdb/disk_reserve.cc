#include "node/runtime/rocksdb/disk_reserve.h"

#include <sys/statvfs.h>

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kv::storage {

DiskReserve::DiskReserve(std::string dir, std::uint64_t reserve_bytes)
    : dir_(std::move(dir)), reserve_bytes_(reserve_bytes), unchecked_bytes_(reserve_bytes) {}

std::uint64_t DiskReserve::free_bytes() const {
  const std::time_t now = std::time(nullptr);
  const bool is_fresh = unchecked_bytes_ < reserve_bytes_ / 16 &&
                        cached_free_bytes_ >= reserve_bytes_ && cached_at_ == now;
  if (is_fresh) return cached_free_bytes_;
  cached_at_ = now;
  struct statvfs disk = {};
  if (::statvfs(dir_.c_str(), &disk) != 0) return UINT64_MAX;  // the write itself will tell
  cached_free_bytes_ = std::uint64_t{disk.f_bavail} * disk.f_frsize;
  unchecked_bytes_ = 0;
  return cached_free_bytes_;
}

absl::Status DiskReserve::refusal(std::uint64_t free) const {
  return absl::ResourceExhaustedError(absl::StrCat(
      dir_, ": disk full: ", free >> 20, " MiB are free, and ", reserve_bytes_ >> 20,
      " MiB are kept in reserve. Delete something, or free some space there: a node that "
      "runs resumes by itself"));
}

absl::Status DiskReserve::check_free_space() const {
  if (reserve_bytes_ == 0) return absl::OkStatus();
  const std::uint64_t free = free_bytes();
  return free < reserve_bytes_ ? refusal(free) : absl::OkStatus();
}

absl::Status DiskReserve::admit(std::uint64_t bytes) {
  if (reserve_bytes_ == 0) return absl::OkStatus();
  unchecked_bytes_ += bytes;
  const std::uint64_t free = free_bytes();
  return free < reserve_bytes_ / 4 + bytes ? refusal(free) : absl::OkStatus();
}

}  // namespace kv::storage

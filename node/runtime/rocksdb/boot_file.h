// Which run of the machine last had a data directory open, and whether the directory is as it was left then: the file BOOT in it.
//
// Every commit adds to the file, and says when. So a restored backup brings a file of its own, or one whose time of modification was
// set back, or one that was written later than its content says.
//
// The file: the machine's boot id and a line break, then two numbers for each of the latest commits, 8 bytes each, little-endian:
// its position in the database, and the wall clock in nanoseconds. One of version 0.1.0 is the boot id alone.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/base/mutex.h"

namespace kv::storage {

// The boot id; empty if unknown. Single-threaded; under the directory's lock, as the other functions.
std::string read_boot_file(const std::string& data_dir);

// Tells this directory from every copy of it, a restored backup and a moved snapshot included. Empty without the file. A copy of
// the whole file system, as a virtual machine's snapshot is, cannot be told.
std::string directory_mark(const std::string& data_dir);

// The same, of a directory that no process has open: empty also if the file shows that its content was replaced. `position`: of the
// latest commit that is there. `may_lack_end`: the machine has been started anew, and may have lost the last entries with its power.
std::string mark_as_found(const std::string& data_dir, std::uint64_t position,
                          bool may_lack_end = false);

// The next start will not know this directory: what was committed may not be there. Failing is no worse than not having
// tried.
void distrust_directory(const std::string& data_dir);

// The file while the directory is in use. Thread-safe.
class BootFile {
 public:
  // Opens it, and replaces it durably if it is of another run of the machine or another version.
  static absl::StatusOr<std::unique_ptr<BootFile>> open(const std::string& data_dir,
                                                        const std::string& boot_id,
                                                        std::uint64_t position);
  ~BootFile();
  BootFile(const BootFile&) = delete;
  BootFile& operator=(const BootFile&) = delete;

  // The commit at that position has been made. Failing is noticed at the next start, which then trusts the directory less.
  void committed(std::uint64_t position);

 private:
  BootFile(int file, std::uint64_t start, std::uint64_t end)
      : file_(file), start_(start), end_(end) {}

  void append(std::uint64_t position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Whether the last entry's time is that of the file.
  bool is_timely() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const int file_;
  const std::uint64_t start_;  // of the entries
  Mutex mutex_;
  std::uint64_t end_ ABSL_GUARDED_BY(mutex_);
  std::int64_t at_ns_ ABSL_GUARDED_BY(mutex_) = 0;  // of the last entry
};

}  // namespace kv::storage

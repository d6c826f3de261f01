// The storage port on RocksDB (node/storage/engine.h has the contract): one column family per
// family, one write batch per commit, the write-ahead log on but synced only by sync().
//
// What a start does with the log that the last process left:
//   - A torn last batch is dropped: the process was killed while writing it, and it was never
//     acknowledged.
//   - Any other damage, and any gap in the numbering of batches, is DATA_LOSS: what follows a hole
//     is never used.
//   - After a restart of the machine, or without the file BOOT, which a failed sync removes, a gap
//     is no error, because whatever was not synced may have holes. Everything before the first hole
//     is kept, the rest is dropped, and recovery_note() says so. The node then treats writes as
//     lost: its replicas take new actors (node/core/identity.h). So the log of changes begins anew:
//     the positions of what was dropped come again.
//
// The log of changes is the write-ahead log itself (change_log.h).
//
// Threads: as the port says; commit() itself may also be called from several. The directory is
// locked while the engine lives, against other processes and other engines in this one. Everything
// is released by the destructor, which syncs nothing.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "node/storage/engine.h"

namespace kv::storage {

struct RocksdbOptions {
  std::string data_dir;  // created if absent
  // Memory for what was read from tables, their indexes and filters included. 0: a sixteenth of what the process may use.
  std::size_t block_cache_bytes = 0;
  // Memory for what is not yet in tables. At most about twice this is used, while the older half is being written out.
  std::size_t write_buffer_bytes = 16 << 20;
  // How many flushes and compactions may run at once.
  std::uint32_t background_jobs = 2;
  // While the file system has less free than this, room() says so, and below a quarter of it commits are refused: so what was
  // accepted can still be written out, and a full disk is an answer instead of a broken log.
  std::size_t reserve_bytes = 64 << 20;
  // Of the write-ahead log, what is kept for changes() beyond what a restart needs: whole files, of up to four write buffers
  // each. It may be exceeded by an eighth.
  std::size_t change_log_bytes = 128 << 20;
  // Identifies one run of the machine (/proc/sys/kernel/random/boot_id). Empty: unknown, holes in
  // the log are refused.
  std::string boot_id;
  // An empty directory is refused, unless the file BEGIN_EMPTY in it says that it is meant, or it replaces one that was put aside.
  bool expects_data = false;
  // How often a thread of the engine calls tick(). Only tests change it.
  std::chrono::milliseconds tick_interval{1000};
  // The file system's free bytes, as a compaction of dead data sees them. Only tests set it.
  std::function<std::uint64_t()> free_bytes{};
};

// RocksDB slows commits down, or stops them, while its flushes or compactions are behind.
struct WriteStalls {
  std::uint64_t waited_us = 0;  // The total since open(). A wait is added when it ends.
  bool is_stopped = false;      // No commit can proceed now.
};

class RocksdbEngine final : public Engine {
 public:
  // FAILED_PRECONDITION: the directory is in use, not ours, or of a later format. PERMISSION_DENIED,
  // RESOURCE_EXHAUSTED (disk full), DATA_LOSS (damaged) and INTERNAL (other I/O errors) as named.
  // The text is for the operator: which directory, and what to do. What to do about DATA_LOSS depends on the other nodes, and
  // is for the caller to say.
  static absl::StatusOr<std::unique_ptr<RocksdbEngine>> open(const RocksdbOptions& options);

  ~RocksdbEngine() override;

  absl::StatusOr<std::optional<std::string>> get(Family family,
                                                 std::string_view key) const override;
  absl::Status scan(Family family, std::string_view from, std::string_view to,
                    const Visitor& visit) const override;
  absl::Status scan_reverse(Family family, std::string_view from, std::string_view to,
                            const Visitor& visit) const override;
  std::unique_ptr<const Readable> snapshot() const override;

  // Visits the objects in [from, to) until the visitor has enough, without making room for them in the cache. Tells how many times as
  // much there is in that range as was visited: 1 if all was, else about.
  double sample(std::string_view from, std::string_view to, const Visitor& visit) const;

  // Waits while compaction is behind. RESOURCE_EXHAUSTED: the disk is full, nothing was changed,
  // and writing resumes when there is space. After any other failure of the write itself, or of a
  // sync, whether the last batch is there is unknown, and every later commit and sync fails with
  // the same text: only a restart knows. An error of RocksDB's background work is returned while it
  // lasts. If it was damage that it came upon, or that not even erasing a range ends (DATA_LOSS), the directory is of no use
  // any more: the next open() will say so, too.
  absl::Status commit(const WriteBatch& batch) override;

  absl::Status sync() override;

  std::uint64_t position() const override;
  absl::StatusOr<std::unique_ptr<ChangeReader>> changes(std::uint64_t from) const override;

  std::uint64_t disk_bytes() const override;  // everything in the directory

  // Less than the reserve is free. reclaim_space() is then called, on a thread of its own.
  absl::Status room() const override;

  // Gives the file system back what was deleted, and the log that is kept for changes(). Not while another thread does.
  void reclaim_space();

  // Compacts what is dead, if that is due (dead_data.h), and says whether it has. Not while another
  // thread does.
  bool tick();

  // Returns at once, even while commits are stopped.
  WriteStalls write_stalls() const;

  // Keeps the block cache so much smaller than it was at first, and evicts blocks for that.
  void lend_cache(std::size_t bytes);
  std::size_t cached_bytes() const;

  // The greatest that any batch has required (WriteBatch::require_format); at first 1.
  std::uint32_t format() const;

  // What was dropped while opening; empty in the ordinary case. To be logged as a warning.
  const std::string& recovery_note() const;

  // What tells the directory from every copy of it (boot_file.h): as it was when open() found it, and as it is now.
  const std::string& directory_found() const;
  std::string directory() const;

 private:
  struct Impl;
  explicit RocksdbEngine(std::unique_ptr<Impl> impl);

  // Removes the tables that hold nothing but what the batch erased by ranges: no compaction will come upon the damage in them.
  // DATA_LOSS: a table that holds other keys, too, cannot even be opened, so the ranges stay unreadable.
  absl::Status drop_erased_tables(const WriteBatch& batch);

  std::unique_ptr<Impl> impl_;
};

}  // namespace kv::storage

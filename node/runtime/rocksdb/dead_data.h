// Gives back the space of deleted and overwritten entries.
//
// RocksDB compacts when levels grow, so it needs further writes, and it does not know that a small
// delete can free a large value. DeadData measures what is dead (table_samples.h), and compacts
// where that pays. A quiet engine rewrites at most 4 live bytes for each dead one. A busy one
// looks rarely and rewrites at most 1, which leaves the work to RocksDB wherever it keeps up.
//
// wrote() and stop() may be called from any thread, tick() by one at a time.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace kv::storage {

// Parts [first, end) of a family that is divided into parts of equal size, in the order of keys.
struct Stretch {
  std::size_t first = 0;
  std::size_t end = 0;
  bool operator==(const Stretch&) const = default;
};

// What to compact, so that at most `cost` bytes are read for each dead one, and less than one part
// in `cost` stays dead.
std::vector<Stretch> worth_compacting(const std::vector<bool>& is_dead, std::uint64_t part_bytes,
                                      std::int64_t cost);

class DeadData {
 public:
  static constexpr int kQuietTicks = 20;  // between two looks, at least
  static constexpr int kBusyTicks = 300;  // at most

  // The database and its families outlive it. `free_bytes`: null to ask the file system.
  DeadData(rocksdb::DB& db, std::span<rocksdb::ColumnFamilyHandle* const> families,
           std::function<std::uint64_t()> free_bytes);

  // After each commit: how many entries it may have replaced or deleted, and its size.
  void wrote(std::uint64_t entries, std::uint64_t bytes) {
    entries_.fetch_add(entries, std::memory_order_relaxed);
    bytes_.fetch_add(bytes, std::memory_order_relaxed);
  }

  // Once a second. Returns when it has compacted, and says whether it has.
  bool tick();

  void stop() { is_stopping_ = true; }  // cuts the running tick() short, and all later ones

 private:
  struct Family {
    rocksdb::ColumnFamilyHandle* handle;
    // Written since it was last measured on a quiet engine. At first, all may be dead.
    std::uint64_t unseen_entries = std::uint64_t{1} << 32;
  };

  bool reclaim(Family& family, bool is_quiet);
  bool has_room_to_rewrite(std::uint64_t live_bytes) const;

  rocksdb::DB& db_;
  const std::function<std::uint64_t()> free_bytes_;
  std::vector<Family> families_;
  std::atomic<std::uint64_t> entries_ = 0;  // since the last look
  std::atomic<std::uint64_t> bytes_ = 0;    // since the last tick
  std::atomic<bool> is_stopping_ = false;
  std::uint64_t recent_bytes_ = 0;  // halved at each tick
  int ticks_since_look_ = kQuietTicks;
};

}  // namespace kv::storage

// Disks holds the disk of each simulated node, and does to it what a crash or an operator can do.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/observer.h"
#include "node/storage/memory_engine.h"

namespace kv::sim {

// What becomes of a node's disk when the node dies.
enum class Disk {
  kKept,          // only the process died
  kUnsyncedLost,  // power loss: any suffix of the commits that were not synced is gone
  kWiped,
};

class Disks {
 public:
  Disks(const ClusterOptions& options, EventQueue& queue, Observer* observer);

  storage::MemoryEngine& engine(std::size_t node) { return *drives_[node].engine; }
  const storage::MemoryEngine& engine(std::size_t node) const { return *drives_[node].engine; }
  // True if the disk records which node it belongs to.
  bool has_owner(std::size_t node) const;
  // The disk format that its directory is marked with.
  std::uint32_t format(std::size_t node) const { return drives_[node].format; }
  // Of a node that is down: as if its directory had been made with that one.
  void set_format(std::size_t node, std::uint32_t format) { drives_[node].format = format; }
  void set_sync_time(std::size_t node, std::int64_t max_us) { drives_[node].max_sync_us = max_us; }

  void backup(std::size_t node);  // remembers the disk as it is
  // The node is down, and has been backed up: the disk goes back to that. `unseen`: as a snapshot
  // of a whole machine does it, which leaves no trace for the node to find.
  void restore(std::size_t node, bool unseen = false);
  void swap_disks(std::size_t a, std::size_t b);  // both are down

  void lend_copy(std::size_t node, std::size_t of);  // `node` is down; its own disk is put aside
  void take_copy_back(std::size_t node);

  // ---- For Processes and EffectRunner ----

  // A disk is open while its node is up, and cannot be exchanged then.
  void open(std::size_t node) { drives_[node].is_open = true; }
  void close(std::size_t node, Disk disk);
  std::uint64_t boot(std::size_t node) const { return drives_[node].boot; }
  std::uint64_t directory(std::size_t node) const { return drives_[node].directory; }

  // Both return false if the disk has failed.
  bool commit(std::size_t node, const storage::WriteBatch& batch);
  bool sync(std::size_t node);
  // Draws whether a sync takes effect at its start, or only at its end.
  bool draw_sync_at_once() { return rng_.below(2) == 0; }
  std::int64_t draw_sync_us(std::size_t node) { return rng_.between(1, drives_[node].max_sync_us); }

 private:
  struct Drive {
    std::unique_ptr<storage::MemoryEngine> engine;
    bool is_open = false;
    std::uint64_t boot = 1;       // run of the machine: a loss of power starts another
    std::uint64_t directory = 1;  // a restored one is another
    std::uint32_t format = 1;
    std::uint32_t backup_format = 1;
    std::unique_ptr<storage::MemoryEngine> backup;
    std::unique_ptr<storage::MemoryEngine> put_aside;
    std::int64_t max_sync_us = 0;
  };

  void make_empty(Drive& drive) const;

  const ClusterOptions& options_;
  EventQueue& queue_;
  Observer* const observer_;
  Rng rng_;
  std::vector<Drive> drives_;
};

}  // namespace kv::sim

#include "node/core/testing/disks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv::sim {

Disks::Disks(const ClusterOptions& options, EventQueue& queue, Observer* observer)
    : options_(options),
      queue_(queue),
      observer_(observer),
      rng_(stream(options.seed, "disks")),
      drives_(options.shards.size()) {
  for (Drive& drive : drives_) {
    make_empty(drive);
    drive.max_sync_us = options_.max_sync_us;
  }
}

void Disks::make_empty(Drive& drive) const {
  drive.engine = std::make_unique<storage::MemoryEngine>();
  drive.engine->keep_changes(options_.kept_changes);
  drive.format = std::max(options_.core.format, options_.voted_format);
}

void Disks::close(std::size_t node, Disk disk) {
  Drive& drive = drives_[node];
  drive.is_open = false;
  if (KV_PLANTED(kDeathLosesTail) && disk == Disk::kKept) drive.engine->crash(0);
  if (disk == Disk::kUnsyncedLost) {
    // Drawn one after the other: compilers differ in which argument they evaluate first.
    const std::uint64_t torn = rng_.below(200);
    const std::uint64_t kept = rng_.below(drive.engine->unsynced() + 1);
    drive.engine->crash(kept, torn);
    ++drive.boot;
  }
  if (disk == Disk::kWiped) {
    make_empty(drive);
    ++drive.directory;
  }
  if (disk != Disk::kKept && observer_ != nullptr) observer_->on_disk_changed(node);
}

bool Disks::commit(std::size_t node, const storage::WriteBatch& batch) {
  if (!drives_[node].engine->commit(batch).ok()) return false;
  drives_[node].format = std::max(drives_[node].format, batch.format());
  if (observer_ != nullptr && !batch.empty()) observer_->on_commit(node, batch);
  return true;
}

bool Disks::sync(std::size_t node) {
  if (!drives_[node].engine->sync().ok()) return false;
  if (observer_ != nullptr) observer_->on_synced(node);
  return true;
}

bool Disks::has_owner(std::size_t node) const {
  const auto record = drives_[node].engine->get(storage::Family::kMeta, storage::node_key());
  return record.ok() && record->has_value();
}

void Disks::backup(std::size_t node) {
  drives_[node].backup = drives_[node].engine->copy();
  drives_[node].backup_format = drives_[node].format;
}

void Disks::restore(std::size_t node, bool unseen) {
  Drive& drive = drives_[node];
  KV_CHECK(!drive.is_open && drive.backup != nullptr,
           "an operator restores a node that is down, from a backup");
  queue_.note(absl::StrCat("restore ", node));
  drive.engine = drive.backup->copy();
  drive.format = drive.backup_format;
  if (!unseen) ++drive.directory;
  if (observer_ != nullptr) observer_->on_disk_changed(node);
}

void Disks::lend_copy(std::size_t node, std::size_t of) {
  KV_CHECK(!drives_[node].is_open, "only a node that is down gets another disk");
  queue_.note(absl::StrCat("copy ", of, " to ", node));
  drives_[node].put_aside = std::exchange(drives_[node].engine, drives_[of].engine->copy());
}

void Disks::take_copy_back(std::size_t node) {
  KV_CHECK(!drives_[node].is_open, "it refused to start");
  drives_[node].engine = std::move(drives_[node].put_aside);
}

void Disks::swap_disks(std::size_t a, std::size_t b) {
  KV_CHECK(!drives_[a].is_open && !drives_[b].is_open,
           "only disks of nodes that are down can be swapped");
  queue_.note(absl::StrCat("swap ", a, " ", b));
  std::swap(drives_[a].engine, drives_[b].engine);
}

}  // namespace kv::sim

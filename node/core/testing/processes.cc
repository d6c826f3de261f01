#include "node/core/testing/processes.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/ring/topology_codec.h"
#include "node/storage/keys.h"

namespace kv::sim {

void Processes::crash(std::size_t node, Disk disk) {
  queue_.note(absl::StrCat("crash ", node, " ", static_cast<int>(disk)));
  nodes_.drop_cores(node);
  disks_.close(node, disk);
  network_.on_crash(node);
}

Identity Processes::identity(std::size_t node) const {
  return {"sim",
          std::string(nodes_.ring().node_id(index_of(node))),
          nodes_.ring().partitions(),
          absl::StrCat(node, "/", disks_.boot(node)),
          absl::StrCat(disks_.directory(node)),
          absl::StrCat(disks_.directory(node))};
}

// As in node/server/bootstrap.h: a node with an empty directory takes the latest version it hears of.
void Processes::ask_others(std::size_t node) {
  const Ring* latest = &nodes_.configured_ring();
  for (std::size_t peer = 0; peer < nodes_.size(); ++peer)
    if (peer != node && nodes_.is_up(peer) && !network_.is_cut(node, peer) &&
        nodes_.version(peer) > latest->version())
      latest = &nodes_.shown_by(peer);
  if (latest == &nodes_.configured_ring()) return;
  disks_.set_format(node, std::max(disks_.format(node), latest->format()));
  storage::WriteBatch batch;
  batch.put(storage::Family::kMeta, storage::topology_key(), encode_topology(latest->topology()));
  storage::MemoryEngine& engine = disks_.engine(node);
  KV_CHECK(engine.commit(batch).ok() && engine.sync().ok(), "an empty disk works");
}

bool Processes::would_found_again(std::size_t node) const {
  if (options_.members != 1 || node != 0 || !nodes_.has_reformed() || disks_.has_owner(node))
    return false;
  for (std::size_t peer = 1; peer < nodes_.size(); ++peer)
    if (nodes_.is_up(peer) && !network_.is_cut(node, peer) && nodes_.version(peer) > 1 &&
        nodes_.shown_by(peer).is_member(index_of(peer)))
      return false;
  return true;
}

bool Processes::start(std::size_t node, Until until) {
  storage::MemoryEngine& engine = disks_.engine(node);
  if (options_.core.votes && recorded_cluster(engine).value().empty()) ask_others(node);
  const auto claimed = claim(engine, identity(node));
  queue_.note(absl::StrCat(claimed.ok() ? "claimed " : "refused ", node));
  if (!claimed.ok() || until == Until::kClaimed) return false;
  restart(node, claimed->keep_actors, claimed->is_same_directory);
  if (!nodes_.is_up(node)) return false;
  if (until == Until::kRecovered || !record_recovered(engine, identity(node)).ok())
    crash(node, Disk::kKept);
  return nodes_.is_up(node);
}

void Processes::stop(std::size_t node) {
  const absl::Status recorded = record_clean_stop(disks_.engine(node), identity(node));
  if (recorded.ok() && observer_ != nullptr) observer_->on_synced(node);
  crash(node, Disk::kKept);
}

void Processes::restart(std::size_t node, bool keep_actors, bool is_same_disk) {
  queue_.note(absl::StrCat("restart ", node));
  KV_CHECK(!nodes_.is_up(node), "only a node that is down starts");
  disks_.open(node);
  storage::MemoryEngine& engine = disks_.engine(node);
  if (!nodes_.start_cores(node, engine, disks_.format(node), keep_actors, is_same_disk))
    return crash(node, Disk::kKept);
  const bool synced = engine.unsynced() == 0;  // Core::recover() sees to it
  if (synced && observer_ != nullptr) observer_->on_synced(node);
  network_.update_links(node);
  heartbeats_.beat(node);
}

}  // namespace kv::sim

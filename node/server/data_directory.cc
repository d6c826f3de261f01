#include "node/server/data_directory.h"

#include <fstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/server/options.h"

namespace kv {
namespace {

std::string boot_id() {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string id;
  std::getline(file, id);
  return id;
}

}  // namespace

absl::Status DataDirectory::open(const PeerIdentity& self, tls::Setup& setup) {
  if (const absl::Status opened = open_engine(); !opened.ok()) return opened;
  auto cluster = find_cluster(*engine_, options_, self, told_by_, setup);
  if (!cluster.ok()) return cluster.status();
  found_.emplace(*std::move(cluster));
  const absl::Status status = claim_for_node();
  if (status.ok()) log_warnings();
  if (status.ok() || status.message().find(options_.data_dir) == 0) return status;
  return absl::Status(status.code(), absl::StrCat(options_.data_dir, ": ", status.message()));
}

absl::Status DataDirectory::open_engine() {
  identity_.boot_id = boot_id();
  storage::RocksdbOptions rocksdb;
  rocksdb.data_dir = options_.data_dir;
  const MemoryPlan memory = memory_plan(options_.config);
  rocksdb.block_cache_bytes = memory.block_cache;
  rocksdb.write_buffer_bytes = memory.write_buffer_bytes;
  rocksdb.background_jobs = memory.background_jobs;
  rocksdb.change_log_bytes = options_.config.storage.change_log_bytes;
  rocksdb.boot_id = identity_.boot_id;
  rocksdb.expects_data = options_.config.storage.expect_data && !told_by_.has_value();
  auto opened = storage::RocksdbEngine::open(rocksdb);
  const bool asks_nobody = options_.names_members() && options_.config.nodes.size() == 1;
  if (absl::IsFailedPrecondition(opened.status()) && rocksdb.expects_data && asks_nobody &&
      !storage::has_data(options_.data_dir))
    return absl::FailedPreconditionError(absl::StrCat(
        opened.status().message(),
        ". The configuration names no other node: if the cluster has others, also pass --join with "
        "the peer address of one, or this node starts a new cluster"));
  if (!opened.ok()) return opened.status();
  engine_ = *std::move(opened);
  if (!engine_->recovery_note().empty()) log::warn(engine_->recovery_note());
  return absl::OkStatus();
}

absl::Status DataDirectory::claim_for_node() {
  const Ring& ring = found_->ring;
  // A file with other members may be followed, one with another number of partitions may not.
  const std::uint32_t partitions =
      options_.names_members() ? options_.config.partitions : ring.partitions();
  identity_ = {
      found_->cluster,     options_.node, partitions, identity_.boot_id, engine_->directory_found(),
      engine_->directory()};
  const auto made = claim(*engine_, identity_);
  if (!made.ok()) return made.status();
  claimed_ = *made;
  if (!found_->is_configured) return absl::OkStatus();
  return check_placement(*engine_, ring, *ring.find(options_.node));
}

void DataDirectory::log_warnings() const {
  if (claimed_.is_new && options_.names_members() && !told_by_.has_value() &&
      storage::put_aside(options_.data_dir).empty())
    log::warn(
        absl::StrCat(options_.data_dir,
                     ": there is no data here, so the node begins empty. If it had some, stop "
                     "it now and look whether its disk is mounted"));
  if (!claimed_.is_new && !claimed_.keep_actors)
    log::warn(
        "what this node last wrote may not be here (an unclean stop and a restart of the machine, "
        "a failed sync, or a directory that was restored or copied): taking new actors");
  if (options_.names_members() &&
      options_.config.replicas != found_->ring.topology().replicas_wished)
    log::warn(absl::StrCat("the configuration says replicas = ", options_.config.replicas,
                           " and the cluster has ", found_->ring.topology().replicas_wished,
                           ", which counts: `kv cluster plan --replicas` changes it"));
}

// Whether others have what this node had.
absl::Status DataDirectory::check_rebuildable(const std::string& what) const {
  if (!found_.has_value() && !options_.join.empty()) return absl::OkStatus();  // they say so
  const auto configured = make_ring(options_.config);
  const Ring& known = found_.has_value() ? found_->ring : *configured;
  if (*known.offered().begin() < 2)  // n() is among them
    return absl::DataLossError(
        absl::StrCat(what,
                     ". This cluster keeps one replica of its keys, or of those of some buckets, "
                     "so there is nothing to "
                     "rebuild them from, and the directory is left as it is: restore a backup"));
  return absl::OkStatus();
}

absl::Status DataDirectory::leave_damaged(const absl::Status& damage) {
  const std::string what(damage.message());
  if (const absl::Status rebuildable = check_rebuildable(what); !rebuildable.ok())
    return rebuildable;
  engine_.reset();
  const auto kept = storage::move_aside(options_.data_dir);
  if (absl::IsFailedPrecondition(kept.status())) return kept.status();  // another process has it
  if (!kept.ok())
    return absl::DataLossError(
        absl::StrCat(what, ". It could not be put aside: ", std::string(kept.status().message())));
  log::error(absl::StrCat("DAMAGE: ", what, ". It has been moved to ", *kept,
                          " as it is. The node starts empty and takes everything from an in-sync "
                          "replica. Once `kv converged` succeeds, remove what was moved"));
  return absl::OkStatus();
}

}  // namespace kv

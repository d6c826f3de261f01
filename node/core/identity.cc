#include "node/core/identity.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/ring/recovery.h"
#include "node/storage/journal.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

absl::Status write(storage::Engine& engine, const Identity& identity, const std::string& boot_id,
                   bool clean) {
  storage::WriteBatch batch;
  batch.put(storage::Family::kMeta, storage::node_key(),
            storage::encode_node({identity.cluster, identity.node, identity.partitions, boot_id,
                                  clean, identity.directory}));
  const absl::Status status = engine.commit(batch);
  return status.ok() ? engine.sync() : status;
}

absl::Status check_owner(const storage::NodeState& state, const Identity& identity) {
  if (state.cluster != identity.cluster)
    return absl::FailedPreconditionError(absl::StrCat("the data directory belongs to cluster \"",
                                                      state.cluster, "\", not to \"",
                                                      identity.cluster, "\""));
  bool is_own = state.id == identity.node;
  if (KV_PLANTED(kForeignDisk)) is_own = true;
  if (!is_own)
    return absl::FailedPreconditionError(absl::StrCat("the data directory belongs to node ",
                                                      state.id, ", not to ", identity.node,
                                                      "; give each node a directory of its own"));
  if (state.partitions != identity.partitions)
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory was made for ", state.partitions,
                     " partitions and the configuration says ", identity.partitions,
                     "; the number is fixed when a cluster is created"));
  return absl::OkStatus();
}

bool is_among_members(const Topology& topology, const std::string& id) {
  return std::any_of(topology.members.begin(), topology.members.end(),
                     [&](const Member& member) { return member.id == id; });
}

bool has_known(const Topology& topology, const std::string& id) {
  return is_among_members(topology, id) ||
         std::find(topology.removed.begin(), topology.removed.end(), id) != topology.removed.end();
}

}  // namespace

absl::StatusOr<std::string> recorded_cluster(const storage::Engine& engine) {
  const auto bytes = engine.get(storage::Family::kMeta, storage::node_key());
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::string();
  const auto state = storage::decode_node(**bytes);
  if (!state.ok()) return state.status();
  return state->cluster;
}

absl::StatusOr<Claim> claim(storage::Engine& engine, const Identity& identity) {
  auto bytes = engine.get(storage::Family::kMeta, storage::node_key());
  if (!bytes.ok()) return bytes.status();
  Claim claim{!bytes->has_value(), false};
  if (bytes->has_value()) {
    const auto state = storage::decode_node(**bytes);
    if (!state.ok()) return state.status();
    const absl::Status owner = check_owner(*state, identity);
    if (!owner.ok()) return owner;
    const bool same_boot = !identity.boot_id.empty() && state->boot_id == identity.boot_id;
    claim.is_same_directory = state->directory == identity.directory_found;
    claim.keep_actors = (state->clean_shutdown || same_boot) && claim.is_same_directory;
  }
  // A copy stays one until its replicas have noted that, also if this start dies.
  Identity taken = identity;
  if (!claim.is_same_directory) taken.directory = "a copy";
  const absl::Status written =
      write(engine, taken, claim.keep_actors ? identity.boot_id : "", false);
  if (!written.ok()) return written;
  return claim;
}

absl::Status check_placement(const storage::Engine& engine, const Ring& ring, NodeIndex self) {
  std::uint64_t keys = 0;
  std::uint64_t partitions = 0;
  storage::StoredJournal journal;
  absl::Status damaged = journal.read(engine);
  if (!damaged.ok()) return absl::IsDataLoss(damaged) ? absl::OkStatus() : damaged;
  const std::string prefix = storage::replica_prefix();
  const absl::Status status = engine.scan(
      storage::Family::kMeta, prefix, storage::prefix_end(prefix), [&](auto key, auto value) {
        auto state = storage::decode_replica(value);
        damaged = state.status();
        if (!state.ok()) return false;
        const Partition partition = storage::partition_of_replica_key(key);
        journal.extend(partition, *state);
        const bool is_here =
            partition.value < ring.all_partitions() && ring.is_replica(partition, self);
        if (is_here || state->live_keys == 0) return true;
        keys += state->live_keys;
        ++partitions;
        return true;
      });
  if (!status.ok()) return status;
  if (!damaged.ok()) return absl::OkStatus();  // for whoever recovers the replica to say
  if (keys == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the data directory holds ", keys, " keys in ", partitions,
      " partitions that this configuration gives to other nodes only, so nobody would find them. "
      "Start the node with the configuration that it had, save everything "
      "with `kv export --all`, and import it into a new cluster"));
}

Kinship kinship(const Topology& own, const Topology& of_peer, const std::string& self) {
  if (!descends_from(of_peer, own)) return Kinship::kNothingNew;
  const bool is_later = of_peer.version > own.version;
  const bool is_alone = own.members.size() == 1 && is_among_members(own, self);
  // Version 1 is only what some file says.
  if (is_alone && of_peer.version > 1 && of_peer.members.size() > 1 &&
      is_among_members(of_peer, self)) {
    const auto is_stranger = [&](const Member& member) { return !has_known(own, member.id); };
    if (is_later || std::any_of(of_peer.members.begin(), of_peer.members.end(), is_stranger))
      return Kinship::kTrueCluster;
  }
  if (of_peer.partitions != own.partitions) return Kinship::kNothingNew;  // no version changes that
  // A later version of the same history remembers every member. A node that only its own file names is not one yet.
  const bool was_admitted = is_among_members(own, self) && (is_alone || own.version > 1);
  return is_later && (!was_admitted || has_known(of_peer, self)) ? Kinship::kLater
                                                                 : Kinship::kNothingNew;
}

absl::Status record_recovered(storage::Engine& engine, const Identity& identity) {
  return write(engine, identity, identity.boot_id, false);
}

absl::Status record_clean_stop(storage::Engine& engine, const Identity& identity) {
  const absl::Status synced = engine.sync();
  return synced.ok() ? write(engine, identity, identity.boot_id, true) : synced;
}

}  // namespace kv

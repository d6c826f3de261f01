// Whose data a directory holds, and whether everything that its owner ever issued is still in it. If something may be
// missing, the replicas take new actors: with the old ones they could issue a dot that other replicas know for another write.
//
// Not thread-safe: called before the first shard starts and after the last has stopped.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "node/ring/ring.h"
#include "node/storage/engine.h"

namespace kv {

struct Identity {
  std::string cluster;
  std::string node;
  std::uint32_t partitions = 0;
  std::string boot_id;  // of the machine's current run; empty: unknown
  // What tells this directory from every copy of it: as it was found, and as it is from now on.
  std::string directory_found = {};
  std::string directory = {};
};

struct Claim {
  bool is_new = false;  // the directory was empty
  // Nothing issued can have been lost: this is the very directory that was left, after a clean stop, or after the death of the
  // process in this same boot.
  bool keep_actors = false;
  // Not restored or copied: it is in its latest state, but for what a loss of power may have taken.
  bool is_same_directory = true;
};

// Whose data the directory holds; empty: it is new.
absl::StatusOr<std::string> recorded_cluster(const storage::Engine& engine);

// Takes the directory for `identity`, and records that it is in use. Where actors are not kept, a start that dies before
// record_recovered() leaves a directory whose actors are not kept either. FAILED_PRECONDITION when it belongs to another
// cluster or node, or was made with another number of partitions: the text says which.
absl::StatusOr<Claim> claim(storage::Engine& engine, const Identity& identity);

// FAILED_PRECONDITION when the directory holds keys that the ring gives to other nodes only: nobody would find them any more.
absl::Status check_placement(const storage::Engine& engine, const Ring& ring, NodeIndex self);

// What the topology of a peer is to the one that this node has.
enum class Kinship {
  kNothingNew,  // not later, of a region that was given up, or of a cluster that never had this node
  kLater,
  // This node is the only member of its own, and a member of that one. The only member decides every next version itself, so the two have
  // different histories: the node has lost its disk, or has an old copy of it, and has served as a cluster of its own.
  kTrueCluster,
};
Kinship kinship(const Topology& own, const Topology& of_peer, const std::string& self);

// Records that every replica has been recovered, and a new actor is on disk where the old one was not kept: from now on this
// boot and this directory speak for the actors.
absl::Status record_recovered(storage::Engine& engine, const Identity& identity);

// Records an orderly stop, as the last change before the engine is closed: everything is on disk.
absl::Status record_clean_stop(storage::Engine& engine, const Identity& identity);

}  // namespace kv

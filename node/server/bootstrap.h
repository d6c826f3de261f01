// Which cluster a node finds itself in when it starts, and what it does when that turns out to be wrong.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "node/api/peer/link.h"
#include "node/ring/ring.h"
#include "node/runtime/config/config.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/server/server.h"

namespace kv {

struct Bootstrap {
  std::string cluster;
  Ring ring;
  bool is_configured = false;  // the ring is from this node's file, not from a later version
  PeerIdentity told_by{};      // if it has just been told
};

absl::StatusOr<Ring> make_ring(const Config& config);

// Blocks until the names resolve at which the node listens. A container's name may appear
// only after it has started.
void await_names(const ServerOptions& options);

// As its disk says. With an empty one: as others say, if they know of a later version than the file, or of none with this node in it; else
// as the file says. With `join` or `asks_peers` it waits for a member instead, unless it is a founder. What others said is kept on the disk.
// `told_by`: a member that has said it already, so that nobody is asked. Blocks, and opens connections to others.
//
// A new directory gets the latest disk format, unless a node that answers writes an older one: a
// cluster that has not been upgraded can still go back after a node was added or rebuilt.
// The only member of a new cluster needs no vote: its first topology has that format. So has that of
// a cluster with regions.
absl::StatusOr<Bootstrap> find_cluster(storage::RocksdbEngine& engine, const ServerOptions& options,
                                       const PeerIdentity& self,
                                       const std::optional<PeerIdentity>& told_by,
                                       tls::Setup& setup);

// A member that the node's options should name. Null: with an empty directory the node would find
// its cluster, or would not start.
const Member* member_to_name(const ServerOptions& options, const Ring& ring);

// Moves the data of a node that has served alone to DIR.alone, or DIR/alone for a mount point, and returns where it is.
absl::StatusOr<std::string> put_away_own_data(const std::string& data_dir);

}  // namespace kv

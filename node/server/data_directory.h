// The node's data directory: opens it, finds the cluster, and claims the directory for this node.
//
// Not thread-safe; nothing changes after the start.
#pragma once

#include <memory>
#include <optional>

#include "node/core/identity.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/server/bootstrap.h"
#include "node/server/server.h"

namespace kv {

class DataDirectory {
 public:
  // `options` outlive it. `told_by`: as for find_cluster().
  DataDirectory(const ServerOptions& options, std::optional<PeerIdentity> told_by)
      : options_(options), told_by_(std::move(told_by)) {}

  // DATA_LOSS: the directory as a whole is damaged. Blocks, and may connect to other nodes.
  absl::Status open(const PeerIdentity& self, tls::Setup& setup);

  // Closes the engine and moves the damaged directory aside, so that open() starts empty. Fails
  // where no other node has the data.
  absl::Status leave_damaged(const absl::Status& damage);

  // After open().
  storage::RocksdbEngine& engine() const { return *engine_; }
  const Bootstrap& found() const { return *found_; }
  const Identity& identity() const { return identity_; }
  const Claim& claimed() const { return claimed_; }

 private:
  absl::Status open_engine();
  absl::Status claim_for_node();
  void log_warnings() const;
  absl::Status check_rebuildable(const std::string& what) const;

  const ServerOptions& options_;
  const std::optional<PeerIdentity> told_by_;
  std::unique_ptr<storage::RocksdbEngine> engine_;
  std::optional<Bootstrap> found_;
  Identity identity_;
  Claim claimed_;
};

}  // namespace kv

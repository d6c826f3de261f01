// A part of the source that has its own stream of writes: a master of a Redis Cluster with its
// slots, or a standalone server with all keys.
#pragma once

#include "client/cli/commands/migrate/server.h"
#include "client/cli/commands/migrate/slot_map.h"

namespace kv::cli::migrate {

// A point in a shard's stream of writes.
struct Position {
  std::string history{};  // the replication id
  std::int64_t offset = 0;
};

// The error that ends a migration whose source is resharded. The streams of two shards have no
// common order, so the DEL of a moved key could overtake its RESTORE.
Fatal slots_have_moved();

class Shard {
 public:
  // The replies to some reads, each with the offset at which it was true.
  struct Observation {
    std::vector<Reply> replies{};
    std::vector<std::int64_t> offsets{};
  };

  // A standalone server has no `slots`. In a cluster, the shard connects to whichever of the
  // endpoints is the master, so it follows a failover.
  Shard(std::vector<Endpoint> endpoints, const std::optional<SlotSet>& slots,
        const Dialogue& dialogue);

  Server& server() { return server_; }
  // The slot ranges, which stay the same through a failover. Empty for a standalone server.
  const std::string& id() const { return id_; }
  bool is_in_cluster() const { return slots_.has_value(); }
  bool owns(const std::string& key) const;
  Words own_keys(Words keys) const;

  // Also checks the slots, and throws Fatal if they have changed.
  Position position();
  // Only for a shard of a cluster. Throws Fatal likewise.
  ClusterView view();

  // Runs reads of single keys in one round trip. Adjacent reads of a key get the same offset.
  // Throws Broken if the server's replication id is no longer `history`.
  Observation observe(std::uint64_t database, const std::vector<Words>& reads,
                      const std::string& history);
  // Reads whole keys in the same way, in pages of bounded size.
  void read(std::uint64_t database, const Words& keys, const std::string& history,
            const std::function<void(const KeyCopy&, std::int64_t offset)>& take);

 private:
  using Groups = std::vector<std::vector<Words>>;

  // Both return, for each group, the replies to its reads and then that to INFO replication.
  std::vector<std::vector<Reply>> read_in_transactions(std::uint64_t database,
                                                       const Groups& groups);
  std::vector<std::vector<Reply>> read_between_writes(std::uint64_t database, const Groups& groups);

  const std::optional<SlotSet> slots_;
  const std::string id_;
  Server server_;
};

}  // namespace kv::cli::migrate

// The source of a migration: one server, or all masters of a Redis Cluster.
#pragma once

#include <deque>
#include <set>
#include "client/cli/commands/migrate/shard.h"

namespace kv::cli::migrate {

class Source {
 public:
  // For a cluster, the endpoint may be any node. The others get the same login. Throws Fatal.
  Source(const Endpoint& endpoint, DatabaseMap databases, const Dialogue& dialogue);

  std::deque<Shard>& shards() { return shards_; }

  // The number of keys in each database that has some: in the chosen databases, and in all.
  std::map<std::uint64_t, std::uint64_t> key_counts();
  std::map<std::uint64_t, std::uint64_t> all_key_counts();

  // The code of the function libraries of all shards by name, or nothing if a shard does not tell.
  std::optional<std::map<std::string, std::string>> libraries();
  // The names of the libraries whose code differs between the shards.
  std::set<std::string> disputed_libraries();

  // Throws Fatal if the slots of a cluster have moved.
  void check_slots();
  // Also throws Fatal if clients may be writing to a server that the migration has not followed.
  void check_is_current();

 private:
  const DatabaseMap databases_;
  std::deque<Shard> shards_;
};

}  // namespace kv::cli::migrate

// KeyPlaces finds the storage key and the partition for the name that a test gives to a key.
#pragma once

#include <string>

#include "node/core/testing/cluster_options.h"

namespace kv::sim {

// The storage key that a name means: "k" a key in a bucket of policy lww, "siblings:k" one of policy siblings, and so on. What
// begins with "catalog:" is of policy siblings and belongs to the partition that every node has. What begins with "few:" or "many:"
// is of policy lww, in a bucket of the smallest or greatest number of replicas that the cluster offers.
std::string stored(const std::string& name);

// Where a storage key belongs.
struct Place {
  std::string key;
  Partition partition;
};

class KeyPlaces {
 public:
  // The configured ring is enough, because the partition of a key never changes.
  KeyPlaces(const ClusterOptions& options, const Ring& ring) : options_(options), ring_(ring) {}

  Place place(const std::string& key) const;  // of what the name means
  Partition partition_of(const std::string& key) const { return place(key).partition; }
  Partition home_of(const std::string& storage_key) const;
  Partition partition_of_redis(const std::string& key) const;
  std::string stored_by_redis(const std::string& key) const;  // what its storage keys begin with

 private:
  const ClusterOptions& options_;
  const Ring& ring_;
};

}  // namespace kv::sim

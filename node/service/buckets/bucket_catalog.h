// Reads and writes of the catalog, the partition that every node holds (ring.h). Writes wait for the
// disks. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/service/buckets/catalog_entry.h"
#include "node/service/shard_tasks.h"

namespace kv {

class BucketCatalog {
 public:
  // Both outlive it.
  BucketCatalog(const Shards& shards, const Ring& ring) : shards_(shards), ring_(ring) {}

  // The entry of a bucket's name.
  Task<ClientReadReply> read(const std::string& name, Level level, Instant deadline) const;
  Task<WriteResult> write(const std::string& name, std::optional<std::string> value,
                          std::optional<Token> token, Instant deadline,
                          Level level = Level::kQuorum) const;
  // Deletes the version that this node has written, and no other.
  Task<WriteResult> withdraw(const std::string& name, Dot own, Instant deadline) const;
  // Returns the entries of all names.
  Task<ValueOrFailure<std::vector<CatalogEntry>>> read_all(Level level, Instant deadline) const;

  // Other keys of the catalog.
  Task<ClientReadReply> scan(std::string from, std::string end, Level level,
                             Instant deadline) const;
  Task<WriteResult> write_key(std::string storage_key, std::optional<std::string> value,
                              std::optional<Token> token, Instant deadline,
                              Level level = Level::kQuorum) const;

 private:
  const Shards& shards_;
  const Ring& ring_;
};

}  // namespace kv

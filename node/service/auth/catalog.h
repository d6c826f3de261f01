// Reads and writes the records of users in the catalog, the partition that every node holds.
//
// Each function calls back exactly once, on any thread. Thread-safe.
#pragma once

#include <functional>
#include <vector>

#include "node/ring/ring.h"
#include "node/runtime/shard/shard.h"
#include "node/service/auth/records.h"

namespace kv::auth {

class Catalog {
 public:
  using ReadDone = std::function<void(ClientReadReply all)>;
  using WriteDone = std::function<void(const v1::Failure&)>;

  // `shards` outlive it.
  Catalog(const Shards& shards, const Ring& ring)
      : partition_(ring.catalog()), shard_(shards.of(partition_)) {}

  // What was read here stands as long as this number does.
  std::uint64_t changes() const { return shard_.catalog_changes(); }

  // No replica answers that is damaged, or began empty and has not caught up.
  void read(Level level, Instant deadline, const ReadDone& done) const {
    read_from(Records::prefix(), {}, level, deadline, done);
  }

  // One after another. If a later one fails, the outcome is unknown.
  void write(const std::vector<Records::Write>& writes, Level level, Instant deadline,
             const WriteDone& done) const;

 private:
  void read_from(std::string from, std::vector<ReadItem> found, Level level, Instant deadline,
                 const ReadDone& done) const;

  const Partition partition_;
  Shard& shard_;
};

}  // namespace kv::auth

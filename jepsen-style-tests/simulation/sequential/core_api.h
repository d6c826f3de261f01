// The key-value API on a simulated cluster. The simulator runs only the core, so this class does what
// node/service does in a real node: it names storage keys, and encodes tokens and the session.
#pragma once

#include "jepsen-style-tests/checkers/sequential/operation.h"
#include "node/causality/session_codec.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class CoreApi {
 public:
  // With `has_delete_leaves`, a set or map is deleted as DeleteLeaves does it. Otherwise it is deleted
  // as by a client of an older node.
  CoreApi(Cluster& cluster, bool has_delete_leaves)
      : cluster_(cluster), has_delete_leaves_(has_delete_leaves) {}

  // Lets time pass until the answer comes. An answer that `is_lost` does not advance the session.
  sequential::Answer send(const sequential::Operation& operation, std::int64_t timeout_ms,
                          bool is_lost = false);

 private:
  sequential::Answer execute(const sequential::Operation& operation);
  sequential::Answer get(const sequential::Operation& operation);
  sequential::Answer write(const sequential::Operation& operation,
                           std::optional<std::string> sent_value = {});
  sequential::Answer put_merged(sequential::Operation operation);
  // Adds the writes that the read has seen to `seen`, unless that is null.
  sequential::Answer read_rows(const sequential::Operation& operation, Clock* seen = nullptr);
  sequential::Answer count(const sequential::Operation& operation);
  sequential::Answer clear(sequential::Operation operation);

  std::optional<Clock> needs_for(const sequential::Operation& operation, Partition partition) const;
  void note_read(Partition partition, const ClientReadReply& reply);
  Place place_of(const sequential::Operation& operation) const;
  const ClientReadReply& await_read(std::uint64_t id);

  Cluster& cluster_;
  const bool has_delete_leaves_;
  Session session_;
  std::int64_t timeout_ms_ = 0;  // of the current operation
  // The client's wall clock at the first attempt of the latest operation, and that operation's number.
  WallMs first_sent_;
  std::uint64_t number_ = 0;
};

}  // namespace kv::sim

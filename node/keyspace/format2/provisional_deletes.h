// Before format 3, a write to an expired key is preceded by a *provisional* lazy delete
// (lazy_delete.h), because another replica may have renewed the key concurrently. It *holds* while the
// expiry that caused it is stored, and no later expiry was set without knowledge of the delete.
// Otherwise the key was alive, and its versions are visible again.
//
// While a delete is provisional, nothing that it hides is deleted or overwritten. Once every replica
// has it, no concurrent renewal can still arrive, and it is made final or withdrawn. Not thread-safe.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/deletes/lazy_deletes.h"

namespace kv::format2 {

// The writer of a provisional delete decides it. Other replicas do so after this delay, in case that
// node is gone.
constexpr std::int64_t kPeersDecideAfterMs = 30'000;

// Returns what the provisional writes of the delete hide, and sets its `holding` and `is_undecided`.
absl::StatusOr<Hidden> evaluate_provisional(const Replica& replica, const LeafReader& leaves,
                                            const storage::View& view, LazyDelete& lazy_delete);

// Returns the write that replaces an evaluated delete by a final one, or by none if it hides nothing.
KeyWrite decision_on(const LazyDelete& lazy_delete);

// Writes the provisional deletes of one replica. Every `name` is the stored name of a Redis key.
class ProvisionalDeletes {
 public:
  ProvisionalDeletes(Replica& replica, const LazyDeletes& lazy_deletes)
      : replica_(replica), lazy_deletes_(lazy_deletes) {}

  // True if the replica has peers, all of them understand provisional deletes, and neither the key
  // nor the partition has reached its limit of lazy deletes.
  // Precondition: hidden_in_key() was called for the key.
  bool may_delete_provisionally(const storage::Bucket& database, const std::string& name) const;
  // Hides all known versions of a key that expired at `expired`, by the version with dot `expiry`.
  absl::StatusOr<Delta> delete_provisionally(Transaction& tx, HlcClock& hlc,
                                             const storage::Bucket& database,
                                             const std::string& name, Dot expiry, WallMs expired);
  // Must precede each new expiry of a key. Writes the key's provisional delete again if a peer could
  // otherwise mistake that expiry for a concurrent renewal. Appends to `deltas`, which holds the
  // command's writes so far. Precondition: hidden_in_key() was called for the key.
  absl::Status repeat_provisional_delete(Transaction& tx, HlcClock& hlc,
                                         const storage::Bucket& database, const std::string& name,
                                         std::vector<Delta>& deltas);
  // Records whether a peer's release understands provisional deletes. By default it does.
  void set_peer_supports_provisional(NodeIndex peer, bool supports);

  // Returns the provisionally hidden versions of `stored` that the write must not supersede.
  Clock spared_by(std::string_view leaf, const KeyWrite& write, const Object& stored) const;

 private:
  Replica& replica_;
  const LazyDeletes& lazy_deletes_;
  std::set<NodeIndex> peers_without_provisional_;
};

}  // namespace kv::format2

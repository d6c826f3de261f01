// What a replica knows about another replica of its partition.
#pragma once

#include <cstdint>
#include <optional>

#include "node/base/time.h"
#include "node/causality/clock.h"

namespace kv {

struct PeerClock {
  Clock applied;  // The dots that the peer is known to have processed.
  Clock durable;  // The part of `applied` that survives a power loss at the peer.

  // The peer's last report of its whole clocks, kept until this replica has all of its dots.
  struct Statement {
    Clock applied;
    Clock durable;
  };
  std::optional<Statement> stated;
  // The durable part of the last statement that this replica has caught up with. No write that the
  // peer made before it knew these dots can still arrive.
  Clock settled;

  // Whether the peer was neither corrupt nor rebuilding, according to its last report.
  bool is_in_sync = true;
  // When the last report arrived, if the peer was in sync then.
  std::optional<Instant> in_sync_at;
  // When the last report arrived, if the peer was not corrupt then. It may have been rebuilding.
  std::optional<Instant> intact_at;

  // A topology version. All that the peer held when it first reported under that version is on this
  // node's disk.
  std::uint64_t covered_since = 0;
  // The peer's clock under a later version, which becomes `covered_since` once it is durable here.
  struct Held {
    std::uint64_t version = 0;
    Clock clock;
  };
  std::optional<Held> to_be_covered;
};

}  // namespace kv

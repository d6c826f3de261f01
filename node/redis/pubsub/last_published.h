// What a shard remembers of the publications that it has sent and received (peer_pubsub.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "node/base/time.h"
#include "node/messages/message.h"
#include "node/redis/pubsub/publish_queue.h"

namespace kv {

struct LastPublished {
  using Series = std::pair<Partition, PublicationKind>;
  // The numbers of the last ones; of those received, by the node that has published them.
  std::map<Series, std::uint64_t> sent;
  std::map<std::pair<NodeIndex, Series>, std::uint64_t> received;

  // In other regions; of several in one the first counts.
  std::map<NodeIndex, PublishQueue> relays;

  // Of publications from other regions that were missed.
  struct Report {
    Instant at = kNever;
    Instant not_before{};
  };
  std::map<PublicationKind, Report> reports;
  Instant started_at = kNever;

  Instant next_report() const {
    Instant next = kNever;
    for (const auto& [kind, report] : reports) next = std::min(next, report.at);
    return next;
  }
};

}  // namespace kv

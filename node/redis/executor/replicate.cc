#include "node/redis/executor/replicate.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/base/simulation.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/redis/executor/traits.h"

namespace kv {

void push_deltas(Step& step, const Replicas& replicas, CommandTask& task, std::vector<Delta> deltas,
                 bool needs_no_acks) {
  for (std::size_t i = 0; i < deltas.size(); ++i) {
    Delta& delta = deltas[i];
    task.wrote = delta.version.dot;
    if (!needs_no_acks) task.dots.add(task.wrote);
    if (task.epoch != 0 && !delta.version.value.has_value()) task.removed.join(delta.context);
    if (const auto segment = layout::segment_in(delta.key);
        segment.has_value() && delta.version.value.has_value() &&
        !replicas.at(task.partition).is_stable(segment->base))
      task.bases.add(segment->base);
    // Otherwise the delta is urgent: the reply, or the client's next command, waits for it.
    delta.answered = needs_no_acks && !task.route.from.has_value();
    delta.wants_durable = task.durability == Durability::kDisk;
    delta.is_bulk = task.progress.has_begun() || task.progress.wrote_in_parts;
    delta.goes_to_all = spans_regions(task);
    delta.has_next = i + 1 < deltas.size();
    if (KV_PLANTED(kHalfOfACommand)) delta.has_next = false;
    step.outbox.wants_sync |= delta.wants_durable;
    step.outbox.pushes.emplace_back(task.partition, std::move(delta));
  }
}

void request_exchanges(Step& step, const PeerStates& peer_states, const Replica& here,
                       bool all_regions) {
  KV_MARK(kCommandFetched);
  auto& exchanges = step.outbox.exchanges;
  for (const auto& [peer, clock] : here.peers()) {
    const std::pair<Partition, NodeIndex> exchange{here.partition(), peer};
    if (peer_states.is_up(peer) && (all_regions || peer_states.is_near(peer)) &&
        std::find(exchanges.begin(), exchanges.end(), exchange) == exchanges.end())
      exchanges.push_back(exchange);
  }
}

}  // namespace kv

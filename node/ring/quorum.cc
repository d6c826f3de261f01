#include "node/ring/quorum.h"

#include <iterator>

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

void NodeSet::add(NodeIndex node) {
  if (KV_PLANTED(kReplicaCountedTwice) && has(node)) nodes_.push_back(node);
  if (!has(node)) nodes_.push_back(node);
}

std::size_t NodeSet::count_of(const std::vector<NodeIndex>& list) const {
  return static_cast<std::size_t>(std::count_if(nodes_.begin(), nodes_.end(), [&](NodeIndex node) {
    return std::find(list.begin(), list.end(), node) != list.end();
  }));
}

Quorum::Quorum(const Ring& ring, Partition partition, Level level, Durability durability,
               std::optional<NodeIndex> origin)
    : ring_(&ring),
      partition_(partition),
      level_(level),
      durability_(durability),
      origin_(origin.value_or(NodeIndex{})),
      needed_(needed_of(ring.replicas(partition))) {
  KV_CHECK(level != Level::kLocal || origin.has_value(), "LOCAL is local to some node");
}

bool Quorum::is_near(NodeIndex node) const {
  if (KV_PLANTED(kLocalCountsFar)) return true;
  return ring_->is_near(node, origin_);
}

// A region without replicas needs one, and so never has enough.
std::size_t Quorum::needed_of(const std::vector<NodeIndex>& list) const {
  return kv::needed(level_,
                    level_ == Level::kLocal ? ring_->near(list, origin_).size() : list.size());
}

Quorum Quorum::for_read(const Ring& ring, Partition partition, Level level,
                        std::optional<NodeIndex> origin) {
  Quorum quorum(ring, partition, level, Durability::kOs, origin);
  quorum.is_read_ = true;
  if (KV_PLANTED(kReadQuorumOffByOne) && level == Level::kQuorum && quorum.needed_ > 1)
    --quorum.needed_;
  if (KV_PLANTED(kLocalReadAsksTooFew) && level == Level::kLocal && quorum.needed_ > 1)
    --quorum.needed_;
  return quorum;
}

void Quorum::acknowledge(NodeIndex node, Durability reached) {
  if (counts(reached) && is_counted(node)) nodes_.add(node);
}

bool Quorum::would_suffice(const NodeSet& nodes) const {
  if (is_read_) return nodes.count() >= needed_;
  const auto enough_of = [&](const std::vector<NodeIndex>& list) {
    return nodes.count_of(list) >= needed_of(list);
  };
  const Move* const move = ring_->move_of(partition_);
  if (move == nullptr) return enough_of(ring_->replicas(partition_));
  const bool is_old_enough = enough_of(ring_->sources(partition_));
  const bool is_new_enough = enough_of(ring_->targets(partition_));
  if (move->phase == Phase::kCopying) return is_old_enough;
  if (KV_PLANTED(kWriteToOldOnly)) return is_old_enough;
  if (KV_PLANTED(kWriteToNewOnly)) return is_new_enough;
  // From joining on, a write must be found by a read of the old replicas, and by one of the new.
  return is_old_enough && is_new_enough;
}

bool Quorum::would_suffice(absl::FunctionRef<bool(NodeIndex)> would) const {
  NodeSet nodes;
  for (const NodeIndex node : ring_->holders(partition_))
    if (is_counted(node) && would(node)) nodes.add(node);
  return would_suffice(nodes);
}

std::uint32_t Quorum::acks_of(const NodeSet& nodes) const {
  const Move* const move = ring_->move_of(partition_);
  std::size_t acks = nodes.count_of(ring_->sources(partition_));
  if (move != nullptr && move->phase != Phase::kCopying)
    acks = std::min(acks, nodes.count_of(ring_->targets(partition_)));
  return static_cast<std::uint32_t>(acks);
}

RegionalMajority::RegionalMajority(const Ring& ring, Partition partition, NodeIndex member)
    : old_(ring.near(ring.sources(partition), member)) {
  if (const Move* move = ring.move_of(partition); move != nullptr && move->phase != Phase::kCopying)
    new_ = ring.near(ring.targets(partition), member);
  std::sort(old_.begin(), old_.end());
  std::sort(new_.begin(), new_.end());
  if (new_ == old_) new_.clear();
}

bool RegionalMajority::is_met(absl::FunctionRef<bool(NodeIndex)> counts) const {
  const auto has_most_of = [&](const NearNodes& nodes) {
    return nodes.empty() ||
           2 * std::count_if(nodes.begin(), nodes.end(), counts) > std::ssize(nodes);
  };
  return !(old_.empty() && new_.empty()) && has_most_of(old_) && has_most_of(new_);
}

NearNodes RegionalMajority::voters() const {
  NearNodes all;
  std::set_union(old_.begin(), old_.end(), new_.begin(), new_.end(), std::back_inserter(all));
  return all;
}

}  // namespace kv

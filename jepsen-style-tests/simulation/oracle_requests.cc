// What the oracle knows of what clients sent and were told.
#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

// Not needed() of the core, which a planted bug may have made wrong.
std::size_t replicas_of(Level level, std::size_t n) {
  return level == Level::kOne ? 1 : level == Level::kAll ? n : n / 2 + 1;
}

}  // namespace

// Whether its values are stored as they were put, each once.
bool Oracle::keeps_values(std::string_view storage_key) {
  return !storage::policy_of(storage_key).takes_numbers() && !storage::is_strict(storage_key) &&
         PolicyKind{storage_key.front()} != PolicyKind::kRedis;
}

void Oracle::sent(const std::string& value, const Clock* token) {
  Fate& fate = values_[value];
  if (token != nullptr) fate.token = *token;
}

bool Oracle::exists_for_sure(const std::string& storage_key) {
  const OfKey* key = find(storage_key);
  if (lost_something_ || key == nullptr || key->deleted) return false;
  const auto& replicas = cluster_->ring().replicas(key->partition);
  return std::all_of(replicas.begin(), replicas.end(),
                     [&](NodeIndex node) { return key->digest(node.value) != 0; });
}

void Oracle::not_applied(const std::string& value) {
  Fate& fate = values_[value];
  fate.refused = true;
  if (!fate.dots.empty())
    violate(Check::kNotAppliedIsNot,
            absl::StrCat(value, " is stored as ", to_string(fate.dots.front()),
                         " and was answered with \"not applied\""));
}

std::size_t Oracle::needed_of(const std::vector<NodeIndex>& replicas, Reach reach) const {
  const auto counted = std::count_if(replicas.begin(), replicas.end(),
                                     [&](NodeIndex node) { return is_counted(node.value, reach); });
  return replicas_of(reach.level, static_cast<std::size_t>(counted));
}

void Oracle::acknowledged(const std::string& storage_key, const WriteResult& result, Level level,
                          Durability durability, std::size_t before, std::size_t asked) {
  const Reach reach{level, asked};
  OfKey& key = of(storage_key);
  const Ring& ring = cluster_->ring();
  Acknowledged one{result.dot, result.hlc, reach, durability, 0, false, before, result.hlc};
  if (!key.acknowledged.empty()) one.latest = std::max(one.latest, key.acknowledged.back().latest);
  std::size_t had = 0;  // of those that the level counts
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    const Mirror& there = mirror(node, key.partition);
    const bool disk = durability == Durability::kDisk;
    if ((disk ? there.synced : there.clock).contains(result.dot)) {
      had += is_counted(node, reach) ? 1U : 0U;
      one.holders |= 1U << node;
    } else if ((disk ? there.lost_synced : there.lost).contains(result.dot)) {
      had += is_counted(node, reach) ? 1U : 0U;
      one.degraded |= is_counted(node, reach);
    }
  }
  // Whoever counted may not have heard of the latest version yet.
  const std::size_t wanted = std::min(needed_of(ring.sources(key.partition), reach),
                                      needed_of(ring.targets(key.partition), reach));
  // During a move `acks` counts the smaller set of replicas, and the move may have ended since.
  const bool is_enough =
      had >= wanted && (result.acks >= wanted || cluster_->nodes().has_reformed());
  if ((!is_enough && (!cluster_->nodes().has_reformed() || cluster_->inspect().is_settled())) ||
      result.acks > had)
    violate(reach.level == Level::kLocal ? Check::kLocalHonest : Check::kLevelHonest,
            absl::StrCat(to_string(result.dot), " was acknowledged at ", to_string(reach.level),
                         durability == Durability::kDisk ? " on disk" : "", " with ", result.acks,
                         " replicas; ", had, " had it"));
  key.acknowledged.push_back(one);
  key.acknowledged_dots.add(one.dot);
}

// Of two writes of one key in one commit, a read may return the first, which no disk holds.
void Oracle::read(const ReadItem& item, WallMs wall) {
  const std::string& storage_key = item.key;
  check_not_above_sent(item);
  if (!keeps_values(storage_key)) return;
  const OfKey* key = find(storage_key);
  for (const Version& version : item.versions) {
    if (version.value.has_value() && is_expired(version, wall))
      violate(Check::kExpiredIsGone,
              absl::StrCat("a read of ", storage_key, " returned ", *version.value,
                           ", which had expired ", wall.ms - version.expires.ms, " ms before"));
    // As mostly: it was judged when it was taken.
    if (key != nullptr && std::find(key->object.versions.begin(), key->object.versions.end(),
                                    version) != key->object.versions.end())
      continue;
    const auto written = writes_.find(version.dot);
    if (written != writes_.end() &&
        (written->second.key != key || written->second.value != version.value))
      violate(Check::kNoPhantom, absl::StrCat("a read of ", storage_key, " returned another ",
                                              to_string(version.dot), " than is stored"));
    if (!version.value.has_value()) continue;
    const auto fate = values_.find(*version.value);
    if (fate == values_.end() || fate->second.refused)
      violate(fate == values_.end() ? Check::kNoPhantom : Check::kNotAppliedIsNot,
              absl::StrCat("a read of ", storage_key, " returned ", *version.value,
                           ", which nobody wrote, or which was refused"));
  }
}

std::size_t Oracle::acknowledged_count(const std::string& storage_key) const {
  const OfKey* key = find(storage_key);
  return key == nullptr ? 0 : key->acknowledged.size();
}

bool Oracle::gone_at_or_after(const std::string& storage_key, Hlc hlc) const {
  const OfKey* key = find(storage_key);
  return key != nullptr &&
         std::any_of(key->going.lower_bound(hlc), key->going.end(), [&](const auto& write) {
           return write.second.ms == 0 || may_be_expired(write.second);
         });
}

Clock Oracle::expired_dots(const std::string& storage_key) const {
  Clock dots;
  if (const OfKey* const key = find(storage_key); key != nullptr)
    for (const auto& [hlc, dot] : key->by_time)
      if (may_be_expired(writes_.at(dot).expires)) dots.add(dot);
  return dots;
}

bool Oracle::may_have_returned(const std::string& storage_key, Dot dot, Hlc hlc) const {
  const auto forgotten = forgotten_.find(partition_of(storage_key));
  return lost_a_disk_ && forgotten != forgotten_.end() && forgotten->second.contains(dot) &&
         gone_at_or_after(storage_key, hlc);
}

bool Oracle::may_be_gone(Dot dot) const {
  const Written& written = writes_.at(dot);
  return !written.value.has_value() || may_be_expired(written.expires);
}

Hlc Oracle::greatest() const {
  Hlc greatest;
  for (const auto& [name, key] : keys_) greatest = std::max(greatest, key.greatest.first);
  return greatest;
}

bool Oracle::overlap(Partition partition, Reach written, Reach read) const {
  if (written.level == Level::kLocal && read.level == Level::kLocal)
    return is_counted(written.node, read);
  const Ring& ring = cluster_->ring();
  const auto does = [&](const std::vector<NodeIndex>& replicas) {
    return needed_of(replicas, written) + needed_of(replicas, read) > replicas.size();
  };
  const Move* const move = ring.move_of(partition);
  if (move == nullptr || move->phase != Phase::kReading) return does(ring.replicas(partition));
  return does(ring.sources(partition)) && does(ring.targets(partition));
}

Oracle::MustSee Oracle::must_see(const std::string& storage_key, std::size_t count, Reach reach,
                                 const Clock& noticed) const {
  MustSee must;
  const OfKey* key = find(storage_key);
  if (key == nullptr) return must;
  const bool noticed_all =
      noticed.covers(key->acknowledged_dots);  // as mostly, and found out at once
  const std::array<bool, 3> is_seen{overlap(key->partition, {Level::kOne}, reach),
                                    overlap(key->partition, {Level::kQuorum}, reach),
                                    overlap(key->partition, {Level::kAll}, reach)};
  std::uint32_t holders = holders_of(key->partition);
  // A node with an empty disk may take a write before it hears that it holds the partition no longer.
  // If it then becomes the target of a move, reads still do not ask it.
  if (lost_a_disk_) {
    holders = 0;
    for (const NodeIndex node : cluster_->ring().replicas(key->partition))
      holders |= 1U << node.value;
  }
  const Acknowledged* greatest = nullptr;
  for (std::size_t i = count; i-- > 0;) {
    const Acknowledged& one = key->acknowledged[i];
    if (noticed_all && greatest != nullptr && one.latest < greatest->hlc) break;
    if (one.degraded || (one.holders & holders) == 0) continue;
    if (one.reach.level == Level::kLocal
            ? !overlap(key->partition, one.reach, reach)
            : !is_seen.at(static_cast<std::size_t>(one.reach.level) - 1))
      continue;
    if (greatest == nullptr ||
        std::pair(one.hlc, one.dot) > std::pair(greatest->hlc, greatest->dot))
      greatest = &one;
    if (!noticed_all && !must.missed && !noticed.contains(one.dot)) must.missed = one.dot;
  }
  if (greatest != nullptr) must.greatest = std::pair(greatest->hlc, greatest->dot);
  return must;
}

}  // namespace kv::sim

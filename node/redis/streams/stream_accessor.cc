#include "node/redis/streams/stream_accessor.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"

namespace kv::redis {
namespace {

// Returns the dots that the clock lacks although it has a later dot of the same actor.
Clock gaps_in(const Clock& clock) {
  Clock gaps;
  Clock::Run last;
  for (const Clock::Run& run : clock.runs()) {
    const std::uint64_t next = run.actor == last.actor ? last.last + 1 : 1;
    if (next < run.first) gaps.append({run.actor, next, run.first - 1});
    last = run;
  }
  return gaps;
}

}  // namespace

layout::LeafName StreamAccessor::part_leaf(const std::string& name) {
  return view_.leaf_at({layout::field_of(layout::kStreamField), name}, PolicyKind::kRegister);
}

std::string StreamAccessor::prefix() const {
  // The byte \1 says that another field of the path follows.
  return layout::ordered_prefix(view_.prefix(), layout::kStreamField) + '\1';
}

std::optional<std::string> StreamAccessor::get(const std::string& name) {
  return view_.is_expired() ? std::nullopt : view_.value(part_leaf(name));
}

std::vector<std::string> StreamAccessor::concurrent_values(const std::string& name) {
  std::vector<std::string> values;
  if (view_.is_expired()) return values;
  for (Version& version : view_.read(part_leaf(name)).versions)
    if (version.value.has_value()) values.push_back(*std::move(version.value));
  return values;
}

void StreamAccessor::put(const std::string& name, std::string value) {
  writes_.check_size("value", value.size(), kMaxValueBytes);
  writes_.check_size("name", name.size(), kMaxFieldBytes);
  writes_.put(part_leaf(name), std::move(value));
}

void StreamAccessor::remove(const std::string& name) { writes_.put(part_leaf(name), std::nullopt); }

// A write is lost, and no longer awaited, if every peer lacks it too while having its successors.
bool StreamAccessor::awaits_earlier_writes(const std::string& part,
                                           absl::FunctionRef<bool(std::uint64_t)> matters) {
  const Replica& replica = view_.keyspace().replica();
  const Clock& here = replica.clock();
  const Object object = view_.read(part_leaf(part));
  const Clock gaps = gaps_in(here);
  const Clock named = object.context.minus(here);
  Clock missing;
  Clock later;
  for (const Clock::Run& gap : gaps.runs()) {
    if (!matters(gap.actor.id)) continue;
    missing.add_run(gap);
    later.add({gap.actor, gap.last + 1});
  }
  for (const Clock::Run& run : named.runs()) {
    if (!matters(run.actor.id)) continue;
    missing.add_run(run);
    later.join(dots_of(object));
  }
  return !missing.empty() &&
         std::any_of(replica.peers().begin(), replica.peers().end(), [&](const auto& peer) {
           const Clock& there = peer.second.applied;
           return !there.covers(later) || !there.intersect(missing).empty();
         });
}

bool StreamAccessor::follows_gap(const std::string& part) {
  const Object object = view_.read(part_leaf(part));
  return std::any_of(object.versions.begin(), object.versions.end(), [&](const Version& version) {
    return version.dot.counter > view_.keyspace().replica().clock().base(version.dot.actor);
  });
}

}  // namespace kv::redis

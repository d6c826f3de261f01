#include "node/redis/executor/size_limiter.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/keyspace/keyspace.h"
#include "node/redis/executor/replicate.h"
#include "node/redis/executor/traits.h"

namespace kv {
namespace {

using redis::DatabaseSizes;

// The number of leaves that one turn may read, for all databases together.
constexpr std::size_t kLeavesPerTurn = 2048;
// The time until the next work: while writers wait, while keys are only counted, and while idle.
constexpr std::int64_t kEvictAgainUs = 100;
constexpr std::int64_t kCountAgainUs = 2'000;
constexpr std::int64_t kIdleCheckUs = 250'000;

// Eviction is left to another region while the excess is at most 1/kExcessShare of the limit, and
// for kAwaitEvictionsMs after it has grown beyond that.
constexpr std::uint64_t kExcessShare = 16;
constexpr std::int64_t kAwaitEvictionsMs = 1000;

// Reports of used keys (DatabaseSizes::note_use) are publications on this internal channel.
constexpr char kUsesChannel[] = "\1uses";

bool is_strict(const DatabaseSizes::Database& database) {
  return database.limit.database.policy == PolicyKind::kStrict;
}

}  // namespace

void SizeLimiter::set_limits(const redis::SizeLimits& limits) {
  sizes_.set_limits(limits);
  next_work_ = next_selection_ = sizes_.empty() ? kNever : Instant{};
  runner_.track_uses(sizes_.tracks_uses() ? &sizes_ : nullptr);
}

// ---- Admitting commands -------------------------------------------------------------------------

redis::Room SizeLimiter::room_for(const Step& step, const CommandTask& task) {
  if (sizes_.empty() || !task.writes || task.progress.has_begun() || runner_.is_low_on_disk())
    return redis::Room::kEnough;
  Database* const database = sizes_.find(task.database);
  if (database == nullptr || is_strict(*database) || !sizes_.is_in(*database, task.partition))
    return redis::Room::kEnough;
  const redis::Room room =
      sizes_.count_of(*database, keyspace_of(replicas_.at(task.partition)), step.now.wall)
          .room_for(task.args);
  return room == redis::Room::kSoon &&
                 is_evicted_elsewhere(step.now.mono, *database, task.partition)
             ? redis::Room::kEnough
             : room;
}

bool SizeLimiter::waits_for_room(const Step& step, const CommandTask& task) {
  return room_for(step, task) == redis::Room::kSoon &&
         (is_script_or_exec(task) || redis::adds_data(task.args));
}

bool SizeLimiter::is_strict_full(std::string_view database, Partition partition) {
  Database* const known = sizes_.empty() ? nullptr : sizes_.find(database);
  if (known == nullptr) return false;
  const auto share = known->shares.find(partition);
  return share != known->shares.end() && share->second.count.has_value() &&
         share->second.count->is_over();
}

void SizeLimiter::note_rejected(std::string_view database, Partition partition) {
  if (Database* const known = sizes_.find(database); known != nullptr)
    ++known->shares[partition].rejected_commands;
}

// ---- Reporting ----------------------------------------------------------------------------------

std::map<std::string, redis::DatabaseStatus> SizeLimiter::status() const {
  return sizes_.status(peer_states_.self, [&](const std::string& database, Partition partition) {
    return placement_.pin_of(database) != nullptr || election_.is_first(partition);
  });
}

RedisReply SizeLimiter::count_bytes(Step& step, const ClientCommand& command) {
  Database* const database = sizes_.find(command.database);
  std::vector<RedisReply> items(3, RedisReply::of(0));
  items.push_back(RedisReply::of(std::string()));
  if (database != nullptr && sizes_.is_in(*database, command.partition)) {
    const Keyspace& here = keyspace_of(replicas_.at(command.partition));
    redis::SizeCount& count = sizes_.count_of(*database, here, step.now.wall);
    std::size_t budget = kLeavesPerTurn;
    const redis::DatabaseView keys{here, step.tx.view, step.now.wall, database->limit.database,
                                   nullptr};
    if (const absl::Status counted = count.work(keys, budget, nullptr); !counted.ok())
      return RedisReply::error(absl::StrCat("ERR ", std::string(counted.message())));
    items[0].number = static_cast<std::int64_t>(count.bytes());
    items[1].number = static_cast<std::int64_t>(database->shares[command.partition].evicted_keys);
    items[2].number = static_cast<std::int64_t>(database->limit.max_bytes);
    items[3].text = redis::name_of(database->limit.eviction);
  }
  return RedisReply::list(RedisReply::Kind::kArray, std::move(items));
}

// ---- Background work ----------------------------------------------------------------------------

bool SizeLimiter::enforces_here(const Database& database, Partition partition) const {
  return is_strict(database) || (election_.is_here(partition) &&
                                 !placement_.is_pinned_elsewhere(database.limit.database.name));
}

bool SizeLimiter::is_evicted_elsewhere(Instant now, Database& database, Partition partition) {
  if (database.limit.eviction == redis::Eviction::kNone || election_.is_first(partition) ||
      placement_.pin_of(database.limit.database.name) != nullptr)
    return false;
  DatabaseSizes::Share& share = database.shares.at(partition);
  const std::uint64_t most = sizes_.share_of(database.limit);
  const bool is_far_over = share.count->bytes() > most + most / kExcessShare;
  share.far_over_since = is_far_over ? std::min(share.far_over_since, now) : kNever;
  return !is_far_over || now < after_ms(share.far_over_since, kAwaitEvictionsMs);
}

bool SizeLimiter::may_evict_here(const Step& step, Partition partition,
                                 const std::string& database) {
  return election_.is_here(partition) && !placement_.is_pinned_elsewhere(database) &&
         placement_.may_write_here(step, partition) && !election_.must_wait(partition) &&
         (!runner_.is_low_on_disk() || full_until_ <= step.now.mono) &&
         !placement_.lacks_earlier_decisions(step, replicas_.at(partition), database,
                                             runner_.is_low_on_disk());
}

bool SizeLimiter::evict(Step& step, Partition partition, const storage::Bucket& database,
                        const std::string& key) {
  CommandTask task({.partition = partition,
                    .database = database.name,
                    .args = {redis::kEvict, key},
                    .deadline = kNever,
                    .layout = database.layout});
  runner_.set_grant("");
  const auto reply = runner_.run(step, partition, database, task.args, task.progress, true);
  push_deltas(step, replicas_, task, runner_.take_deltas(), true);
  pubsub_.publish(step, partition, runner_.take_published());
  return reply.has_value() && !reply->is_error() && reply->number > 0;
}

// A limit needs a primary even if nobody writes, so this may start an election. It starts none on
// the minority side of a network partition.
void SizeLimiter::select_partitions(Step& step) {
  for (auto& [name, database] : sizes_.all()) {
    for (auto& [partition, share] : database.shares)
      if (!placement_.may_read_here(partition) || !enforces_here(database, partition))
        share.count.reset();
    for (const auto& [partition, replica] : replicas_) {
      if (!placement_.may_read_here(partition) || !sizes_.is_in(database, partition)) continue;
      if (!is_strict(database) && !election_.may_meet_more(partition, step.now) &&
          peer_states_.reaches_enough(Level::kLocal, partition))
        election_.of(step, partition, placement_.may_write_here(step, partition));
      if (enforces_here(database, partition))
        sizes_.count_of(database, keyspace_of(replica), step.now.wall);
    }
  }
}

std::int64_t SizeLimiter::enforce_limit(Step& step, Database& database, Partition partition,
                                        bool is_due, std::size_t& budget) {
  DatabaseSizes::Share& share = database.shares.at(partition);
  if (!share.count.has_value() || !placement_.may_read_here(partition) ||
      placement_.is_installing(partition))
    return kIdleCheckUs;
  const Keyspace& here = keyspace_of(replicas_.at(partition));
  redis::SizeCount& count = *share.count;
  count.catch_up(here, step.now.wall);
  const bool is_left = is_evicted_elsewhere(step.now.mono, database, partition);
  if (!count.has_work()) return kIdleCheckUs;
  if (!is_due && !count.is_urgent()) return kCountAgainUs;

  const storage::Bucket& bucket = database.limit.database;
  const auto holds = [&](const std::string& key) {
    return key_locks_.is_locked(partition, bucket.name, key);
  };
  const auto evicts = [&](const std::string& key) {
    const bool is_gone = evict(step, partition, bucket, key);
    share.evicted_keys += is_gone ? 1U : 0U;
    return is_gone;
  };
  const redis::SizeCount::Evictor evictor{holds, evicts};
  const bool may_evict =
      !is_strict(database) && !is_left && may_evict_here(step, partition, bucket.name);
  const absl::Status done = count.work({here, step.tx.view, step.now.wall, bucket, nullptr}, budget,
                                       may_evict ? &evictor : nullptr);
  if (!done.ok())
    step.effects.warnings.push_back(absl::StrCat("size of ", bucket.name, ": ", done.ToString()));
  if (!done.ok() || !count.has_work()) return kIdleCheckUs;
  return count.is_urgent() && budget == 0 ? kEvictAgainUs : kCountAgainUs;
}

void SizeLimiter::enforce_limits(Step& step) {
  const Instant now = step.now.mono;
  if (next_selection_ <= now) {
    next_selection_ = after_us(now, kIdleCheckUs);
    select_partitions(step);
  }
  const bool is_due = next_work_ <= now;
  if (!sizes_.take_urgent() && !is_due) return;
  std::vector<std::pair<Database*, Partition>> all;
  for (auto& [name, database] : sizes_.all())
    for (const auto& [partition, share] : database.shares) all.emplace_back(&database, partition);
  std::size_t budget = kLeavesPerTurn;
  std::int64_t next_us = kIdleCheckUs;
  const std::size_t first = first_share_;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto& [database, partition] = all[(first + i) % all.size()];
    if (budget > 0) first_share_ = (first + i + 1) % all.size();  // The others go first next time.
    next_us = std::min(next_us, enforce_limit(step, *database, partition, is_due, budget));
  }
  sizes_.take_urgent();  // The evictions themselves may have set the flag again.
  sizes_.fit_memory();
  next_work_ = std::min(is_due ? next_selection_ : next_work_, after_us(now, next_us));
}

void SizeLimiter::end_turn(Step& step) {
  const Instant now = step.now.mono;
  if (sizes_.is_urgent()) next_work_ = std::min(next_work_, after_us(now, kEvictAgainUs));
  if (next_report_ == kNever && sizes_.has_reports())
    next_report_ = after_ms(now, DatabaseSizes::kReportMs);
  if (next_report_ > now) return;
  next_report_ = kNever;
  for (auto& [partition, report] : sizes_.take_reports(step.now.wall)) {
    std::vector<NodeIndex> others = peer_states_.reachable(partition);
    // One copy crosses to each region, for its primary.
    std::erase_if(others, [&, at = partition](NodeIndex node) {
      return node == peer_states_.self ||
             (!peer_states_.is_near(node) && !election_.is_known(at, node));
    });
    if (!others.empty())
      step.effects.send({others.begin(), others.end()}, partition,
                        Published{router_.next_number(), {kUsesChannel, std::move(report)}}, false);
  }
}

bool SizeLimiter::on_use_report(const Step& step, const Publication& publication) {
  if (publication.channel != kUsesChannel) return false;
  sizes_.on_report(publication.payload, step.now.wall);
  return true;
}

}  // namespace kv

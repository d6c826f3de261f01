// Size limits: the primary counts a database's keys, evicts some, and holds back or rejects
// commands that add data. A strict database has no primary and evicts nothing: each replica counts.
//
// Every region holds all keys, so its primary counts them all. If each evicted what it finds too
// much, both would delete for the same excess. So the first one evicts, while it keeps up.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/redis/executor/executor.h"

namespace kv {
namespace {

using redis::DatabaseSizes;

// Leaves that a turn reads, of all databases together.
constexpr std::size_t kSizesPerTurn = 2048;
// Between two turns: while writers wait, while it only counts, and while there is nothing to do.
constexpr std::int64_t kEvictAgainUs = 100;
constexpr std::int64_t kCountAgainUs = 2'000;
constexpr std::int64_t kLookAtSizesUs = 250'000;

// Another region's evictions are waited for while the excess is within this share of the limit, and
// for this long beyond that.
constexpr std::uint64_t kExcessShare = 16;
constexpr std::int64_t kAwaitEvictionsMs = 1000;

// The keys that commands have used (DatabaseSizes::note_use) travel like keyspace events.
constexpr char kUsesChannel[] = "\1uses";

bool is_strict(const DatabaseSizes::Database& database) {
  return database.limit.database.policy == PolicyKind::kStrict;
}

}  // namespace

void CommandExecutor::set_size_limits(const redis::SizeLimits& limits) {
  sizes_.set_limits(limits);
  next_sizes_ = next_look_at_sizes_ = sizes_.empty() ? kNever : Instant{};
  runner_.track_uses(sizes_.tracks_uses() ? &sizes_ : nullptr);
}

std::map<std::string, redis::DatabaseStatus> CommandExecutor::sizes() const {
  return sizes_.status(neighbours_.self, [&](const std::string& database, Partition partition) {
    return pin_of(database) != nullptr || election_.is_first(partition);
  });
}

// In a sharded database any replica would take a blind write, and only the primary knows the size.
void CommandExecutor::route_by_limit(Task& task) {
  if (!sizes_.empty() && task.writes && sizes_.find(task.database) != nullptr)
    task.needs_primary = true;
}

// ---- Admission ----------------------------------------------------------------------------------

redis::Room CommandExecutor::room_for(const Step& step, const Task& task) {
  if (sizes_.empty() || !task.writes || !task.needs_primary || task.progress.has_begun() ||
      runner_.is_low_on_disk())
    return redis::Room::kEnough;
  DatabaseSizes::Database* const database = sizes_.find(task.database);
  if (database == nullptr || is_strict(*database) || !sizes_.is_in(*database, task.partition))
    return redis::Room::kEnough;
  const redis::Room room =
      sizes_.count_of(*database, replicas_.at(task.partition), step.now.wall).room_for(task.args);
  return room == redis::Room::kSoon && leaves_eviction(step.now.mono, *database, task.partition)
             ? redis::Room::kEnough
             : room;
}

// One that has begun to read holds keys, which eviction would wait for in turn.
bool CommandExecutor::waits_for_room(const Step& step, const Deferred& deferred) {
  const Task& task = deferred.task;
  return !deferred.is_long && room_for(step, task) == redis::Room::kSoon &&
         (is_script_or_exec(task) || redis::adds_data(task.args));
}

bool CommandExecutor::is_strict_full(std::string_view database, Partition partition) {
  DatabaseSizes::Database* const known = sizes_.empty() ? nullptr : sizes_.find(database);
  if (known == nullptr) return false;
  const auto share = known->shares.find(partition);
  return share != known->shares.end() && share->second.count.has_value() &&
         share->second.count->is_over();
}

void CommandExecutor::note_rejected(std::string_view database, Partition partition) {
  if (DatabaseSizes::Database* const known = sizes_.find(database); known != nullptr)
    ++known->shares[partition].rejected_commands;
}

// As kCountBytes answers.
RedisReply CommandExecutor::count_bytes(Step& step, const ClientCommand& command) {
  DatabaseSizes::Database* const database = sizes_.find(command.database);
  std::vector<RedisReply> items(3, RedisReply::of(0));
  items.push_back(RedisReply::of(std::string()));
  if (database != nullptr && sizes_.is_in(*database, command.partition)) {
    const Replica& here = replicas_.at(command.partition);
    redis::SizeCount& count = sizes_.count_of(*database, here, step.now.wall);
    std::size_t budget = kSizesPerTurn;
    const redis::Keyspace keys{here, step.tx.view, step.now.wall, database->limit.database,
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

// ---- Evicting -----------------------------------------------------------------------------------

bool CommandExecutor::enforces_here(const DatabaseSizes::Database& database,
                                    Partition partition) const {
  return is_strict(database) ||
         (election_.is_here(partition) && !is_pinned_elsewhere(database.limit.database.name));
}

// To the primary of another region. Precondition: the partition is counted here.
bool CommandExecutor::leaves_eviction(Instant now, DatabaseSizes::Database& database,
                                      Partition partition) {
  if (database.limit.eviction == redis::Eviction::kNone || election_.is_first(partition) ||
      pin_of(database.limit.database.name) != nullptr)
    return false;
  DatabaseSizes::Share& share = database.shares.at(partition);
  const std::uint64_t most = sizes_.share_of(database.limit);
  const bool is_far_over = share.count->bytes() > most + most / kExcessShare;
  share.far_over_since = is_far_over ? std::min(share.far_over_since, now) : kNever;
  return !is_far_over || now < after_ms(share.far_over_since, kAwaitEvictionsMs);
}

// As a client's DEL would find it.
bool CommandExecutor::may_evict_here(const Step& step, Partition partition,
                                     const std::string& database) {
  return election_.is_here(partition) && !is_pinned_elsewhere(database) &&
         may_write_here(step, partition) && !election_.must_wait(partition) &&
         (!runner_.is_low_on_disk() || full_until_ <= step.now.mono) &&
         !lacks_earlier_decisions(step, replicas_.at(partition), database);
}

bool CommandExecutor::is_held(Partition partition, const std::string& database,
                              const std::string& key) const {
  return std::ranges::any_of(holders_, [&](const Deferred* holder) {
    const Task& task = holder->task;
    return task.partition == partition && task.database == database &&
           (holder->keys.contains(key) || (is_about_any(task) && task.progress.has_part()));
  });
}

// Nobody waits for the other replicas to have it.
bool CommandExecutor::evict(Step& step, Partition partition, const storage::Bucket& database,
                            const std::string& key) {
  Task task({.partition = partition,
             .database = database.name,
             .args = {redis::kEvict, key},
             .deadline = kNever,
             .is_single_partition = database.is_single_partition});
  runner_.set_grant("");
  const auto reply = runner_.run(step, partition, database, task.args, task.progress, true);
  push(step, task, true);
  publish_events(step, partition);
  return reply.has_value() && !reply->is_error() && reply->number > 0;
}

// Finds the partitions whose limits are enforced here. A limit needs a primary also if nobody
// writes, but not on the small side of a network partition.
void CommandExecutor::look_at_sizes(Step& step) {
  for (auto& [name, database] : sizes_.all()) {
    for (auto& [partition, share] : database.shares)
      if (!may_read_here(partition) || !enforces_here(database, partition)) share.count.reset();
    for (const auto& [partition, replica] : replicas_) {
      if (!may_read_here(partition) || !sizes_.is_in(database, partition)) continue;
      if (!is_strict(database) && !election_.may_meet_more(partition, step.now) &&
          neighbours_.reaches_enough(Level::kLocal, partition))
        election_.of(step, partition, may_write_here(step, partition));
      if (enforces_here(database, partition)) sizes_.count_of(database, replica, step.now.wall);
    }
  }
}

// Returns how soon the count needs its next turn, in microseconds.
std::int64_t CommandExecutor::enforce_limit(Step& step, DatabaseSizes::Database& database,
                                            Partition partition, bool is_due, std::size_t& budget) {
  DatabaseSizes::Share& share = database.shares.at(partition);
  if (!share.count.has_value() || !may_read_here(partition)) return kLookAtSizesUs;
  const Replica& here = replicas_.at(partition);
  redis::SizeCount& count = *share.count;
  count.catch_up(here, step.now.wall);
  const bool is_left = leaves_eviction(step.now.mono, database, partition);
  if (!count.has_work()) return kLookAtSizesUs;
  if (!is_due && !count.is_urgent()) return kCountAgainUs;

  const storage::Bucket& bucket = database.limit.database;
  const auto holds = [&](const std::string& key) { return is_held(partition, bucket.name, key); };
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
  if (!done.ok() || !count.has_work()) return kLookAtSizesUs;
  return count.is_urgent() && budget == 0 ? kEvictAgainUs : kCountAgainUs;
}

void CommandExecutor::enforce_limits(Step& step) {
  const Instant now = step.now.mono;
  if (next_look_at_sizes_ <= now) {
    next_look_at_sizes_ = after_us(now, kLookAtSizesUs);
    look_at_sizes(step);
  }
  const bool is_due = next_sizes_ <= now;
  if (!sizes_.take_urgent() && !is_due) return;
  std::vector<std::pair<DatabaseSizes::Database*, Partition>> all;
  for (auto& [name, database] : sizes_.all())
    for (const auto& [partition, share] : database.shares) all.emplace_back(&database, partition);
  std::size_t budget = kSizesPerTurn;
  std::int64_t next_us = kLookAtSizesUs;
  const std::size_t first = first_size_;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto& [database, partition] = all[(first + i) % all.size()];
    if (budget > 0) first_size_ = (first + i + 1) % all.size();  // the others go first next time
    next_us = std::min(next_us, enforce_limit(step, *database, partition, is_due, budget));
  }
  sizes_.take_urgent();  // by the deletes
  sizes_.fit_memory();
  next_sizes_ = std::min(is_due ? next_look_at_sizes_ : next_sizes_, after_us(now, next_us));
}

// ---- Uses ---------------------------------------------------------------------------------------

// At the end of a turn.
void CommandExecutor::plan_sizes(Step& step) {
  const Instant now = step.now.mono;
  if (sizes_.is_urgent()) next_sizes_ = std::min(next_sizes_, after_us(now, kEvictAgainUs));
  if (next_report_ == kNever && sizes_.has_reports())
    next_report_ = after_ms(now, DatabaseSizes::kReportMs);
  if (next_report_ > now) return;
  next_report_ = kNever;
  for (auto& [partition, report] : sizes_.take_reports(step.now.wall)) {
    std::vector<NodeIndex> others = neighbours_.reachable(partition);
    // One copy crosses to each region, for its primary.
    std::erase_if(others, [&, at = partition](NodeIndex node) {
      return node == neighbours_.self ||
             (!neighbours_.is_near(node) && !election_.is_known(at, node));
    });
    if (!others.empty())
      step.effects.send({others.begin(), others.end()}, partition,
                        Published{router_.next_number(), {kUsesChannel, std::move(report)}}, false);
  }
}

bool CommandExecutor::on_uses(const Step& step, const Publication& publication) {
  if (publication.channel != kUsesChannel) return false;
  sizes_.on_report(publication.payload, step.now.wall);
  return true;
}

}  // namespace kv

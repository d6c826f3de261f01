#include "node/redis/executor/runner/runner.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "node/base/check.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/exec.h"
#include "node/redis/executor/runner/atomic_command.h"
#include "node/redis/executor/runner/scratch_replica.h"
#include "node/redis/executor/runner/steps.h"
#include "node/redis/key/names.h"
#include "node/redis/table/disk_space.h"
#include "node/redis/table/grant.h"
#include "node/storage/memory_engine.h"

namespace kv {
namespace {

// Lets a second batch be layered over the batch that is under construction.
class ReadableView final : public storage::Readable {
 public:
  explicit ReadableView(const storage::View& view) : view_(view) {}

  absl::StatusOr<std::optional<std::string>> get(storage::Family family,
                                                 std::string_view key) const override {
    return view_.get(family, key);
  }
  absl::Status scan(storage::Family family, std::string_view from, std::string_view to,
                    const storage::Visitor& visit) const override {
    return view_.scan(family, from, to, visit);
  }

 private:
  const storage::View& view_;
};

bool contains_script(const redis::Args& args) {
  if (args.front() != redis::kExec) return args.front() == redis::kEval;
  const std::optional<redis::Exec> exec = redis::decode(args);
  return exec.has_value() && std::ranges::any_of(exec->commands, contains_script);
}

std::vector<NodeIndex> peer_nodes_of(const Replica& replica) {
  std::vector<NodeIndex> nodes;
  nodes.reserve(replica.peers().size());
  for (const auto& peer : replica.peers()) nodes.push_back(peer.first);
  return nodes;
}

void begin_steps(const redis::Args& args, CommandProgress& progress) {
  progress = {};
  progress.steps = std::make_shared<CommandSteps>(args);
}

}  // namespace

std::optional<RedisReply> CommandRunner::run(Step& step, Partition partition,
                                             const storage::Bucket& database, const Args& args,
                                             Progress& progress, bool at_once) {
  KV_CHECK(keys_.has_replica(partition), "only a replica of the partition carries a command out");
  CommandSite at{step, partition, database};
  at.checks_keys =
      !database.is_single_partition() && redis::is_multi_key(args) && args.front() != redis::kFlush;
  keys_.set_client_command(&args);
  if (is_full_ && redis::adds_data(args)) {
    has_rejected_ = true;
    return redis::out_of_memory(args);
  }
  // A command that has begun is completed from the disk's reserve, so that it is not left half done.
  if (is_low_on_disk() && !progress.has_begun() && redis::needs_disk_space(args))
    return redis::out_of_disk_space(args, low_disk_);
  if (progress.steps != nullptr) return take_steps(at, args, progress);
  if (progress.has_begun()) return keys_.resume(at, args, progress);
  if (args.front() == kListKeys) return redis::list_keys(args, keys_.database_view(at));
  if (args.front() == kCountKeys) {
    const redis::AllKeys all = keys_.all_keys(at);
    return redis::count_keys(args, all.database, all.counts, all.rng);
  }
  if (!redis::is_multi_key(args)) {
    if (at_once && !progress.has_part()) return keys_.run(at, args, true);
    return keys_.run(at, args, false, &progress);
  }
  if (args.front() == redis::kFlush)
    if (auto reply = keys_.flush_at_once(at); reply.has_value()) return reply;
  if (redis::is_extended_exec(args))
    if (auto prepared = prepare_transaction(at, args, progress);
        !prepared.has_value() || prepared->is_error())
      return prepared;
  const bool may_take_steps = can_take_steps(args);
  if (!may_take_steps ||
      (args.front() != redis::kFlush && args.size() <= keys_.orders().leaves_at_once())) {
    auto reply =
        is_low_on_disk() ? run_on_low_disk(at, args, at_once) : run_atomically(at, args, at_once);
    if (reply.has_value()) return reply;
  }
  if (!may_take_steps || at_once) return std::nullopt;
  if (!keys_.grant().empty() && args.front() != redis::kFlush)
    if (RedisReply error = redis::check_grant_of_named(keys_.grant(), args); error.is_error())
      return error;
  if (RedisReply error = keys_.check_named_keys(at, args); error.is_error()) return error;
  begin_steps(args, progress);
  return take_steps(at, args, progress);
}

std::optional<RedisReply> CommandRunner::prepare_transaction(const CommandSite& at,
                                                             const Args& args, Progress& progress) {
  // Each pass counts only the keys that have changed during the pass before.
  constexpr int kMostPasses = 3;
  const std::optional<redis::Exec> exec = redis::decode(args);
  if (!exec.has_value()) return redis::syntax_error();
  const redis::AllKeys all = keys_.all_keys(at);
  const auto counts_keys = [](const Args& command) { return command.front() == "DBSIZE"; };
  if (progress.count_passes < kMostPasses && std::ranges::any_of(exec->commands, counts_keys)) {
    auto page = all.counts.count(all.database, progress.count_cursor, nullptr);
    // If counting fails, DBSIZE reports that itself.
    if (page.ok() && !(page->next.empty() && progress.count_cursor.empty())) {
      progress.count_cursor = std::move(page->next);
      if (progress.count_cursor.empty()) ++progress.count_passes;
      return std::nullopt;
    }
  }
  for (const Args& command : exec->commands)
    if (RedisReply error = redis::check_fits_one_step(command, all); error.is_error()) return error;
  return RedisReply{};
}

std::optional<RedisReply> CommandRunner::run_atomically(const CommandSite& at, const Args& args,
                                                        bool at_once) {
  AtomicCommand attempt(keys_, run_script_, at, at_once, is_full_);
  std::optional<RedisReply> reply = attempt.run(args);
  has_rejected_ |= attempt.has_rejected();
  return reply;
}

std::optional<RedisReply> CommandRunner::take_steps(const CommandSite& at, const Args& args,
                                                    Progress& progress) {
  std::optional<RedisReply> reply = progress.steps->take(keys_, at, progress);
  if (progress.steps->must_restart()) begin_steps(args, progress);
  return reply;
}

std::pair<RedisReply, Dot> CommandRunner::try_in_empty(Now now, storage::Bucket database,
                                                       const Args& args) {
  // A database that is to be strict takes any key.
  if (database.layout == BucketLayout::kHashed) database.layout = BucketLayout::kSingle;
  const Partition partition = peer_states_.ring.partition_of(
      storage::placement_of(database, redis::stored_key(redis::routing_key(args))));
  const storage::MemoryEngine empty;
  ScratchReplica scratch(partition, empty, now, peer_states_.ring.format());
  HlcClock hlc(0);
  CommandRunner there(peer_states_, scratch.replicas(), hlc, scratch.leaves(),
                      Rng(keys_.rng().next()), run_script_, {}, nullptr);
  there.set_grant(keys_.grant());
  for (Progress progress;; there.begin_turn()) {
    std::optional<RedisReply> reply =
        there.run(scratch.step(), partition, database, args, progress);
    if (there.has_deltas()) return {{}, there.take_deltas().front().version.dot};
    if (!reply.has_value()) continue;
    for (Publication& message : there.take_published()) keys_.publish(std::move(message));
    return {*std::move(reply), {}};
  }
}

// A script that deletes a key and writes it again must be rejected before the delete, because writes
// cannot be undone. So a script that begins with a removal is rehearsed: it runs on a scratch
// replica, which reads the stored data and whose writes are thrown away.
std::optional<RedisReply> CommandRunner::run_on_low_disk(const CommandSite& at, const Args& args,
                                                         bool at_once) {
  if (!contains_script(args)) return run_atomically(at, args, at_once);

  // A rehearsal has no caches, so a first run with all writes blocked shows whether one is needed.
  std::optional<Args> first_write;
  KeyRunner::Intercept outer =
      keys_.intercept([&](const Args& command) -> std::optional<RedisReply> {
        if (!is_write(command)) return std::nullopt;
        if (!first_write.has_value()) first_write = command;
        return redis::out_of_disk_space(command, low_disk_);
      });
  std::optional<RedisReply> reply = run_atomically(at, args, at_once);
  keys_.intercept(std::move(outer));
  if (!reply.has_value() || !first_write.has_value()) return reply;

  keys_.take_published();
  if (redis::needs_disk_space(*first_write) || needs_space_in_rehearsal(at, args))
    return redis::out_of_disk_space(args, low_disk_);
  return run_atomically(at, args, at_once);
}

bool CommandRunner::needs_space_in_rehearsal(const CommandSite& at, const Args& args) {
  const Replica& real = keys_.keyspace_at(at.partition).replica();
  keys_.keyspace_at(at.partition).flush(at.step.tx.batch);
  const ReadableView stored(at.step.tx.view);
  // Like a replica after a restart, the copy loads all other state from storage when it needs it.
  ScratchReplica scratch(
      at.partition, stored, at.step.now, real.voted_format(),
      {real.actor(), real.clock(), real.pruned(), real.live_keys(), real.state().markers},
      peer_nodes_of(real));
  HlcClock hlc = hlc_;
  // With a copy of the random generator, SPOP picks the same members as in the real run.
  CommandRunner rehearsal(peer_states_, scratch.replicas(), hlc, scratch.leaves(), keys_.rng(),
                          run_script_, {}, nullptr);
  rehearsal.set_grant(keys_.grant());
  bool needs_space = false;
  rehearsal.intercept([&](const Args& command) -> std::optional<RedisReply> {
    needs_space |= redis::needs_disk_space(command);
    if (!needs_space) return std::nullopt;
    return redis::out_of_disk_space(command, low_disk_);
  });
  rehearsal.keys_.set_client_command(&args);
  rehearsal.run_atomically({scratch.step(), at.partition, at.database, at.checks_keys}, args, true);
  return needs_space;
}

}  // namespace kv

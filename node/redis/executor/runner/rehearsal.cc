// Scripts on a nearly full disk, where a node accepts only commands that read or remove data.
//
// A script that deletes a key and writes it again must be rejected before the delete, because writes
// cannot be undone. So a script that begins with a removal is rehearsed: it runs on a scratch
// replica, which reads the stored data and whose writes are thrown away.
#include <algorithm>

#include "node/redis/exec.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/runner/scratch_replica.h"
#include "node/redis/table/disk_space.h"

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

}  // namespace

std::optional<RedisReply> CommandRunner::run_on_low_disk(Step& step, Partition partition,
                                                         const storage::Bucket& database,
                                                         const Args& args, bool at_once) {
  if (!contains_script(args)) return run_together(step, partition, database, args, at_once);

  // A rehearsal has no caches, so a first run with all writes blocked shows whether one is needed.
  std::optional<Args> first_write;
  Intercept outer =
      std::exchange(intercept_, [&](const Args& command) -> std::optional<RedisReply> {
        if (!is_write(command)) return std::nullopt;
        if (!first_write.has_value()) first_write = command;
        return redis::out_of_disk_space(command, low_disk_);
      });
  std::optional<RedisReply> reply = run_together(step, partition, database, args, at_once);
  intercept_ = std::move(outer);
  if (!reply.has_value() || !first_write.has_value()) return reply;

  published_.clear();
  if (redis::needs_disk_space(*first_write) ||
      needs_space_in_rehearsal(step, partition, database, args))
    return redis::out_of_disk_space(args, low_disk_);
  return run_together(step, partition, database, args, at_once);
}

bool CommandRunner::needs_space_in_rehearsal(const Step& step, Partition partition,
                                             const storage::Bucket& database, const Args& args) {
  const Replica& real = replicas_.at(partition);
  const ReadableView stored(step.tx.view);
  // Like a replica after a restart, the copy loads all other state from storage when it needs it.
  ScratchReplica scratch(
      partition, stored, step.now, real.voted_format(),
      {real.actor(), real.clock(), real.pruned(), real.live_keys(), real.state().markers},
      peer_nodes_of(real));
  HlcClock hlc = hlc_;
  // With a copy of the random generator, SPOP picks the same members as in the real run.
  CommandRunner rehearsal(peer_states_, scratch.replicas(), hlc, scratch.leaves(), rng_,
                          run_script_, {}, nullptr);
  rehearsal.set_grant(grant_);
  bool needs_space = false;
  rehearsal.intercept([&](const Args& command) -> std::optional<RedisReply> {
    needs_space |= redis::needs_disk_space(command);
    if (!needs_space) return std::nullopt;
    return redis::out_of_disk_space(command, low_disk_);
  });
  Progress progress;
  rehearsal.run(scratch.step(), partition, database, args, progress, true);
  return needs_space;
}

}  // namespace kv

// Redis commands on a strict key, which is a string.
//
// The key is copied into a database of its own that is never stored. There the command, script or
// transaction runs as any other does, and what it leaves is the key's next value.
// Not thread-safe: one shard owns it.
#pragma once

#include <string>
#include <utility>

#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/time_debts.h"
#include "node/redis/pubsub/peer_pubsub.h"
#include "node/storage/memory_engine.h"
#include "node/strict/commands.h"

namespace kv {

class SizeLimiter;

// Returns the error for a command, script or transaction that uses more than one strict key.
RedisReply one_key_only();

class StrictCommands final : public strict::Commands {
 public:
  // All arguments that are passed by reference must outlive this object.
  StrictCommands(const PeerStates& peer_states, TimeDebts& debts, Rng rng,
                 redis::RunScript run_script, const redis::WantsKeyEvents& wants_key_events,
                 SizeLimiter& size_limiter, PeerPubSub& pubsub)
      : peer_states_(peer_states),
        debts_(debts),
        rng_(rng),
        run_script_(debts.limited(std::move(run_script))),
        wants_key_events_(wants_key_events),
        size_limiter_(size_limiter),
        pubsub_(pubsub) {}

  absl::StatusOr<StrictOperation> operation_of(ClientCommand command) const override;
  bool writes(const redis::Args& args) const override { return is_write(args); }
  bool is_compound(const redis::Args& args) const override {
    return redis::has_flag(args, redis::kCompound);
  }
  bool frees_space(const redis::Args& args) const override {
    return redis::has_flag(args, redis::kFreesSpace);
  }
  StrictResult run(Instant mono, const StrictOperation& operation, strict::Draft& draft,
                   strict::Publications& published) override;
  void tell_expired(const std::string& storage_key, strict::Publications& published) const override;
  void publish(Step& step, Partition partition, strict::Publications published) override {
    pubsub_.publish(step, partition, std::move(published));
  }
  RedisReply error_of(const WriteResult& result) const override;

 private:
  StrictResult run_on_copy(Instant mono, const StrictOperation& operation, strict::Draft& draft,
                           strict::Publications& published);

  const PeerStates& peer_states_;
  TimeDebts& debts_;
  Rng rng_;
  const redis::RunScript run_script_;
  const redis::WantsKeyEvents& wants_key_events_;
  SizeLimiter& size_limiter_;
  PeerPubSub& pubsub_;
  const storage::MemoryEngine empty_;
};

}  // namespace kv

// Commands that wait until there is something to take.
#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/strict_commands.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Done = RedisCalls::Done;

constexpr std::chrono::milliseconds kTryAgain{100};

// Nothing was taken, because no node could, or too few.
bool is_refused(const RedisReply& reply) {
  if (!reply.is_error()) return false;
  const RedisFailure failure = failure_of(reply);
  return failure == RedisFailure::kRefused || failure == RedisFailure::kTooFew;
}

bool is_wrong_type(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) == RedisFailure::kWrongType;
}

// What every blocked command needs. The references outlive it.
struct Blocked {
  using Try = std::function<void(const Done&)>;

  RedisAccess& access;
  const RedisCalls& calls;
  const std::function<bool()>& is_connected;
  storage::Bucket database;
  std::vector<std::string> keys;
  Instant until;
  Try attempt;

  bool is_over() const { return monotonic_now() >= until || !is_connected(); }
  // No single wait is longer, so that a client that has gone is noticed.
  Instant next_look() const { return std::min(until, after_ms(monotonic_now(), 2000)); }
};

// The first answer of RedisCalls::await for any of the keys.
Task<RedisReply> first_change(const Blocked& blocked) {
  return Task<RedisReply>([&blocked](const Done& done) {
    const Instant until = blocked.next_look();
    const auto has_come = std::make_shared<std::atomic<bool>>(false);
    for (const std::string& key : blocked.keys)
      blocked.calls.await(blocked.database, key, until, [has_come, done](RedisReply reply) {
        if (!has_come->exchange(true)) done(std::move(reply));
      });
  });
}

// Tries until there is something, the client has gone, or its time is over.
// `is_move`: to another key, which may be of a wrong type for good.
Task<RedisReply> pop_when_ready(Blocked blocked, bool is_move) {
  int pause_ms = 0;
  bool has_waited = false;
  while (blocked.is_connected()) {
    Task<RedisReply> attempt([&blocked](const Done& done) { blocked.attempt(done); });
    RedisReply reply = co_await attempt;
    // A client that waits already keeps waiting while another type has the key.
    if (has_waited && !is_move && is_wrong_type(reply)) reply = {};
    if (!reply.is_null() && !is_refused(reply)) co_return reply;
    if (blocked.is_over()) co_return reply.is_null() ? redis::no_array() : reply;
    if (is_refused(reply)) {
      co_await blocked.access.delay(kTryAgain);
      continue;
    }
    has_waited = true;
    const RedisReply change = co_await first_change(blocked);
    // What this node has may have been taken at another already: back off, unless the wait ran out.
    const bool ran_out = change.kind == RedisReply::Kind::kNumber && change.number == 0;
    pause_ms = ran_out ? 0 : std::min(2 * pause_ms + 1, 63);
    if (pause_ms > 1) co_await blocked.access.delay(std::chrono::milliseconds(pause_ms));
  }
  co_return RedisReply();
}

// Reads until a stream has something new. Whatever is added while a try is under way is noticed, for the change is awaited before it.
//
// What is new to a group goes to one consumer: so of those that wait for it at this node one tries, and the next when that one has gone.
//
// No coroutine: it waits for two things at once, for its turn or a timer, and for a try and a change.
class BlockedReader : public std::enable_shared_from_this<BlockedReader> {
 public:
  BlockedReader(Blocked blocked, const redis::Waiting& waiting, Done done)
      : blocked_(std::move(blocked)),
        is_group_(waiting.again.front() == "XREADGROUP"),
        queue_(is_group_ && waiting.keys.size() == 1
                   ? absl::StrCat(blocked_.database.name, " ", waiting.keys[0].size(), " ",
                                  waiting.keys[0], waiting.group)
                   : ""),
        done_(std::move(done)) {}

  // Most often there is something at once. `was_fit`: so the keys have been found just now.
  void start(bool was_fit) {
    blocked_.attempt([me = shared_from_this(), was_fit](RedisReply reply) {
      const bool must_wait =
          reply.is_null() || me->may_try_again(reply) || (was_fit && is_wrong_type(reply));
      if (!must_wait) return me->done_(std::move(reply));
      if (me->queue_.empty()) return me->resume();
      me->blocked_.access.queues.join(me->queue_, me.get(), [me] {
        if (!me->has_turn_.exchange(true)) me->blocked_.access.after({}, [me] { me->resume(); });
      });
      me->wait_for_turn();
    });
  }

 private:
  void finish(RedisReply reply) {
    if (!queue_.empty()) blocked_.access.queues.leave(queue_, this);
    done_(reply.is_null() ? redis::no_array() : std::move(reply));
  }

  void wait_for_turn() {
    if (has_turn_) return;
    if (blocked_.is_over() && !has_turn_.exchange(true)) return finish({});
    const std::int64_t left_us = elapsed_us(monotonic_now(), blocked_.next_look());
    blocked_.access.after(std::chrono::milliseconds(left_us / 1000 + 1),
                          [me = shared_from_this()] { me->wait_for_turn(); });
  }

  void resume() {
    if (blocked_.is_over()) return finish({});
    const Instant until = blocked_.next_look();
    // The first change and the answer that there is nothing: the second of them goes on.
    const auto has_changed = std::make_shared<std::atomic<bool>>(false);
    const auto has_met = std::make_shared<std::atomic<bool>>(false);
    for (const std::string& key : blocked_.keys)
      blocked_.calls.await_change(
          blocked_.database, key, until,
          [me = shared_from_this(), has_changed, has_met](const RedisReply& reply) {
            if (has_changed->exchange(true)) return;
            me->is_known_ = !reply.is_null();
            if (has_met->exchange(true)) me->resume_soon();
          });
    look(has_met);
  }

  void look(const std::shared_ptr<std::atomic<bool>>& has_met) {
    blocked_.attempt([me = shared_from_this(), has_met](RedisReply reply) {
      if (me->may_try_again(reply))
        return me->blocked_.access.after(kTryAgain, [me, has_met] { me->look(has_met); });
      if (reply.is_error() && me->is_group_) return me->explain(std::move(reply));
      // XREAD keeps waiting while another type has the key.
      if (!reply.is_null() && !is_wrong_type(reply)) return me->finish(std::move(reply));
      if (has_met->exchange(true)) me->resume_soon();
    });
  }

  // Who only reads has lost nothing, whatever has become of the command.
  bool may_try_again(const RedisReply& reply) const {
    const bool is_lost = !is_group_ && reply.is_error() && is_unknown(reply);
    return (is_refused(reply) || is_lost) && !blocked_.is_over();
  }

  // Since the client began to wait, its stream or its group has gone.
  void explain(RedisReply error) {
    const auto unblocked = RedisReply::error("UNBLOCKED the stream key no longer exists");
    if (is_wrong_type(error)) return finish(unblocked);
    if (!error.text.starts_with("NOGROUP")) return finish(std::move(error));
    std::vector<RedisCalls::Args> asked;
    asked.reserve(blocked_.keys.size());
    for (const std::string& key : blocked_.keys) asked.push_back({"EXISTS", key});
    blocked_.calls.run_all(
        blocked_.database, std::move(asked),
        [me = shared_from_this(), unblocked](const std::vector<RedisReply>& found) {
          const bool are_there = std::all_of(
              found.begin(), found.end(), [](const RedisReply& each) { return each.number == 1; });
          me->finish(are_there ? RedisReply::error("NOGROUP the consumer group this "
                                                   "client was blocked on no longer "
                                                   "exists")
                               : unblocked);
        });
  }

  // A node without a replica of the stream does not hear of changes.
  void resume_soon() {
    constexpr std::chrono::milliseconds kPause(50);
    if (is_known_) return resume();
    blocked_.access.after(kPause, [me = shared_from_this()] { me->resume(); });
  }

  const Blocked blocked_;
  const bool is_group_;
  const std::string queue_;  // empty: it waits for nobody
  const Done done_;
  std::atomic<bool> is_known_{true};
  std::atomic<bool> has_turn_{false};  // or needs none any more
};

}  // namespace

void RedisClient::block(const Args& args, const Done& done) {
  if (is_executing_) return multi_key(args, done);  // nothing waits in a transaction
  redis::Waiting waiting;
  if (RedisReply error = redis::read_waiting(args, waiting); error.is_error())
    return done(std::move(error));
  if (!waiting.waits) return multi_key(args, done);
  const Instant until =
      waiting.seconds == 0
          ? kNever
          : after_ms(monotonic_now(),
                     std::max<std::int64_t>(1, static_cast<std::int64_t>(waiting.seconds * 1000)));
  ++access_.blocked;
  const auto answer = [this, done](RedisReply reply) {
    --access_.blocked;
    const bool may_have_taken = reply.is_error() && is_unknown(reply);
    done(may_have_taken ? failed(RedisFailure::kLost, reply.text) : std::move(reply));
  };
  // While the client waits, the database may be created as another kind than the empty one in which it began.
  const auto blocked = [this, until](const std::vector<std::string>& keys,
                                     const Blocked::Try& attempt) {
    const auto in_database = [this, attempt](const Done& tried) {
      with_database(
          tried, [this, attempt, tried] { is_strict_ ? tried(one_key_only()) : attempt(tried); });
    };
    return Blocked{access_, calls_, transport_.is_connected, database(), keys, until, in_database};
  };
  if (!waiting.again.empty())
    return redis::name_last_ids(
        calls_.runner(database()), waiting,
        [this, answer, waiting, blocked](const Args& again, RedisReply error) {
          if (error.is_error()) return answer(std::move(error));
          const auto read = [this, again](const Done& tried) { multi_key(again, tried); };
          std::make_shared<BlockedReader>(blocked(waiting.keys, read), waiting, answer)
              ->start(again != waiting.again);
        });
  const auto pop = [this, waiting](const Done& tried) {
    if (!waiting.move.empty()) return multi_key(waiting.move, tried);
    redis::take_any(calls_.runner(database()), waiting, transport_.is_connected, tried);
  };
  pop_when_ready(blocked(waiting.keys, pop), !waiting.move.empty()).start(answer);
}

}  // namespace kv

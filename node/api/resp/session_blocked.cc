// Commands that wait until there is something to take.
#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/session.h"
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

// Tries until there is something, the client has gone, or its time is over.
class Blocked : public std::enable_shared_from_this<Blocked> {
 public:
  using Try = std::function<void(const Done&)>;

  Blocked(RedisAccess& access, const RedisCalls& calls, const std::function<bool()>& is_connected,
          storage::Bucket database, const redis::Waiting& waiting, Instant until, Try attempt,
          Done done)
      : access_(access),
        calls_(calls),
        is_connected_(is_connected),
        database_(std::move(database)),
        keys_(waiting.keys),
        is_move_(!waiting.move.empty()),
        until_(until),
        attempt_(std::move(attempt)),
        done_(std::move(done)) {}

  void go_on() {
    if (!is_connected_()) return done_({});
    attempt_([me = shared_from_this()](RedisReply reply) {
      const bool has_time = monotonic_now() < me->until_ && me->is_connected_();
      // Who waits to take something goes on while another type has the key.
      const bool is_passing = me->has_waited_ && !me->is_move_ && reply.is_error() &&
                              failure_of(reply) == RedisFailure::kWrongType;
      if (is_passing) reply = {};
      if (reply.is_null() && has_time) return me->wait();
      if (is_refused(reply) && has_time) return me->access_.after(kTryAgain, [me] { me->go_on(); });
      me->done_(reply.is_null() ? redis::no_array() : std::move(reply));
    });
  }

 private:
  // For the first change of any of the keys.
  void wait() {
    has_waited_ = true;
    constexpr std::int64_t kAtOnceMs = 2000;  // then it is looked whether the client is still there
    const Instant until = std::min(until_, after_ms(monotonic_now(), kAtOnceMs));
    const auto is_over = std::make_shared<std::atomic<bool>>(false);
    for (const std::string& key : keys_)
      calls_.await(
          database_, key, until, [me = shared_from_this(), is_over](const RedisReply& changed) {
            if (is_over->exchange(true)) return;
            // What this node has may have been taken at another already.
            const bool is_news = changed.kind == RedisReply::Kind::kNumber && changed.number == 0;
            me->pause_ms_ = is_news ? 0 : std::min(2 * me->pause_ms_ + 1, 63);
            if (me->pause_ms_ <= 1) return me->go_on();
            me->access_.after(std::chrono::milliseconds(me->pause_ms_), [me] { me->go_on(); });
          });
  }

  RedisAccess& access_;
  const RedisCalls& calls_;
  const std::function<bool()>& is_connected_;
  const storage::Bucket database_;
  const std::vector<std::string> keys_;
  const bool is_move_;  // to another key, which may be of a wrong type for good
  const Instant until_;
  const Try attempt_;
  const Done done_;
  int pause_ms_ = 0;
  bool has_waited_ = false;
};

// Reads until a stream has something new. Whatever is added while a try is under way is noticed, for the change is awaited before it.
//
// What is new to a group goes to one consumer: so of those that wait for it at this node one tries, and the next when that one has gone.
class BlockedReader : public std::enable_shared_from_this<BlockedReader> {
 public:
  using Try = std::function<void(const Done&)>;

  BlockedReader(RedisAccess& access, const RedisCalls& calls,
                const std::function<bool()>& is_connected, storage::Bucket database,
                const redis::Waiting& waiting, Instant until, Try attempt, Done done)
      : access_(access),
        calls_(calls),
        is_connected_(is_connected),
        database_(std::move(database)),
        keys_(waiting.keys),
        is_group_(waiting.again.front() == "XREADGROUP"),
        queue_(is_group_ && keys_.size() == 1 ? absl::StrCat(database_.name, " ", keys_[0].size(),
                                                             " ", keys_[0], waiting.group)
                                              : ""),
        until_(until),
        attempt_(std::move(attempt)),
        done_(std::move(done)) {}

  // Most often there is something at once. `was_fit`: so the keys have been found just now.
  void start(bool was_fit) {
    attempt_([me = shared_from_this(), was_fit](RedisReply reply) {
      const bool goes_on =
          reply.is_null() || me->may_try_again(reply) || (was_fit && is_passing(reply));
      if (!goes_on) return me->done_(std::move(reply));
      if (me->queue_.empty()) return me->go_on();
      me->access_.queues.join(me->queue_, me.get(), [me] {
        if (!me->has_turn_.exchange(true)) me->access_.after({}, [me] { me->go_on(); });
      });
      me->wait_for_turn();
    });
  }

 private:
  // Then it is looked whether the client is still there.
  static constexpr std::int64_t kAtOnceMs = 2000;

  bool is_over() const { return !is_connected_() || monotonic_now() >= until_; }
  Instant until_next_look() const { return std::min(until_, after_ms(monotonic_now(), kAtOnceMs)); }

  void finish(RedisReply reply) {
    if (!queue_.empty()) access_.queues.leave(queue_, this);
    done_(reply.is_null() ? redis::no_array() : std::move(reply));
  }

  void wait_for_turn() {
    if (has_turn_) return;
    if (is_over() && !has_turn_.exchange(true)) return finish({});
    const std::int64_t left_us = elapsed_us(monotonic_now(), until_next_look());
    access_.after(std::chrono::milliseconds(left_us / 1000 + 1),
                  [me = shared_from_this()] { me->wait_for_turn(); });
  }

  void go_on() {
    if (is_over()) return finish({});
    const Instant until = until_next_look();
    // The first change and the answer that there is nothing: the second of them goes on.
    const auto has_changed = std::make_shared<std::atomic<bool>>(false);
    const auto has_met = std::make_shared<std::atomic<bool>>(false);
    for (const std::string& key : keys_)
      calls_.await_change(database_, key, until,
                          [me = shared_from_this(), has_changed, has_met](const RedisReply& reply) {
                            if (has_changed->exchange(true)) return;
                            me->is_known_ = !reply.is_null();
                            if (has_met->exchange(true)) me->go_on_soon();
                          });
    look(has_met);
  }

  void look(const std::shared_ptr<std::atomic<bool>>& has_met) {
    attempt_([me = shared_from_this(), has_met](RedisReply reply) {
      if (me->may_try_again(reply))
        return me->access_.after(kTryAgain, [me, has_met] { me->look(has_met); });
      if (reply.is_error() && me->is_group_) return me->explain(std::move(reply));
      if (!reply.is_null() && !is_passing(reply)) return me->finish(std::move(reply));
      if (has_met->exchange(true)) me->go_on_soon();
    });
  }

  // Who only reads has lost nothing, whatever has become of the command.
  bool may_try_again(const RedisReply& reply) const {
    const bool is_lost = !is_group_ && reply.is_error() && is_unknown(reply);
    return (is_refused(reply) || is_lost) && monotonic_now() < until_ && is_connected_();
  }

  // XREAD goes on to wait while something else has the key.
  static bool is_passing(const RedisReply& reply) {
    return reply.is_error() && failure_of(reply) == RedisFailure::kWrongType;
  }

  // Since the client began to wait, its stream or its group has gone.
  void explain(RedisReply error) {
    const auto unblocked = RedisReply::error("UNBLOCKED the stream key no longer exists");
    if (failure_of(error) == RedisFailure::kWrongType) return finish(unblocked);
    if (!error.text.starts_with("NOGROUP")) return finish(std::move(error));
    std::vector<RedisCalls::Args> asked;
    asked.reserve(keys_.size());
    for (const std::string& key : keys_) asked.push_back({"EXISTS", key});
    calls_.run_all(database_, std::move(asked),
                   [me = shared_from_this(), unblocked](const std::vector<RedisReply>& found) {
                     const bool are_there =
                         std::all_of(found.begin(), found.end(),
                                     [](const RedisReply& each) { return each.number == 1; });
                     me->finish(are_there ? RedisReply::error("NOGROUP the consumer group this "
                                                              "client was blocked on no longer "
                                                              "exists")
                                          : unblocked);
                   });
  }

  // A node without a replica of the stream does not hear of changes.
  void go_on_soon() {
    constexpr std::chrono::milliseconds kPause(50);
    if (is_known_) return go_on();
    access_.after(kPause, [me = shared_from_this()] { me->go_on(); });
  }

  RedisAccess& access_;
  const RedisCalls& calls_;
  const std::function<bool()>& is_connected_;
  const storage::Bucket database_;
  const std::vector<std::string> keys_;
  const bool is_group_;
  const std::string queue_;  // empty: it waits for nobody
  const Instant until_;
  const Try attempt_;
  const Done done_;
  std::atomic<bool> is_known_{true};
  std::atomic<bool> has_turn_{false};  // or needs none any more
};

}  // namespace

void RedisSession::block(const Args& args, const Done& done) {
  if (is_executing_) return several(args, done);  // nothing waits in a transaction
  redis::Waiting waiting;
  if (RedisReply error = redis::read_waiting(args, waiting); error.is_error())
    return done(std::move(error));
  if (!waiting.waits) return several(args, done);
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
  const auto in_database = [this](const Blocked::Try& attempt) -> Blocked::Try {
    return [this, attempt](const Done& tried) {
      with_database(
          tried, [this, attempt, tried] { is_strict_ ? tried(one_key_only()) : attempt(tried); });
    };
  };
  if (!waiting.again.empty())
    return redis::name_last_ids(
        calls_.runner(database()), waiting,
        [this, answer, until, waiting, in_database](const Args& again, RedisReply error) {
          if (error.is_error()) return answer(std::move(error));
          std::make_shared<BlockedReader>(
              access_, calls_, link_.is_connected, database(), waiting, until,
              in_database([this, again](const Done& tried) { several(again, tried); }), answer)
              ->start(again != waiting.again);
        });
  const auto attempt = [this, waiting](const Done& tried) {
    if (!waiting.move.empty()) return several(waiting.move, tried);
    redis::take_any(calls_.runner(database()), waiting, link_.is_connected, tried);
  };
  std::make_shared<Blocked>(access_, calls_, link_.is_connected, database(), waiting, until,
                            in_database(attempt), answer)
      ->go_on();
}

}  // namespace kv

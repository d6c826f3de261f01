// Commands that wait until there is something to take.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/base/mutex.h"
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
  // `key`: which of them; none: all.
  using Try = std::function<void(std::optional<std::size_t> key, const Done&)>;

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
  std::chrono::milliseconds until_next_look() const {
    return std::chrono::milliseconds(elapsed_us(monotonic_now(), next_look()) / 1000 + 1);
  }
};

// Takes from a list or sorted set once there is something, until the client has gone or its time
// is over.
//
// It waits in a queue for each key. Only the first of a queue watches that key, and goes on doing
// so until it leaves. The watch ends at once if the key has something, so nothing is left behind.
// Who has taken something invites the next to try, and each round of invitations is twice as large
// as the one before: many elements are handed out in few round trips.
//
// No coroutine: it waits for its turns, its keys and a timer at once. It lives while it is in a
// queue or tries; timers and watches outlast it and its connection.
class BlockedPop : public std::enable_shared_from_this<BlockedPop> {
 public:
  BlockedPop(Blocked blocked, bool is_sorted_set, bool is_move, Done done)
      : blocked_(std::move(blocked)),
        is_sorted_set_(is_sorted_set),
        is_move_(is_move),
        done_(std::move(done)) {}

  // Most often there is something at once.
  void start() {
    if (!blocked_.is_connected()) return done_({});
    blocked_.attempt(std::nullopt, [me = shared_from_this()](RedisReply reply) {
      if (!reply.is_null() && !is_refused(reply)) return me->done_(std::move(reply));
      if (me->blocked_.is_over()) return me->answer(std::move(reply));
      if (reply.is_null()) return me->join();
      me->blocked_.access.after(kTryAgain, [me] { me->start(); });
    });
  }

 private:
  static constexpr std::size_t kMostInvited = 128;

  struct Key {
    bool is_first = false;
    bool is_watched = false;  // or will be, after a pause
    int pause_ms = 0;
  };

  void answer(RedisReply reply) { done_(reply.is_null() ? redis::no_array() : std::move(reply)); }

  // Nobody waits behind one whose tries fail where its own would not: for another type, at another
  // level, or in a database that has since been created as another kind.
  void join() {
    const storage::Bucket& database = blocked_.database;
    std::string kind =
        absl::StrCat(is_sorted_set_ ? "zset " : "list ", static_cast<int>(blocked_.calls.level()),
                     " ", static_cast<int>(database.policy),
                     database.is_single_partition ? "1 " : "n ", database.name, " ");
    // So does a move whose destination is in another partition, which may fail alone.
    if (is_move_ && !database.is_single_partition)
      absl::StrAppend(&kind, reinterpret_cast<std::uintptr_t>(this), " ");
    {
      const MutexLock lock(mutex_);
      keys_.resize(blocked_.keys.size());
    }
    queues_.reserve(blocked_.keys.size());
    for (const std::string& key : blocked_.keys) queues_.push_back(kind + key);
    for (std::size_t i = 0; i < queues_.size(); ++i)
      blocked_.access.queues.join(
          queues_[i], this,
          [me = shared_from_this(), i](const Queues::Turn& turn) { me->take_turn(i, turn); });
    look_later();
    end_try();
  }

  void look_later() {
    blocked_.access.after(blocked_.until_next_look(), [weak = weak_from_this()] {
      const auto me = weak.lock();
      if (me == nullptr) return;
      if (!me->blocked_.is_over()) return me->look_later();
      MutexLock lock(me->mutex_);
      me->is_over_ = true;
      lock.unlock();
      me->go_on();
    });
  }

  void take_turn(std::size_t key, const Queues::Turn& turn) {
    {
      const MutexLock lock(mutex_);
      keys_[key].is_first |= turn.is_first;
      if (turn.is_invited) ready_[key] = std::min(2 * turn.invited, kMostInvited);
    }
    turn.is_invited ? go_on() : watch(key, false);
  }

  // If it is the first, and does not yet. `was_refused`: its last try.
  void watch(std::size_t key, bool was_refused) {
    MutexLock lock(mutex_);
    Key& state = keys_[key];
    if (!state.is_first || std::exchange(state.is_watched, true)) return;
    const auto pause = was_refused ? kTryAgain : std::chrono::milliseconds(state.pause_ms);
    lock.unlock();
    if (pause.count() <= 1) return await_key(key);
    blocked_.access.after(pause, [weak = weak_from_this(), key] {
      if (const auto me = weak.lock(); me != nullptr) me->await_key(key);
    });
  }

  void await_key(std::size_t key) {
    blocked_.calls.await(
        blocked_.database, blocked_.keys[key], blocked_.next_look(),
        [weak = weak_from_this(), key](const RedisReply& change) {
          const auto me = weak.lock();
          if (me == nullptr) return;
          // A full shard answers at once, and a whole queue might then leave on this stack.
          if (change.is_error())
            return me->blocked_.access.after({}, [me, key] { me->wake(key, false); });
          me->wake(key, change.kind == RedisReply::Kind::kNumber && change.number == 0);
        });
  }

  // What this node has may have been taken at another already: back off, unless the wait ran out.
  void wake(std::size_t key, bool ran_out) {
    {
      const MutexLock lock(mutex_);
      Key& state = keys_[key];
      state.is_watched = false;
      state.pause_ms = ran_out ? 0 : std::min(2 * state.pause_ms + 1, 63);
      ready_.try_emplace(key, 1);
    }
    go_on();
  }

  // One try at a time. The last is of all keys.
  void go_on() {
    MutexLock lock(mutex_);
    if (is_busy_ || (ready_.empty() && !is_over_)) return;
    is_busy_ = true;
    std::optional<std::size_t> key;
    std::size_t invites = 0;
    if (!is_over_) {
      const auto first = ready_.extract(ready_.begin());
      key = first.key();
      invites = first.mapped();
    }
    // An earlier key may have been filled too. It goes first, unless another client waits longer,
    // or was invited together with this one and would overtake it.
    const bool is_alone = invites == 1 || invites == 2;
    const bool tries_all = key.value_or(0) > 0 && is_alone && !has_failed_ &&
                           std::ranges::all_of(keys_, &Key::is_first);
    lock.unlock();
    if (!blocked_.is_connected()) return finish({}, key, 0);
    if (monotonic_now() >= blocked_.until) key.reset();
    blocked_.attempt(tries_all ? std::nullopt : key,
                     [me = shared_from_this(), key, invites](RedisReply reply) {
                       if (reply.is_error()) me->has_failed_ = true;
                       // It keeps waiting while another type has the key. A move's other key may keep its type.
                       if (!me->is_move_ && is_wrong_type(reply)) reply = {};
                       if (!key.has_value() || (!reply.is_null() && !is_refused(reply)))
                         return me->finish(std::move(reply), key, invites);
                       me->watch(*key, is_refused(reply));
                       me->end_try();
                     });
  }

  void end_try() {
    {
      const MutexLock lock(mutex_);
      is_busy_ = false;
    }
    ++blocked_.access.empty_tries;
    go_on();
  }

  // It stays busy, so nothing begins any more.
  void finish(RedisReply reply, std::optional<std::size_t> key, std::size_t invites) {
    for (std::size_t i = 0; i < queues_.size(); ++i)
      blocked_.access.queues.leave(queues_[i], this, key == i && !reply.is_error() ? invites : 0);
    answer(std::move(reply));
  }

  const Blocked blocked_;
  const bool is_sorted_set_;
  const bool is_move_;
  const Done done_;                       // keeps the connection, and so what `blocked_` refers to
  std::vector<std::string> queues_;       // of each key
  std::atomic<bool> has_failed_ = false;  // a try: one key must not keep it from the others
  Mutex mutex_;
  std::vector<Key> keys_ ABSL_GUARDED_BY(mutex_);
  // The keys that are to be tried, and how many it invites if it gets something there.
  std::map<std::size_t, std::size_t> ready_ ABSL_GUARDED_BY(mutex_);
  bool is_busy_ ABSL_GUARDED_BY(mutex_) = true;  // it tries, joins its queues, or has finished
  bool is_over_ ABSL_GUARDED_BY(mutex_) = false;
};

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
    blocked_.attempt(std::nullopt, [me = shared_from_this(), was_fit](RedisReply reply) {
      const bool must_wait =
          reply.is_null() || me->may_try_again(reply) || (was_fit && is_wrong_type(reply));
      if (!must_wait) return me->done_(std::move(reply));
      if (me->queue_.empty()) return me->resume();
      me->blocked_.access.queues.join(me->queue_, me.get(), [me](const Queues::Turn&) {
        if (!me->has_turn_.exchange(true)) me->blocked_.access.after({}, [me] { me->resume(); });
      });
      me->wait_for_turn();
    });
  }

 private:
  static constexpr std::int64_t kSoonestAgainMs = 4;
  static constexpr std::int64_t kLongestAgainMs = 4096;

  void finish(RedisReply reply) {
    if (!queue_.empty()) blocked_.access.queues.leave(queue_, this);
    done_(reply.is_null() ? redis::no_array() : std::move(reply));
  }

  void wait_for_turn() {
    if (has_turn_) return;
    if (blocked_.is_over() && !has_turn_.exchange(true)) return finish({});
    blocked_.access.after(blocked_.until_next_look(),
                          [me = shared_from_this()] { me->wait_for_turn(); });
  }

  void resume() {
    if (blocked_.is_over()) return finish({});
    Instant until = blocked_.next_look();
    // This replica may get a write of another region before the primary does, which answers the
    // tries. So a change is followed by more tries, ever more rarely.
    if (blocked_.access.nodes.ring.has_regions()) {
      until = std::min(until, after_ms(monotonic_now(), again_ms_));
      again_ms_ = std::min(4 * again_ms_, kLongestAgainMs);
    }
    // The first change and the answer that there is nothing: the second of them goes on.
    const auto has_changed = std::make_shared<std::atomic<bool>>(false);
    const auto has_met = std::make_shared<std::atomic<bool>>(false);
    for (const std::string& key : blocked_.keys)
      blocked_.calls.await_change(
          blocked_.database, key, until,
          [me = shared_from_this(), has_changed, has_met](const RedisReply& reply) {
            if (has_changed->exchange(true)) return;
            me->is_known_ = !reply.is_null();
            if (reply.kind == RedisReply::Kind::kNumber && reply.number == 1)
              me->again_ms_ = kSoonestAgainMs;
            if (has_met->exchange(true)) me->resume_soon();
          });
    look(has_met);
  }

  void look(const std::shared_ptr<std::atomic<bool>>& has_met) {
    blocked_.attempt(std::nullopt, [me = shared_from_this(), has_met](RedisReply reply) {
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
  std::atomic<std::int64_t> again_ms_{kSoonestAgainMs};
  std::atomic<bool> is_known_{true};
  std::atomic<bool> has_turn_{false};  // or needs none any more
};

}  // namespace

void RedisClient::read_streams(const Args& args, const Done& done) {
  if (args[0] != "XREAD" || is_strict_ || !access_.nodes.ring.has_regions())
    return multi_key(args, done);
  multi_key(stream_reader_.ask(database_, args),
            [this, done](RedisReply reply) { done(stream_reader_.take(std::move(reply))); });
}

void RedisClient::block(const Args& args, const Done& done) {
  if (is_executing_) return multi_key(args, done);  // nothing waits in a transaction
  redis::Waiting waiting;
  if (RedisReply error = redis::read_waiting(args, waiting); error.is_error())
    return done(std::move(error));
  if (!waiting.waits) return read_streams(args, done);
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
    const auto in_database = [this, attempt](std::optional<std::size_t> key, const Done& tried) {
      if (is_open() && !is_strict_) return attempt(key, tried);
      with_database(tried, [this, attempt, key, tried] {
        is_strict_ ? tried(one_key_only()) : attempt(key, tried);
      });
    };
    return Blocked{access_, calls_, transport_.is_connected, database(), keys, until, in_database};
  };
  if (!waiting.again.empty())
    return redis::name_last_ids(
        calls_.runner(database()), waiting,
        [this, answer, waiting, blocked](const Args& again, RedisReply error) {
          if (error.is_error()) return answer(std::move(error));
          const auto read = [this, again](std::optional<std::size_t>, const Done& tried) {
            read_streams(again, tried);
          };
          std::make_shared<BlockedReader>(blocked(waiting.keys, read), waiting, answer)
              ->start(again != waiting.again);
        });
  const auto pop = [this, waiting](std::optional<std::size_t> key, const Done& tried) {
    if (!waiting.move.empty()) return multi_key(waiting.move, tried);
    const redis::Runner runner = calls_.runner(database());
    if (!key.has_value()) return redis::take_any(runner, waiting, transport_.is_connected, tried);
    const redis::Waiting one{.keys = {}, .takes = {waiting.takes[*key]}, .show = waiting.show};
    redis::take_any(runner, one, transport_.is_connected, tried);
  };
  std::make_shared<BlockedPop>(blocked(waiting.keys, pop), args[0].starts_with("BZ"),
                               !waiting.move.empty(), answer)
      ->start();
}

}  // namespace kv

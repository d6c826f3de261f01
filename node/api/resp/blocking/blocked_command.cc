#include "node/api/resp/blocking/blocked_command.h"

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/blocking/queues.h"
#include "node/base/mutex.h"
#include "node/messages/redis_failure.h"

namespace kv {
namespace {

using Done = RedisCalls::Done;

constexpr std::chrono::milliseconds kTryAgain{100};

// Returns true if the attempt took nothing because too few nodes were available.
bool is_refused(const RedisReply& reply) {
  if (!reply.is_error()) return false;
  const RedisFailure failure = failure_of(reply);
  return failure == RedisFailure::kRefused || failure == RedisFailure::kTooFew;
}

bool is_wrong_type(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) == RedisFailure::kWrongType;
}

// Pops from a list or sorted set once it has an element.
//
// The pop joins one queue for each key. Only the head of a queue watches the key, until it leaves.
// A watch fires at once if the key has an element, so none is overlooked. A successful pop invites
// those behind it to try. Each round invites twice as many as the last, so that many elements are
// handed out in few round trips.
//
// This is no coroutine because it waits for queues, keys and a timer at once. Its queues and its
// current attempt own it. Timers and watches may outlast it, and hold weak pointers.
class BlockedPop : public std::enable_shared_from_this<BlockedPop> {
 public:
  BlockedPop(BlockedCommand blocked, bool is_sorted_set, bool is_move, Done done)
      : blocked_(std::move(blocked)),
        is_sorted_set_(is_sorted_set),
        is_move_(is_move),
        done_(std::move(done)) {}

  // Tries once before joining the queues, because there is usually an element already.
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
    bool is_watched = false;  // Also true during the pause before a watch.
    int pause_ms = 0;
  };

  void answer(RedisReply reply) { done_(reply.is_null() ? redis::no_array() : std::move(reply)); }

  // A pop must not wait behind one whose attempts fail where its own would succeed. So there are
  // separate queues for each data type, consistency level and kind of database.
  void join() {
    const storage::Bucket& database = blocked_.database;
    std::string kind =
        absl::StrCat(is_sorted_set_ ? "zset " : "list ", static_cast<int>(blocked_.calls.level()),
                     " ", static_cast<int>(database.policy), " ", static_cast<int>(database.layout),
                     " ", database.name, " ");
    // A move gets a queue of its own if its destination may be in another partition, which can fail
    // independently.
    if (is_move_ && blocked_.spans_partitions)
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
    check_later();
    end_try();
  }

  void check_later() {
    blocked_.access.after(blocked_.until_next_check(), [weak = weak_from_this()] {
      const auto me = weak.lock();
      if (me == nullptr) return;
      if (!me->blocked_.is_over()) return me->check_later();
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

  // Starts to watch the key if this pop is the head of its queue and has no watch yet. If the last
  // attempt `was_refused`, it pauses first.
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
        blocked_.database, blocked_.keys[key], blocked_.next_check(),
        [weak = weak_from_this(), key](const RedisReply& change) {
          const auto me = weak.lock();
          if (me == nullptr) return;
          // A full shard answers at once, and a whole queue might then leave on this stack.
          if (change.is_error())
            return me->blocked_.access.after({}, [me, key] { me->wake(key, false); });
          me->wake(key, change.kind == RedisReply::Kind::kNumber && change.number == 0);
        });
  }

  // Marks the key as worth an attempt. An element that this replica shows may already have been
  // popped at another node, so the next watch backs off, unless this one merely timed out.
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

  // Starts the next attempt unless one is in flight. The final attempt, at the timeout, covers all
  // keys.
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
                       // A pop keeps waiting while its key has another type. A move does not,
                       // because the error may concern its destination.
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

  // Leaves the queues and replies. `is_busy_` stays set, so no further attempt starts.
  void finish(RedisReply reply, std::optional<std::size_t> key, std::size_t invites) {
    for (std::size_t i = 0; i < queues_.size(); ++i)
      blocked_.access.queues.leave(queues_[i], this, key == i && !reply.is_error() ? invites : 0);
    answer(std::move(reply));
  }

  const BlockedCommand blocked_;
  const bool is_sorted_set_;
  const bool is_move_;
  const Done done_;                       // Keeps alive what `blocked_` refers to.
  std::vector<std::string> queues_;       // The name of each key's queue.
  std::atomic<bool> has_failed_ = false;  // An attempt failed, so keys are now tried singly.
  Mutex mutex_;
  std::vector<Key> keys_ ABSL_GUARDED_BY(mutex_);
  // Maps the index of each key that is worth an attempt to the number of pops to invite on success.
  std::map<std::size_t, std::size_t> ready_ ABSL_GUARDED_BY(mutex_);
  bool is_busy_ ABSL_GUARDED_BY(mutex_) = true;  // Attempting, joining queues, or finished.
  bool is_over_ ABSL_GUARDED_BY(mutex_) = false;
};

// Repeats a read until a stream has new entries. The watch starts before each attempt, so an entry
// that is added during the attempt is noticed.
//
// A group delivers each entry to one consumer. So its consumers at this node form a queue, of which
// only the head makes attempts.
//
// This is no coroutine because it waits for two things at once: for its turn or a timer, and then
// for an attempt and a change.
class BlockedReader : public std::enable_shared_from_this<BlockedReader> {
 public:
  BlockedReader(BlockedCommand blocked, const redis::Waiting& waiting, Done done)
      : blocked_(std::move(blocked)),
        is_group_(waiting.again.front() == "XREADGROUP"),
        queue_(is_group_ && waiting.keys.size() == 1
                   ? absl::StrCat(blocked_.database.name, " ", waiting.keys[0].size(), " ",
                                  waiting.keys[0], waiting.group)
                   : ""),
        done_(std::move(done)) {}

  // Tries once before joining a queue, because there is usually data already.
  void start(bool were_types_checked) {
    blocked_.attempt(std::nullopt, [me = shared_from_this(), were_types_checked](RedisReply reply) {
      const bool must_wait = reply.is_null() || me->may_try_again(reply) ||
                             (were_types_checked && is_wrong_type(reply));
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
    blocked_.access.after(blocked_.until_next_check(),
                          [me = shared_from_this()] { me->wait_for_turn(); });
  }

  void resume() {
    if (blocked_.is_over()) return finish({});
    Instant until = blocked_.next_check();
    // This replica may get a write of another region before the primary does, which answers the
    // tries. So a change is followed by more tries, ever more rarely.
    if (blocked_.access.nodes.ring.has_regions()) {
      until = std::min(until, after_ms(monotonic_now(), again_ms_));
      again_ms_ = std::min(4 * again_ms_, kLongestAgainMs);
    }
    // The next round needs both a change and this attempt's empty reply. The later of the two
    // starts it.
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

  // XREAD changes nothing, so it can also be repeated after an unknown outcome.
  bool may_try_again(const RedisReply& reply) const {
    const bool is_lost = !is_group_ && reply.is_error() && is_unknown(reply);
    return (is_refused(reply) || is_lost) && !blocked_.is_over();
  }

  // Finishes with `error`, reworded if the stream or the group was deleted during the wait.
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

  const BlockedCommand blocked_;
  const bool is_group_;
  const std::string queue_;  // The group's queue, or empty if the reader needs none.
  const Done done_;
  std::atomic<std::int64_t> again_ms_{kSoonestAgainMs};
  std::atomic<bool> is_known_{true};
  std::atomic<bool> has_turn_{false};  // Also set when the wait for the turn is over.
};

}  // namespace

void wait_to_pop(BlockedCommand command, bool is_sorted_set, bool is_move, Done done) {
  std::make_shared<BlockedPop>(std::move(command), is_sorted_set, is_move, std::move(done))
      ->start();
}

void wait_to_read(BlockedCommand command, const redis::Waiting& waiting, bool were_types_checked,
                  Done done) {
  std::make_shared<BlockedReader>(std::move(command), waiting, std::move(done))
      ->start(were_types_checked);
}

}  // namespace kv

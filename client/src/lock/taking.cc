#include "client/src/lock/taking.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "client/src/backoff.h"
#include "client/src/batch_retry.h"
#include "client/src/callback.h"
#include "client/src/failure.h"
#include "client/src/lock/lock_value.h"
#include "client/src/watch.h"

namespace kv::client {
namespace {

using std::chrono::milliseconds;

std::string this_process() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return absl::StrCat(host.data(), ", process ", ::getpid());
}

std::optional<Failure> check_strict(Client& client, LockKey& key, const LockOptions& options) {
  const std::string name = options.bucket.empty() ? "default" : options.bucket;
  for (const Level level : {Level::kOne, Level::kQuorum}) {  // one node may not know a new one
    const auto buckets = client.buckets(options.timeout, level);
    if (!buckets.ok()) return buckets.failure();
    for (const Bucket& bucket : *buckets)
      if (bucket.name == name)
        return bucket.policy == "strict" ? std::nullopt : std::optional(not_strict(name));
  }
  // A user is not shown the buckets of others.
  if (const auto got = key.look(options.timeout); !got.ok() && is_denial(got.failure()))
    return got.failure();
  return Failure{
      .code = absl::StatusCode::kNotFound,
      .message = absl::StrCat("there is no bucket \"", name, "\". To make it: kv bucket create ",
                              name, " --policy strict")};
}

class Taking {
 public:
  Taking(LockKey& key, LockQueue& queue, const LockOptions& options)
      : key_(key),
        queue_(queue),
        options_(options),
        name_(options.holder.empty() ? this_process() : options.holder),
        own_(absl::StrCat(name_, " #", key.id(), ".")) {}

  Result<TakenLock> run() {
    constexpr milliseconds kLongestPause{500};
    Backoff backoff(key_.seed(), Backoff::kInitial, kLongestPause);
    const milliseconds began = since_boot();
    int second_looks = 2;
    while (!options_.stop.stop_requested()) {
      Result<TakenLock> taken = options_.fair && !may_have_it_ ? fair_round() : attempt();
      if (taken.ok()) return taken;
      const Failure& failure = taken.failure();
      // Also without any wait: the lock may be this one's by now.
      if (failure.outcome == Outcome::kUnknown && second_looks-- > 0) continue;
      const bool is_busy = failure.code == absl::StatusCode::kAlreadyExists;
      const bool goes_on = is_busy || ((is_waiting_ || may_have_it_) && may_pass(failure));
      const milliseconds left = options_.wait - (since_boot() - began);
      if (!goes_on || left <= failure.retry_after) return overall(failure);
      if (is_busy && !std::exchange(is_waiting_, true) && options_.on_wait)
        call_back("on_wait", options_.on_wait, holder_);
      const milliseconds interval = options_.fair ? queue_.next_pause() : backoff.next();
      pause(options_.stop, std::min(left, failure.retry_after + interval));
    }
    return overall(key_.failure(absl::StatusCode::kCancelled, "is no longer waited for"));
  }

 private:
  Result<TakenLock> fair_round() {
    const Result<bool> is_first = queue_.is_first();
    if (!is_first.ok()) return is_first.failure();
    Result<TakenLock> taken = *is_first ? attempt() : Result<TakenLock>(behind_others());
    if (taken.ok() || taken.failure().code != absl::StatusCode::kAlreadyExists ||
        options_.wait <= milliseconds(0))
      return taken;
    const std::optional<Failure> failure = queue_.stay(name_);
    if (!failure.has_value()) return taken;
    if (!may_pass(*failure)) return *failure;
    taken.failure().retry_after = failure->retry_after;
    return taken;
  }

  Failure behind_others() {
    if (!is_waiting_) {  // for on_wait
      const Result<GetResult> got = key_.look(options_.timeout);
      if (got.ok() && !got->values.empty()) return held_by(got->values.front());
      holder_ = "an earlier waiter";
    }
    return key_.failure(absl::StatusCode::kAlreadyExists, "goes to earlier waiters first");
  }

  // It looks first, which writes nothing anywhere. A value of its own is of a write whose answer got lost; nobody knows how much time
  // that has left, so it is put again.
  Result<TakenLock> attempt() {
    const Result<GetResult> got = key_.look(options_.timeout);
    if (!got.ok()) return got.failure();
    const bool is_free = got->values.empty();
    if (!is_free && !got->values.front().starts_with(own_)) return held_by(got->values.front());
    // Numbered, so that an earlier attempt that arrives late cannot look like this one.
    std::string claim = absl::StrCat(own_, ++attempts_);
    const Lease lease(key_.ttl(), since_boot());
    Result<WriteResult> put =
        key_.put(lock_value(claim, options_.value), is_free ? "" : got->token,
                 std::max(Lease::stored_for(key_.ttl()), options_.min_hold), options_.timeout);
    if (!put.ok()) return refused(std::move(put.failure()));
    if (put->fence == 0) return not_strict(options_.bucket);  // it was made anew meanwhile
    if (lease.left(since_boot()) > key_.ttl() / 3)
      return TakenLock{std::move(claim), std::move(put->token), put->fence, lease};
    Failure late = key_.failure(absl::StatusCode::kDeadlineExceeded,
                                "took most of its TTL to acquire; choose a longer one");
    late.outcome = Outcome::kUnknown;
    return refused(std::move(late));
  }

  Failure refused(Failure failure) {
    if (failure.outcome == Outcome::kUnknown) {
      may_have_it_ = true;
      return failure;
    }
    return is_lost_race(failure) ? held_by("somebody who was faster") : failure;
  }

  Failure held_by(const std::string& value) {
    constexpr std::size_t kMostShown = 200;
    may_have_it_ = false;
    const std::optional<LockHolder> holder = holder_in(value);
    holder_ = holder.has_value() ? holder->name.substr(0, kMostShown)
                                 : "its last holder, for a minimum time";
    return key_.failure(absl::StatusCode::kAlreadyExists, "is held by " + holder_);
  }

  Failure overall(const Failure& latest) const {
    return may_have_it_ ? after_unknown(latest, {}) : latest;
  }

  LockKey& key_;
  LockQueue& queue_;
  const LockOptions& options_;
  const std::string name_;
  const std::string own_;  // how its values begin
  std::string holder_;
  std::uint64_t attempts_ = 0;
  bool is_waiting_ = false;
  bool may_have_it_ = false;
};

}  // namespace

Failure not_strict(const std::string& bucket) {
  return {.code = absl::StatusCode::kInvalidArgument,
          .message = absl::StrCat("bucket \"", bucket,
                                  "\" is not strict, so two could hold a lock in it. Make one that "
                                  "is: kv bucket create NAME --policy strict")};
}

Result<TakenLock> take_lock(Client& client, LockKey& key, LockQueue& queue,
                            const LockOptions& options) {
  if (auto failure = check_strict(client, key, options); failure.has_value())
    return *std::move(failure);
  return Taking(key, queue, options).run();
}

}  // namespace kv::client

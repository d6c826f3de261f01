// A lock that has been taken: renewed, lost and released.
#include "kv/lock.h"

#include <algorithm>
#include <mutex>
#include <thread>
#include <utility>

#include "client/src/backoff.h"
#include "client/src/callback.h"
#include "client/src/lock/lock_value.h"
#include "client/src/lock/taking.h"
#include "client/src/watch.h"

namespace kv::client {
namespace {

std::optional<Failure> check_published(const LockKey& key, const std::string& value) {
  if (value.size() <= kMaxLockValueBytes) return std::nullopt;
  return key.failure(
      absl::StatusCode::kInvalidArgument,
      absl::StrCat("cannot publish ", value.size(), " bytes; the limit is ", kMaxLockValueBytes));
}

}  // namespace

class Lock::Impl {
 public:
  using Time = Lease::Time;

  Impl(const LockKey& key, TakenLock taken, const LockOptions& options)
      : options_(options),
        fence_(taken.fence),
        claim_(std::move(taken.claim)),
        hold_until_(since_boot() + options.min_hold),
        key_(key),
        published_(options.value),
        token_(std::move(taken.token)),
        lease_(taken.lease),
        thread_([this](const std::stop_token& stop) { keep(stop); }) {}

  std::uint64_t fence() const { return fence_; }

  Time left() const {
    const std::lock_guard lock(mutex_);
    return lease_.left(since_boot());
  }

  std::optional<Failure> publish(const std::string& value) {
    const std::lock_guard lock(writing_);
    std::optional<Failure> failure = check_published(key_, value);
    if (failure.has_value()) return failure;
    published_ = value;
    for (int tries = 0; tries < kTries && left() > Time(0); ++tries) {
      failure = renew_once();
      if (!failure.has_value()) return std::nullopt;
    }
    if (left() == Time(0))
      return gone_.value_or(key_.failure(absl::StatusCode::kAborted, "is no longer held"));
    // Only the next get can tell whether a failed condition is a loss.
    if (is_lost_race(*failure)) failure->code = absl::StatusCode::kUnavailable;
    return failure;
  }

  std::optional<Failure> release() {
    const std::lock_guard lock(releasing_);
    if (!thread_.joinable()) return outcome_;
    thread_.request_stop();
    const bool was_held = end_lease();
    thread_.join();
    const std::lock_guard writing(writing_);
    if (!was_held && !outcome_.has_value()) outcome_ = gone_.value_or(ran_out(""));
    // Also one that ran out: a renewal without an answer may keep it from the others.
    std::optional<Failure> failure = remove();
    if (!outcome_.has_value()) outcome_ = std::move(failure);
    return outcome_;
  }

 private:
  static constexpr int kTries = 3;

  Time hold_left() const { return hold_until_ - since_boot(); }

  // Whether it had time left.
  bool end_lease() {
    const std::lock_guard lock(mutex_);
    const bool had_time = lease_.left(since_boot()) > Time(0);
    lease_.end();
    return had_time;
  }

  Time until_renewal() const {
    const std::lock_guard lock(mutex_);
    return lease_.until_renewal(since_boot());
  }

  Failure ran_out(const std::string& why) const {
    return key_.failure(absl::StatusCode::kAborted,
                        "is lost: it was not renewed in time" + (why.empty() ? "" : ": " + why));
  }

  void keep(const std::stop_token& stop) {
    constexpr Time kLookAtClock{1000};  // a pause does not count the time that the machine sleeps
    while (pause(stop, std::min(until_renewal(), kLookAtClock))) {
      if (until_renewal() > Time(0) && left() > Time(0)) continue;
      std::optional<Failure> loss = renew(stop);
      if (!loss.has_value() || stop.stop_requested()) continue;
      end_lease();
      outcome_ = std::move(loss);
      if (options_.on_lost) call_back("on_lost", options_.on_lost, *outcome_);
      return;
    }
  }

  // Tries for as long as the lock lasts. Returns why it is lost.
  std::optional<Failure> renew(const std::stop_token& stop) {
    Backoff backoff(key_.seed(), Backoff::kInitial, std::min(Backoff::kMax, key_.ttl() / 10));
    std::string why;
    std::unique_lock lock(writing_);
    while (left() > Time(0)) {
      const std::optional<Failure> failure = renew_once();
      if (!failure.has_value()) return std::nullopt;
      // The last attempts have next to no time, which is all that they would say.
      if (why.empty()) why = failure->message;
      lock.unlock();
      pause(stop, std::min(left(), failure->retry_after + backoff.next()));
      lock.lock();
    }
    return gone_.value_or(ran_out(why));
  }

  // A node that hangs must leave time for the others.
  Time request_time() const { return std::clamp(left() / 3, Time(1), options_.timeout); }

  std::optional<Failure> renew_once() {
    if (auto failure = find_token(request_time()); failure.has_value()) return failure;
    const Time sent = since_boot();
    Result<WriteResult> put =
        key_.put(lock_value(claim_, published_), std::exchange(token_, ""),
                 std::max(Lease::stored_for(key_.ttl()), hold_left()), request_time());
    if (!put.ok()) return std::move(put.failure());
    token_ = std::move(put->token);
    const std::lock_guard lock(mutex_);
    if (lease_.renew(sent, since_boot())) return std::nullopt;
    return Failure{.message = "the answer came too late"};
  }

  // After a write that failed, the key's value tells whose the lock is: a refused condition may be due to an earlier renewal.
  std::optional<Failure> find_token(Time timeout) {
    if (!token_.empty()) return std::nullopt;
    Result<GetResult> got = key_.look(timeout);
    if (!got.ok()) return std::move(got.failure());
    if (got->values.empty() || !has_claim(got->values.front(), claim_)) {
      end_lease();
      gone_ = key_.failure(absl::StatusCode::kAborted,
                           got->values.empty() ? "is lost: its key was deleted, or has expired"
                                               : "is lost: another has it");
      return gone_;
    }
    token_ = std::move(got->token);
    return std::nullopt;
  }

  std::optional<Failure> remove() {
    bool may_be_removed = false;
    for (int attempts = kTries;; --attempts) {
      if (auto failure = find_token(options_.timeout); failure.has_value())
        return gone_.has_value() && may_be_removed ? std::nullopt : failure;
      const std::string token = std::exchange(token_, "");
      const Time hold = hold_left();
      const Result<WriteResult> removed =
          hold > Time(0) ? key_.put(claim_ + kReleasedMark, token, hold, options_.timeout)
                         : key_.del(token, options_.timeout);
      if (removed.ok()) return std::nullopt;
      if (attempts == 1) return removed.failure();
      may_be_removed |= removed.failure().outcome == Outcome::kUnknown;
    }
  }

  const LockOptions options_;
  const std::uint64_t fence_;
  const std::string claim_;
  const Time hold_until_;
  std::optional<Failure> outcome_;  // of the thread, and after its end of release()

  std::mutex writing_;  // of the next four; held during requests
  LockKey key_;
  std::string published_;
  std::string token_;            // of the key as it is; empty: not known
  std::optional<Failure> gone_;  // the key has been seen without `claim_`

  mutable std::mutex mutex_;  // of the lease
  Lease lease_;
  std::mutex releasing_;
  std::jthread thread_;
};

Result<std::unique_ptr<Lock>> Lock::take(Client& client, const std::string& name,
                                         std::chrono::milliseconds ttl,
                                         const LockOptions& options) {
  LockKey key(client, options.bucket, name, ttl);
  if (ttl < kMinLockTtl || ttl > kMaxLockTtl)
    return key.failure(absl::StatusCode::kInvalidArgument,
                       absl::StrCat("needs a TTL of 1 s to 24 h, not ", ttl.count(), " ms"));
  if (options.min_hold.count() < 0 || options.min_hold > kMaxLockTtl)
    return key.failure(absl::StatusCode::kInvalidArgument,
                       absl::StrCat("needs a minimum hold time of 0 to 24 h, not ",
                                    options.min_hold.count(), " ms"));
  if (auto failure = check_published(key, options.value); failure.has_value())
    return *std::move(failure);
  LockQueue queue(key, options.timeout);
  Result<TakenLock> taken = take_lock(client, key, queue, options);
  auto impl = taken.ok() ? std::make_unique<Impl>(key, *taken, options) : nullptr;
  queue.leave();  // may be slow, so the renewals have started
  if (!taken.ok()) return std::move(taken.failure());
  return std::unique_ptr<Lock>(new Lock(std::move(impl)));
}

Lock::Lock(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Lock::~Lock() { impl_->release(); }

std::uint64_t Lock::fence() const { return impl_->fence(); }
bool Lock::is_held() const { return time_left().count() > 0; }
std::chrono::milliseconds Lock::time_left() const { return impl_->left(); }
std::optional<Failure> Lock::publish(const std::string& value) { return impl_->publish(value); }
std::optional<Failure> Lock::release() { return impl_->release(); }

}  // namespace kv::client

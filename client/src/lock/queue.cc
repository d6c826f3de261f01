#include "client/src/lock/queue.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>

#include "client/src/lock/lock_value.h"

namespace kv::client {
namespace {

constexpr std::size_t kMostWaiters = 100;
constexpr std::chrono::minutes kQueueTtl{10};
constexpr std::chrono::seconds kWaiterTtl{5};
constexpr LockQueue::Time kWaiterRenewal{1000};
constexpr LockQueue::Time kPausePerPlace{100};
constexpr LockQueue::Time kPauseAfterRace{50};

}  // namespace

LockQueue::LockQueue(const LockKey& lock, Time timeout)
    : lock_(lock),
      timeout_(timeout),
      list_(lock.beside("#queue")),
      own_(key_of_waiter(lock.id())),
      after_race_(lock.seed(), kPauseAfterRace, kPauseAfterRace, Backoff::Jitter::kFull) {}

Result<bool> LockQueue::is_first() {
  if (auto failure = read(); failure.has_value()) return *std::move(failure);
  while (ahead_ > 0) {
    const Result<GetResult> got = key_of_waiter(ids_[ahead_ - 1]).look(timeout_);
    if (!got.ok()) return got.failure();
    if (!got->values.empty()) return false;
    ids_.erase(ids_.begin() + static_cast<std::ptrdiff_t>(--ahead_));
    is_changed_ = true;
  }
  return true;
}

std::optional<Failure> LockQueue::stay(const std::string& holder) {
  if (ahead_ == ids_.size()) {
    if (ids_.size() >= kMostWaiters) return std::nullopt;
    ids_.push_back(lock_.id());
    is_changed_ = true;
  }
  has_joined_ = true;
  const Time now = since_boot();
  if (now >= own_due_) {
    const Result<WriteResult> put = own_.overwrite(holder, kWaiterTtl, timeout_);
    if (!put.ok()) return put.failure();
    own_due_ = now + kWaiterRenewal;
  }
  if (!is_changed_ && now < list_due_) return std::nullopt;
  const Result<WriteResult> written = write();
  if (written.ok())
    list_due_ = now + kQueueTtl / 2;
  else if (is_lost_race(written.failure()))
    has_lost_race_ = true;
  else
    return written.failure();
  return std::nullopt;
}

LockQueue::Time LockQueue::next_pause() {
  if (std::exchange(has_lost_race_, false)) return after_race_.next();
  return std::min(kPausePerPlace * static_cast<int>(ahead_ + 1), kWaiterRenewal);
}

void LockQueue::leave() {
  if (!has_joined_ || !own_.erase(timeout_).ok() || read().has_value()) return;
  if (std::erase(ids_, lock_.id()) > 0) static_cast<void>(write());
}

std::optional<Failure> LockQueue::read() {
  const Result<GetResult> got = list_.look(timeout_);
  if (!got.ok()) return got.failure();
  ids_.clear();
  token_.clear();
  is_changed_ = false;
  if (!got->values.empty()) {
    ids_ = absl::StrSplit(got->values.front(), '\n', absl::SkipEmpty());
    token_ = got->token;
  }
  ahead_ = static_cast<std::size_t>(std::ranges::find(ids_, lock_.id()) - ids_.begin());
  if (std::ranges::all_of(ids_, is_lock_id)) return std::nullopt;
  return lock_.failure(absl::StatusCode::kFailedPrecondition,
                       absl::StrCat("cannot be fair, because the key \"", list_.name(),
                                    "\" holds other data. Delete that key, or rename the lock"));
}

Result<WriteResult> LockQueue::write() {
  if (ids_.empty()) return list_.del(token_, timeout_);
  return list_.put(absl::StrJoin(ids_, "\n") + "\n", token_, kQueueTtl, timeout_);
}

}  // namespace kv::client

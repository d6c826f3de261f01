#include "node/service/auth/user_cache.h"

#include <chrono>
#include <future>
#include <utility>

#include "node/runtime/shard/clock.h"

namespace kv::auth {
namespace {

// A request notices a change at once. This is for subscriptions, which make none.
constexpr std::chrono::milliseconds kLookEvery{100};
// For other nodes, while the copy here is not whole.
constexpr std::int64_t kReadMs = 200;
constexpr std::size_t kMostWaitingForUsers = 20'000;

// What a user has spent of its rate stays spent.
UserSnapshot snapshot_of(const Records& records, const UserSnapshot& before) {
  UserSnapshot users{.is_known = true,
                     .is_login_required = records.is_login_required(),
                     .removed = records.removed()};
  for (const auto& [name, user] : records.users()) {
    Account account{user};
    const std::uint32_t per_s = user.permissions().requests_per_s();
    const auto old = before.find(name);
    if (old != nullptr && old->user.permissions().requests_per_s() == per_s)
      account.rate = old->rate;
    else if (per_s > 0)
      account.rate = std::make_shared<Rate>(per_s);
    users.accounts.emplace(name, std::make_shared<Account>(std::move(account)));
  }
  return users;
}

}  // namespace

UserCache::UserCache(const Catalog& catalog, NodeIndex self,
                     std::function<void(const UserSnapshot&)> on_look)
    : catalog_(catalog), self_(self), on_look_(std::move(on_look)), thread_([this] { work(); }) {}

void UserCache::stop() {
  {
    const MutexLock lock(mutex_);
    is_stopped_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::shared_ptr<const UserSnapshot> UserCache::get() const {
  const MutexLock lock(mutex_);
  return users_;
}

bool UserCache::after_reading(std::function<void()> then) {
  const MutexLock lock(mutex_);
  if (is_stopped_ || waiting_.size() >= kMostWaitingForUsers) return false;
  waiting_.push_back(std::move(then));
  wake_.notify_one();
  return true;
}

void UserCache::work() {
  bool is_own = false;
  MutexLock lock(mutex_);
  while (!is_stopped_ || !waiting_.empty()) {
    auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    if (!is_own || !is_current()) is_own = read();
    for (const auto& then : waiting) then();
    waiting.clear();
    on_look_(*get());
    lock.lock();
    wake_.wait_for(lock.native(), kLookEvery, [this] {
      mutex_.assert_held();
      return is_stopped_ || !waiting_.empty();
    });
  }
}

// A full queue must not keep a change from counting, least of all a limit. It empties, since new requests wait for this.
ClientReadReply UserCache::ask() const {
  constexpr int kMostTries = 2000;
  for (int tries = 1;; ++tries) {
    const auto answer = std::make_shared<std::promise<ClientReadReply>>();
    auto answered = answer->get_future();
    catalog_.read(Level::kOne, after_ms(monotonic_now(), kReadMs),
                  [answer](ClientReadReply all) { answer->set_value(std::move(all)); });
    ClientReadReply reply = answered.get();
    if (reply.code != absl::StatusCode::kResourceExhausted || tries == kMostTries) return reply;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

// Whether this node's own copy has answered. If none has, what was known goes on to count, as on a node that is cut off.
bool UserCache::read() {
  const std::uint64_t changes = catalog_.changes();
  const ClientReadReply reply = ask();
  const bool is_read = reply.code == absl::StatusCode::kOk;
  if (is_read || !is_known_) {
    UserSnapshot made = is_read ? snapshot_of(Records(reply.items), *get())
                                : UserSnapshot{.why_unknown = reply.message};
    made.version = version_ + 1;
    auto next = std::make_shared<const UserSnapshot>(std::move(made));
    const MutexLock lock(mutex_);
    users_.swap(next);
    is_empty_ = users_->accounts.empty() && users_->removed.empty() && !users_->is_login_required;
    is_known_ = is_read;
    ++version_;
  }
  read_at_ = changes;
  return is_read && reply.replicas == std::vector{self_};
}

}  // namespace kv::auth

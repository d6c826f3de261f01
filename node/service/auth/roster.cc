#include "node/service/auth/roster.h"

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
Roster roster_of(const Records& records, const Roster& before) {
  Roster roster{.is_known = true,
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
    roster.accounts.emplace(name, std::make_shared<Account>(std::move(account)));
  }
  return roster;
}

}  // namespace

LiveRoster::LiveRoster(const Catalog& catalog, NodeIndex self,
                       std::function<void(const Roster&)> on_look)
    : catalog_(catalog), self_(self), on_look_(std::move(on_look)), thread_([this] { work(); }) {}

void LiveRoster::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::shared_ptr<const Roster> LiveRoster::get() const {
  const std::lock_guard lock(mutex_);
  return roster_;
}

bool LiveRoster::after_reading(std::function<void()> then) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_ || waiting_.size() >= kMostWaitingForUsers) return false;
  waiting_.push_back(std::move(then));
  wake_.notify_one();
  return true;
}

void LiveRoster::work() {
  bool is_own = false;
  std::unique_lock lock(mutex_);
  while (!is_stopped_ || !waiting_.empty()) {
    auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    if (!is_own || !is_current()) is_own = read();
    for (const auto& then : waiting) then();
    waiting.clear();
    on_look_(*get());
    lock.lock();
    wake_.wait_for(lock, kLookEvery, [this] { return is_stopped_ || !waiting_.empty(); });
  }
}

// A full queue must not keep a change from counting, least of all a limit. It empties, since new requests wait for this.
ClientReadReply LiveRoster::ask() const {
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
bool LiveRoster::read() {
  const std::uint64_t changes = catalog_.changes();
  const ClientReadReply reply = ask();
  const bool is_read = reply.code == absl::StatusCode::kOk;
  if (is_read || !is_known_) {
    auto next = std::make_shared<const Roster>(is_read ? roster_of(Records(reply.items), *get())
                                                       : Roster{.why_unknown = reply.message});
    const std::lock_guard lock(mutex_);
    roster_.swap(next);
    is_empty_ =
        roster_->accounts.empty() && roster_->removed.empty() && !roster_->is_login_required;
    is_known_ = is_read;
    ++version_;
  }
  read_at_ = changes;
  return is_read && reply.replicas == std::vector{self_};
}

}  // namespace kv::auth

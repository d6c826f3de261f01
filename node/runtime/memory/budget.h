// The node's memory budget. Caches and buffers of a fixed size have their parts reserved
// (memory_plan.h); all that is held for clients is charged to the rest.
//
// Each connection has a MemoryAccount. It is charged in whole chunks, so one with small requests
// touches nothing that threads share. When memory is short, caches shrink and clients with large
// commands take turns. If that does not suffice, the largest consumers are disconnected (victims.h).
//
// Running Lua code is *work*: it cannot give way without failing a
// command halfway. A reserved cache lends it memory before any client is slowed. Thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "node/base/mutex.h"
#include "node/runtime/memory/victims.h"

namespace kv {

enum class MemoryKind : std::uint8_t {
  kRequests,  // that shards have taken and not answered
  kRedisCommands,
  kRedisReplies,
  kMessages,      // that wait for subscribers
  kTransactions,  // MULTI and WATCH
  kSubscriptions,
  kClientNames,
  kScripts,
  kLuaStates,  // idle ones
  kRunningScripts,
  kMergeFunctions,
  kGrpcRequests,  // that are not whole yet
  kGrpcResponses,
  kHttpRequests,
  kHttpResponses,
  kWatchers,
  kTracking,  // what clients have cached
  kSlowLog,
  kWithoutLogin,  // makes no other client wait
};
constexpr std::size_t kMemoryKinds = static_cast<std::size_t>(MemoryKind::kWithoutLogin) + 1;

class MemoryAccount;

class MemoryBudget {
 public:
  using Clock = std::chrono::steady_clock;

  struct Use {
    std::string kind;
    std::uint64_t bytes = 0;
  };
  struct Options {
    std::size_t client_bytes = SIZE_MAX / 4;
    std::vector<Use> reserved{};
    Use lendable{};  // of one of those
    // A transfer that has hardly moved for so long is stalled.
    std::chrono::milliseconds patience{2000};
  };

  explicit MemoryBudget(Options options);
  ~MemoryBudget();  // after its accounts and sources
  static MemoryBudget& unlimited();

  void start();  // a thread that calls enforce()
  void enforce(Clock::time_point now);

  // Memory that no single client holds.
  void add(MemoryKind kind, std::ptrdiff_t bytes);
  // Memory that is counted elsewhere: it is asked for while the result lives. `shrink` is of a
  // cache, and frees some of it.
  [[nodiscard]] std::shared_ptr<void> add_source(MemoryKind kind,
                                                 std::function<std::size_t()> bytes,
                                                 std::function<void()> shrink = nullptr);
  // While the result lives, `lend` is told how much smaller the lending cache has to be.
  [[nodiscard]] std::shared_ptr<void> set_lender(std::function<void(std::size_t bytes)> lend);

  std::size_t limit() const { return options_.client_bytes; }
  // Without what is borrowed.
  std::size_t used() const {
    const std::size_t all = used_.load(std::memory_order_relaxed);
    return all - std::min(all, borrowed_.load(std::memory_order_relaxed));
  }
  std::size_t used(MemoryKind kind) const {
    return by_kind_[static_cast<std::size_t>(kind)].load(std::memory_order_relaxed);
  }
  bool is_short() const { return used() > short_from(limit()); }
  // Whether more of this kind should wait. To ask makes stalled clients give way.
  bool should_wait(MemoryKind kind);

  std::uint64_t total() const;    // with what is reserved
  std::vector<Use> uses() const;  // what is reserved, and each kind
  std::uint64_t slowed() const { return slowed_; }
  std::uint64_t disconnected() const { return disconnected_; }

 private:
  friend class MemoryAccount;
  struct Source {
    MemoryKind kind;
    std::function<std::size_t()> bytes;
    std::function<void()> shrink;
    std::size_t charged = 0;
  };
  struct Verdict {
    std::function<std::string()> name;
    std::function<void()> disconnect;  // none: it is only slowed
    std::string holdings;
  };

  void run();
  void read_sources();
  void borrow() ABSL_EXCLUSIVE_LOCKS_REQUIRED(sources_mutex_);
  std::string largest_work() const;
  std::vector<Verdict> judge(Clock::time_point now);
  MemoryConsumer classify(MemoryAccount& account, Clock::time_point now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void log_verdict(const Verdict& verdict, Clock::time_point now);
  void settle(MemoryAccount& account, std::size_t slot);
  void forget(MemoryAccount& account);
  bool take_turn(MemoryAccount& account, Clock::time_point now);

  const Options options_;
  std::atomic<std::size_t> used_{0};
  std::atomic<std::size_t> borrowed_{0};
  std::array<std::atomic<std::size_t>, kMemoryKinds> by_kind_{};
  std::atomic<bool> has_waiter_{false};
  std::atomic<std::uint64_t> slowed_{0};
  std::atomic<std::uint64_t> disconnected_{0};

  Mutex mutex_;
  std::set<MemoryAccount*> accounts_ ABSL_GUARDED_BY(mutex_);  // that are charged something
  MemoryAccount* turn_ ABSL_GUARDED_BY(mutex_) = nullptr;      // it is read from in any case
  Clock::time_point turn_since_ ABSL_GUARDED_BY(mutex_);
  std::size_t least_victims_ ABSL_GUARDED_BY(mutex_) = 1;
  Clock::time_point log_slowed_from_ ABSL_GUARDED_BY(mutex_);

  Mutex sources_mutex_;
  std::list<Source> sources_ ABSL_GUARDED_BY(sources_mutex_);
  std::function<void(std::size_t)> lend_ ABSL_GUARDED_BY(sources_mutex_);

  // Of the thread that calls enforce().
  Clock::time_point log_until_;
  std::size_t logged_ = 0;  // disconnections until then

  Mutex wake_mutex_;
  std::condition_variable wake_;
  bool is_woken_ ABSL_GUARDED_BY(wake_mutex_) = false;
  bool is_stopping_ ABSL_GUARDED_BY(wake_mutex_) = false;
  std::thread thread_;
};

// What one connection holds. Thread-safe, but set() of a kind must not race with changes of it.
class MemoryAccount {
 public:
  static constexpr std::size_t kChunkBytes = 16 * 1024;
  static constexpr std::size_t kAlwaysRead = 64 * 1024;  // of commands, however short memory is

  explicit MemoryAccount(MemoryBudget& budget) : budget_(budget) {}
  ~MemoryAccount() { budget_.forget(*this); }
  MemoryAccount(const MemoryAccount&) = delete;
  MemoryAccount& operator=(const MemoryAccount&) = delete;

  // Before anything is charged. Both are called on any thread, perhaps after the account has gone.
  void set_owner(std::function<std::string()> name, std::function<void()> disconnect);

  void set(MemoryKind kind, std::size_t bytes) { set_slot(static_cast<std::size_t>(kind), bytes); }
  void add(MemoryKind kind, std::ptrdiff_t bytes);
  // Of messages that are charged to the budget once, for all who wait for them.
  void set_shared(std::size_t bytes) { set_slot(kShared, bytes); }

  // The client has sent or taken so many bytes. One thread at a time.
  void note_moved(std::size_t bytes) {
    moved_.store(moved_.load(std::memory_order_relaxed) + bytes, std::memory_order_relaxed);
  }
  // While the node works for the client, the client has not stalled.
  void set_served(bool is_served) { is_served_.store(is_served, std::memory_order_relaxed); }

  // Whether more of its commands may be read; if not, ask again soon. Ask only if some have come.
  bool may_read() { return !must_take_turns() || may_read(MemoryBudget::Clock::now()); }
  bool may_read(MemoryBudget::Clock::time_point now) {
    return !must_take_turns() || budget_.take_turn(*this, now);
  }

  std::size_t held(MemoryKind kind) const { return exact_[static_cast<std::size_t>(kind)]; }
  std::size_t held_shared() const { return exact_[kShared]; }
  MemoryBudget& budget() const { return budget_; }

 private:
  friend class MemoryBudget;
  static constexpr std::size_t kShared = kMemoryKinds;

  void set_slot(std::size_t slot, std::size_t bytes) {
    const std::size_t before = exact_[slot].load(std::memory_order_relaxed);
    exact_[slot].store(bytes, std::memory_order_relaxed);
    if (before / kChunkBytes != bytes / kChunkBytes) budget_.settle(*this, slot);
  }
  bool must_take_turns() const;
  std::size_t charged(MemoryKind kind) const { return charged_[static_cast<std::size_t>(kind)]; }
  void note_progress(MemoryBudget::Clock::time_point now);
  std::string holdings() const;

  MemoryBudget& budget_;
  std::array<std::atomic<std::size_t>, kMemoryKinds + 1> exact_{};
  std::atomic<std::size_t> moved_{0};
  std::atomic<bool> is_served_{false};

  // Under the budget's mutex.
  std::function<std::string()> name_;
  std::function<void()> disconnect_;
  std::array<std::size_t, kMemoryKinds + 1> charged_{};
  std::size_t moved_before_ = 0;
  MemoryBudget::Clock::time_point moved_at_;
  bool is_waiting_ = false;  // for its turn
  bool had_turn_ = false;    // for the commands that it holds
  bool is_victim_ = false;
};

}  // namespace kv

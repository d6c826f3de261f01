// A lock that one program holds at a time: a key with a time to live, in a bucket of policy strict (docs/strict.md).
//
//   auto lock = kv::client::Lock::take(*client, "nightly", 30s, {.wait = 5min});
//   if (!lock.ok()) return lock.failure();
//   while ((*lock)->is_held() && more_to_do()) storage.write((*lock)->fence(), next());
//
// A thread renews it whenever a third of its time has passed. If the program dies, the lock is free when that time is over.
//
// A program can be held up between is_held() and what it does next, for longer than any time to live. So what the lock protects must
// refuse a fence that is smaller than one that it has seen: client/examples/cpp/fenced.cc.
//
// Thread-safety: all of it from any thread but the destructor. The client must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "kv/client.h"
#include "kv/types.h"

namespace kv::client {

inline constexpr std::chrono::milliseconds kMinLockTtl{1000};
inline constexpr std::chrono::milliseconds kMaxLockTtl = std::chrono::hours(24);
inline constexpr std::chrono::milliseconds kWaitForever = std::chrono::milliseconds::max();
inline constexpr std::size_t kMaxLockValueBytes = 64 << 10;

struct LockOptions {
  std::string bucket = "locks";
  // For how long, if another has it. Without `fair`, waiters only read, about three times a second, and get it in no particular order.
  std::chrono::milliseconds wait{};
  std::chrono::milliseconds timeout = kDefaultTimeout;  // of each request
  std::string holder{};    // begins the key's value, for people; empty: this machine and process
  std::stop_token stop{};  // ends the wait from another thread
  // Called once, by take(), when it begins to wait; with the holder's name.
  std::function<void(const std::string& holder)> on_wait{};
  // Called once, on the lock's thread: it could not be renewed in time, or somebody has changed the key. Must not release or destroy the
  // lock. A loss that release() is the first to notice is told by its result instead.
  std::function<void(const Failure& why)> on_lost{};
  // Fair waiters get the lock in the order of their arrival. Others can still overtake them.
  bool fair = false;
  std::string value{};  // published from the start, as by Lock::publish()
  // Nobody gets the lock sooner after it was taken, even if it is released or the program dies. At
  // most kMaxLockTtl.
  std::chrono::milliseconds min_hold{};
};

struct LockHolder {
  std::string name{};   // LockOptions::holder, and an id that is new each time the lock is taken
  std::string value{};  // that it has published

  friend bool operator==(const LockHolder&, const LockHolder&) = default;
};

class Lock {
 public:
  // kAlreadyExists     another has it or is ahead in the queue, also after `wait`
  // kNotFound          there is no such bucket
  // kInvalidArgument   the bucket is not strict, or `ttl`, `value` or `min_hold` is out of its limits
  // kCancelled         by `stop`
  // kUnavailable       there is no majority: at once, unless it has begun to wait
  // After any failure you do not hold it. With Outcome::kUnknown perhaps nobody can, for `ttl` or `min_hold`.
  static Result<std::unique_ptr<Lock>> take(Client& client, const std::string& name,
                                            std::chrono::milliseconds ttl,
                                            const LockOptions& options = {});

  // Who holds it now, as a majority says; none: nobody. This and watch() need only the permission
  // to read, and of the options use only `bucket`, `timeout` and `stop`.
  static Result<std::optional<LockHolder>> holder(Client& client, const std::string& name,
                                                  const LockOptions& options = {});
  // Calls `visit` with the holder, then whenever it or its value has changed, until `visit` returns
  // false or `stop` is requested. It looks four times per second, so it can miss short states. Once
  // begun, it waits silently while there is no majority.
  using OnHolder = std::function<bool(const std::optional<LockHolder>&)>;
  static std::optional<Failure> watch(Client& client, const std::string& name,
                                      const OnHolder& visit, const LockOptions& options = {});

  ~Lock();  // releases it
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;

  // Greater than that of each earlier holder. It stays the same when the lock is renewed.
  std::uint64_t fence() const;

  // Asks no node. It counts on this machine's monotonic clock, from before the last request that succeeded, and leaves a tenth of `ttl`
  // for the nodes' clocks to differ; a key with less than 10 s is stored longer, so that this is a second. Once false, it stays false.
  bool is_held() const;
  // Until is_held() is false, if no renewal succeeds any more.
  std::chrono::milliseconds time_left() const;

  // Replaces the value that holder() shows. kInvalidArgument: it is too large. kAborted: the lock
  // is lost or released. After any other failure, the next renewal carries the value.
  std::optional<Failure> publish(const std::string& value);

  // Never takes it from another. None: it was yours until now, and is free once `min_hold` has passed. kAborted: it had been lost.
  // Any other: it is free when its time is over. Later calls return the same.
  std::optional<Failure> release();

 private:
  class Impl;
  explicit Lock(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv::client

// One waiter's place in the queue of a fair lock (docs/design/locks.md). It only says whose turn it
// is: mutual exclusion never depends on it. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/src/backoff.h"
#include "client/src/lock/lock_key.h"

namespace kv::client {

class LockQueue {
 public:
  using Time = LockKey::Time;

  LockQueue(const LockKey& lock, Time timeout);

  // Reads the queue. True: no live waiter is ahead of this one.
  Result<bool> is_first();
  // After is_first(): joins if there is room, shows that this waiter is alive, and drops the dead.
  std::optional<Failure> stay(const std::string& holder);
  Time next_pause();
  // If that fails, the next waiter drops this one.
  void leave();

 private:
  LockKey key_of_waiter(const std::string& id) const { return lock_.beside("#waiter:" + id); }
  std::optional<Failure> read();
  Result<WriteResult> write();

  const LockKey lock_;
  const Time timeout_;
  LockKey list_;
  LockKey own_;
  Backoff after_race_;
  std::vector<std::string> ids_;
  std::string token_;        // of the list; empty: it has no value
  std::size_t ahead_ = 0;    // of `ids_`; all, if this waiter is missing
  bool is_changed_ = false;  // `ids_`, since they were read
  bool has_lost_race_ = false;
  bool has_joined_ = false;  // or tried to
  Time own_due_{};           // by since_boot(): when these keys are put again
  Time list_due_{};
};

}  // namespace kv::client

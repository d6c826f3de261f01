// Takes a lock, and waits for it.
#pragma once

#include <cstdint>
#include <string>

#include "client/src/lock/lease.h"
#include "client/src/lock/lock_key.h"
#include "client/src/lock/queue.h"
#include "kv/lock.h"

namespace kv::client {

struct TakenLock {
  std::string claim;  // begins the key's value; only this holder's later writes repeat it
  std::string token;
  std::uint64_t fence;
  Lease lease;
};

Failure not_strict(const std::string& bucket);

// Failures: as of Lock::take(). The caller leaves the queue.
Result<TakenLock> take_lock(Client& client, LockKey& key, LockQueue& queue,
                            const LockOptions& options);

}  // namespace kv::client

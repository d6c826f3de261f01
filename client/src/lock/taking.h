// Takes a lock, and waits for it.
#pragma once

#include <cstdint>
#include <string>

#include "client/src/lock/lease.h"
#include "client/src/lock/lock_key.h"
#include "kv/lock.h"

namespace kv::client {

struct TakenLock {
  std::string value;  // which no other write puts there, but renewals
  std::string token;
  std::uint64_t fence;
  Lease lease;
};

// Failures: as of Lock::take().
Result<TakenLock> take_lock(Client& client, LockKey& key, const LockOptions& options);

}  // namespace kv::client

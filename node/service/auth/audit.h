// The audit log: lines of the node's log that begin with "audit: ". Clients cannot fill a disk with it. Thread-safe.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <tuple>

#include "kv/v1/kv.pb.h"
#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv::auth {

class Audit {
 public:
  static constexpr std::size_t kRefusalsAMinute = 100;

  // Once an hour for each user, machine and way: over gRPC every call is a login.
  void logged_in(const std::string& name, const std::string& host, bool by_certificate);
  // The same line once a minute, and only so many different ones. The rest is counted.
  void refused(const std::string& who, const std::string& why);
  // Each one, with what became of it.
  static void changed(const std::string& who, const std::string& what, const v1::Failure& failure);

  void tick(Instant now);  // about every second

 private:
  Mutex mutex_;
  std::set<std::tuple<std::string, std::string, bool>, std::less<>> logins_ ABSL_GUARDED_BY(mutex_);
  Instant logins_until_ ABSL_GUARDED_BY(mutex_){};
  std::set<std::string> refusals_ ABSL_GUARDED_BY(mutex_);
  Instant refusals_until_ ABSL_GUARDED_BY(mutex_){};
  std::uint64_t left_out_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv::auth

// The audit log: lines of the node's log that begin with "audit: ". Clients cannot fill a disk with it. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "kv/v1/kv.pb.h"
#include "node/base/mutex.h"
#include "node/base/time.h"
#include "node/service/auth/caller.h"

namespace kv::auth {

class Audit {
 public:
  static constexpr std::size_t kRefusalsAMinute = 100;  // of each user and kind
  enum class Kind : std::uint8_t { kAuthentication, kRequest };

  // Once an hour for each user, machine and way: over gRPC every call is a login.
  void logged_in(const std::string& name, const std::string& host, bool by_certificate);
  // The same line once a minute, and only so many different ones. The rest is counted. Each user has
  // a share of its own for each kind, so no flood of rejections hides a wrong password.
  void refused(const Caller& caller, Kind kind, const std::string& why);
  // Each one, with what became of it.
  static void changed(const std::string& who, const std::string& what, const v1::Failure& failure);

  void tick(Instant now);  // about every second

  std::uint64_t left_out() const;  // since the start

 private:
  struct Share {
    std::set<std::size_t> lines;  // their hashes
    std::uint64_t left_out = 0;
  };
  // By the name of a user that exists: a client cannot add to them.
  using Shares = std::map<std::pair<std::string, Kind>, Share>;

  mutable Mutex mutex_;
  std::set<std::tuple<std::string, std::string, bool>, std::less<>> logins_ ABSL_GUARDED_BY(mutex_);
  Instant logins_until_ ABSL_GUARDED_BY(mutex_){};
  Shares refusals_ ABSL_GUARDED_BY(mutex_);
  Instant refusals_until_ ABSL_GUARDED_BY(mutex_){};
  std::uint64_t left_out_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv::auth

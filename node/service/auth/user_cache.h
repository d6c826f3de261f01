// The users as this node knows them, in memory. A thread reads them again whenever the node's copy of the catalog has changed.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "node/base/mutex.h"
#include "node/service/auth/catalog.h"
#include "node/service/auth/rate.h"

namespace kv::auth {

struct Account {
  v1::User user;
  std::shared_ptr<Rate> rate{};  // null: no limit
};

// Never changes.
struct UserSnapshot {
  std::uint64_t version = 0;  // of the cache that has made it
  bool is_known = false;
  std::string why_unknown{};  // empty before the first attempt to read it
  bool is_login_required = false;
  std::map<std::string, std::shared_ptr<const Account>> accounts{};
  std::set<std::string> removed{};

  std::shared_ptr<const Account> find(const std::string& name) const {
    const auto it = accounts.find(name);
    return it == accounts.end() ? nullptr : it->second;
  }
};

class UserCache {
 public:
  // `catalog` outlives it. `on_look`: on its thread, several times a second.
  UserCache(const Catalog& catalog, NodeIndex self,
            std::function<void(const UserSnapshot&)> on_look);
  ~UserCache() { stop(); }
  void stop();  // before the shards do

  std::shared_ptr<const UserSnapshot> get() const;
  std::uint64_t version() const { return version_; }  // grows after get() has changed; never 0
  bool is_known() const { return is_known_; }
  bool is_empty() const { return is_empty_; }  // there never was a user, and no login is required

  // Whether the catalog here has not changed since the last attempt to read it.
  bool is_current() const { return read_at_ == catalog_.changes(); }
  // Calls back after one more attempt. False, and it does not: too many wait, or it has stopped.
  bool after_reading(std::function<void()> then);

 private:
  void work();
  bool read();
  ClientReadReply ask() const;

  const Catalog& catalog_;
  const NodeIndex self_;
  const std::function<void(const UserSnapshot&)> on_look_;
  std::atomic<std::uint64_t> read_at_{UINT64_MAX};
  std::atomic<std::uint64_t> version_{1};
  std::atomic<bool> is_known_{false};
  std::atomic<bool> is_empty_{true};

  mutable Mutex mutex_;
  std::condition_variable wake_;
  std::shared_ptr<const UserSnapshot> users_ ABSL_GUARDED_BY(mutex_) =
      std::make_shared<UserSnapshot>();
  std::vector<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv::auth

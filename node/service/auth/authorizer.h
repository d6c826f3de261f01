// Decides who a client is and whether it may do what it asks, for any protocol. It counts and logs what it refuses.
// docs/design/security.md has the reasons.
//
// A failure with code 0 means yes. Callbacks come once each, at once or on any thread. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "node/runtime/log/lasting.h"
#include "node/runtime/tls/origin.h"
#include "node/service/auth/audit.h"
#include "node/service/auth/caller.h"
#include "node/service/auth/password_checks.h"

namespace kv::auth {

class Authorizer {
 public:
  struct Options {
    bool has_tls = false;
    std::function<bool()> plain_passwords = [] { return false; };
    // A connected node whose version knows no users; empty: there is none.
    std::function<std::string()> older_member = [] { return std::string(); };
    // The disk format that every member knows.
    std::function<std::uint32_t()> voted_format = [] { return kLatestFormat; };
    std::function<bool()> accepts_plain_peers = [] { return false; };
    std::string address{};  // for clients, as the log names it
    std::function<void(bool refuses_everybody)> on_look = [](bool) {};  // often, until stop()
  };
  using Done = std::function<void(const Caller&, const v1::Failure&)>;

  // `shards` run until stop().
  Authorizer(const Shards& shards, const Ring& ring, NodeIndex self, Options options);
  ~Authorizer() { stop(); }
  void stop();

  // Whether the node's settings are those of a cluster that may require logins. With an empty disk it has nothing else to go by.
  bool expects_users() const { return options_.has_tls || options_.plain_passwords(); }
  bool refuses_everybody() const { return !user_cache_.is_known() && expects_users(); }
  bool is_login_required() const { return user_cache_.get()->is_login_required; }
  // False: a request should wait for UserCache::after_reading().
  bool is_ready() const { return user_cache_.is_current() && !refuses_everybody(); }
  // There is nothing to check of a request without a login.
  bool is_open() const { return is_ready() && user_cache_.is_empty(); }

  // Checks login, permission and rate of a request with the header `authorization`, which may be
  // empty. What `permission` refers to lives until `done`. Its password waits to be checked until
  // `deadline`, if there is one.
  void admit(const tls::Origin& origin, std::string_view authorization,
             const Permission& permission, const Done& done, Instant deadline = {});
  // Whether what was admitted earlier may go on.
  void admit_again(const Caller& caller, const Permission& permission, const Done& done);

  // The parts of that, for connections that log in once.
  void log_in(const tls::Origin& origin, const std::string& name, const std::string& password,
              const Done& done, Instant deadline = {});
  // Of redis_password_file, which is `right`. Guesses are slowed down as those of a user's.
  void check_password_of_file(const tls::Origin& origin, const std::string& right,
                              const std::string& password,
                              const std::function<void(const v1::Failure&)>& done);
  absl::StatusOr<Caller> without_password(const tls::Origin& origin);
  absl::StatusOr<Caller> renewed(Caller caller) const;  // with the rights that it has now
  v1::Failure check_permission(const Caller& caller, const Permission& permission);
  v1::Failure check_rate(const Caller& caller, std::uint32_t requests);
  // Precondition of the next two: the caller has a rate limit.
  void charge_for_time(const Caller& caller, std::uint32_t requests);
  std::string note_limited(const Caller& caller);  // counts and logs it; returns why
  v1::Failure check_time(const Caller& caller);    // whether its long commands are paid for
  v1::Failure refuse(const Caller& caller, const absl::Status& why);  // counts and logs it
  absl::Status check_private(const tls::Origin& origin) const;        // enough for a password

  // `then` is called on another thread soon after the users may have changed. It replaces the
  // previous one, which does not run any more once this returns.
  void on_change(std::function<void()> then);

  void fill(v1::StatusResponse* status) const;

  const Options& options() const { return options_; }
  const Catalog& catalog() const { return catalog_; }
  UserCache& user_cache() { return user_cache_; }
  PasswordChecks& passwords() { return passwords_; }
  Audit& audit() { return audit_; }

 private:
  void admit_now(const tls::Origin& origin, std::string_view authorization,
                 const Permission& permission, const Done& done, Instant deadline);
  v1::Failure put_off(const Caller& claimed);
  void conclude(const Caller& claimed, PasswordChecks::Verdict verdict, const Done& done);
  void note_change(const UserSnapshot& users);
  void look(const UserSnapshot& users);

  const Options options_;
  const Catalog catalog_;
  Audit audit_;
  std::atomic<std::uint64_t> logins_refused_{0};
  std::atomic<std::uint64_t> logins_put_off_{0};
  std::atomic<std::uint64_t> denied_{0};
  std::atomic<std::uint64_t> limited_{0};
  std::atomic<std::uint64_t> charged_for_time_{0};
  std::atomic<std::uint64_t> anonymous_{0};
  log::Lasting gaps_;
  std::optional<bool> told_required_;  // in the log; by the thread of the user cache
  Mutex mutex_;
  std::function<void()> on_change_ ABSL_GUARDED_BY(mutex_);
  std::uint64_t changed_at_ ABSL_GUARDED_BY(mutex_) = 0;  // a version of the users
  PasswordChecks passwords_;
  UserCache user_cache_;
};

std::string host_of(const tls::Origin& origin);
// Of a node whose queue of passwords is full.
v1::Failure too_many_logins();

}  // namespace kv::auth

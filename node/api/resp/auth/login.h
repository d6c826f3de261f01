// Who one Redis client is, and what it may do now: each question is answered by the users that the node knows at that moment.
//
// What returns a reply returns an error, or null. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "node/api/resp/auth/password_file.h"
#include "node/base/mutex.h"
#include "node/redis/table/arguments.h"
#include "node/service/auth/authorizer.h"
#include "node/service/auth/time_of_parts.h"

namespace kv {

class RedisLogin {
 public:
  static constexpr char kDefaultUser[] = "default";

  // Both outlive it. `authorizer`: null if there are no users. A client stays logged in when `password` changes.
  RedisLogin(auth::Authorizer* authorizer, const RedisPassword& password, tls::Origin origin)
      : authorizer_(authorizer), password_(password), origin_(std::move(origin)) {}

  // Calls back once, on any thread. If it fails, the client stays who it was.
  void log_in(const std::string& name, const std::string& password,
              const std::function<void(RedisReply)>& done);
  void log_out();
  bool has_logged_in() const;  // with a password, which may no longer count
  bool has_default_password() const;

  // Nothing has to be checked or counted; without a lock.
  bool is_free() const { return free_at_ == version(); }
  bool is_known() const { return is_free() || caller()->ok(); }
  bool may_do_all() const;
  bool may_write_somewhere() const;  // in any bucket
  std::string name() const;

  RedisReply check(const auth::Permission& need) const;
  RedisReply check_command(const redis::Args& args, int database) const;  // needs.h
  RedisReply check_rate(std::size_t requests) const;
  RedisReply check_uses(const std::string& database) const;  // has some right there
  // These four neither count nor log.
  bool may_read(const std::string& database, std::string_view key) const;
  bool may_see(const std::string& name,
               bool is_pattern) const;  // that others have subscribed to it
  // Of a channel that it has subscribed to. False for an event of a key that it may not read.
  bool may_hear(const std::string& channel, const std::string& payload) const;
  std::string grant(const std::string& database) const;  // node/redis/table/grant.h
  void note_denied(const RedisReply& error) const;       // by a replica, for want of a grant
  void note_made(const std::string& database) const;
  void note_changed(const std::string& what, const v1::Failure& failure) const;

  // These charge the time that commands take to the user's rate limit.
  Payer payer() const;
  // `is_part`: of the command that check_rate() has admitted last.
  void charge_time(std::uint64_t busy_us, bool is_part) const;
  RedisReply check_time() const;  // whether what has been charged is paid for
  void note_throttled() const;    // by a replica

 private:
  using Known = std::shared_ptr<const absl::StatusOr<auth::Caller>>;
  // What AUTH has proved.
  struct Proof {
    bool has_password_of_file = false;
    std::optional<auth::Caller> user{};
  };

  std::uint64_t version() const {
    return authorizer_ == nullptr ? 1 : authorizer_->user_cache().version();
  }
  void log_in_by_file(const std::string& password, const std::function<void(RedisReply)>& done);
  bool has_default_user() const;
  Known caller() const;
  absl::StatusOr<auth::Caller> caller_by(const Proof& proof) const;
  void set_proof(Proof proof);
  void note_refused(const absl::Status& why) const;

  auth::Authorizer* const authorizer_;
  const RedisPassword& password_;
  const tls::Origin origin_;
  mutable std::atomic<std::uint64_t> free_at_{0};  // a version of the users
  mutable TimeOfParts time_of_parts_;
  mutable Mutex mutex_;
  Proof proof_ ABSL_GUARDED_BY(mutex_);
  mutable Known caller_ ABSL_GUARDED_BY(mutex_);
  mutable std::uint64_t caller_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv

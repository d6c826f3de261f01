#include "node/api/resp/auth/login.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/auth/needs.h"
#include "node/redis/table/grant.h"
#include "node/service/auth/permissions.h"

namespace kv {
namespace {

RedisReply wrong_password() {
  return RedisReply::error("WRONGPASS invalid username-password pair or user is disabled.");
}

RedisReply error_of(const char* word, const v1::Failure& failure) {
  return failure.code() == 0 ? RedisReply{}
                             : RedisReply::error(absl::StrCat(word, " ", failure.message()));
}

bool is_wrong_login(const v1::Failure& failure) {
  return failure.code() == static_cast<int>(absl::StatusCode::kUnauthenticated);
}

// Null: the user has the default, or is none.
const v1::Channels* channels_of(const absl::StatusOr<auth::Caller>& caller) {
  if (!caller.ok() || caller->may_do_all()) return nullptr;
  const v1::Permissions& permissions = caller->account->user.permissions();
  return permissions.has_channels() ? &permissions.channels() : nullptr;
}

}  // namespace

// Or had one: removing it must not give all rights to the password of the file.
bool RedisLogin::has_default_user() const {
  if (authorizer_ == nullptr) return false;
  const auto users = authorizer_->user_cache().get();
  return users->accounts.contains(kDefaultUser) || users->removed.contains(kDefaultUser);
}

bool RedisLogin::has_default_password() const { return !password_.empty() || has_default_user(); }

void RedisLogin::log_in(const std::string& name, const std::string& password,
                        const std::function<void(RedisReply)>& done) {
  if (name == kDefaultUser && !has_default_user()) return log_in_by_file(password, done);
  if (authorizer_ == nullptr || authorizer_->is_open()) return done(wrong_password());
  authorizer_->log_in(
      origin_, name, password, [this, done](const auth::Caller& user, const v1::Failure& failure) {
        if (failure.code() == 0) set_proof({.user = user});
        if (!is_wrong_login(failure)) return done(error_of("TRYAGAIN", failure));
        done(authorizer_->check_private(origin_).ok() ? wrong_password()
                                                      : error_of("WRONGPASS", failure));
      });
}

void RedisLogin::log_in_by_file(const std::string& password,
                                const std::function<void(RedisReply)>& done) {
  const auto conclude = [this, done](const v1::Failure& failure) {
    if (failure.code() != 0)
      return done(is_wrong_login(failure) ? wrong_password() : error_of("TRYAGAIN", failure));
    const Proof proof{.has_password_of_file = !password_.empty()};
    if (!caller_by(proof).ok()) {
      note_refused(absl::UnauthenticatedError("wrong password of the user default"));
      return done(wrong_password());
    }
    if (authorizer_ != nullptr && !password_.empty())
      authorizer_->audit().logged_in(kDefaultUser, auth::host_of(origin_), false);
    set_proof(proof);
    done({});
  };
  if (password_.empty()) return conclude({});  // where no password is asked for, Redis takes any
  if (authorizer_ != nullptr)
    return authorizer_->check_password_of_file(origin_, password_.get(), password, conclude);
  if (auth::fingerprint({password}) == auth::fingerprint({password_.get()})) return conclude({});
  done(wrong_password());
}

void RedisLogin::log_out() { set_proof({}); }

bool RedisLogin::has_logged_in() const {
  const MutexLock lock(mutex_);
  return proof_.has_password_of_file || proof_.user.has_value();
}

void RedisLogin::set_proof(Proof proof) {
  const MutexLock lock(mutex_);
  proof_ = std::move(proof);
  caller_at_ = 0;
  free_at_ = 0;
}

absl::StatusOr<auth::Caller> RedisLogin::caller_by(const Proof& proof) const {
  if (proof.user.has_value()) return authorizer_->renewed(*proof.user);
  absl::StatusOr<auth::Caller> found = auth::Caller{.host = auth::host_of(origin_)};
  // A node that does not know the users does not know whether one has taken the place of the file.
  const bool is_blind = authorizer_ != nullptr && authorizer_->refuses_everybody();
  if (proof.has_password_of_file && !is_blind && !has_default_user()) return found;
  if (authorizer_ != nullptr) found = authorizer_->without_password(origin_);
  if (!found.ok() || found->account != nullptr) return found;
  if (password_.empty() && (authorizer_ == nullptr || origin_.is_loopback)) return found;
  return absl::UnauthenticatedError("this port for Redis clients requires authentication");
}

RedisLogin::Known RedisLogin::caller() const {
  const MutexLock lock(mutex_);
  const std::uint64_t now = version();
  if (std::exchange(caller_at_, now) == now) return caller_;
  caller_ = std::make_shared<absl::StatusOr<auth::Caller>>(caller_by(proof_));
  if (!caller_->ok()) return caller_;
  const auth::Caller& found = **caller_;
  const bool is_counted = found.account != nullptr
                              ? found.account->rate != nullptr
                              : authorizer_ != nullptr && !proof_.has_password_of_file &&
                                    !authorizer_->user_cache().is_empty();
  if (found.may_do_all() && !is_counted) free_at_ = now;
  return caller_;
}

bool RedisLogin::may_do_all() const {
  const Known known = caller();
  return known->ok() && (*known)->may_do_all();
}

bool RedisLogin::may_write_somewhere() const {
  const Known known = caller();
  if (!known->ok() || (*known)->may_do_all()) return known->ok();
  const auto& rights = (*known)->account->user.permissions().rights();
  return std::any_of(rights.begin(), rights.end(), [](const auto& right) { return right.write(); });
}

std::string RedisLogin::name() const {
  const Known known = caller();
  return known->ok() && (*known)->account != nullptr ? (*known)->account->user.name()
                                                     : kDefaultUser;
}

void RedisLogin::note_refused(const absl::Status& why) const {
  if (authorizer_ != nullptr) authorizer_->refuse({.host = auth::host_of(origin_)}, why);
}

RedisReply RedisLogin::check(const auth::Permission& need) const {
  if (is_free()) return {};
  const Known known = caller();
  if (known->ok())
    return authorizer_ == nullptr
               ? RedisReply{}
               : error_of("NOPERM", authorizer_->check_permission(**known, need));
  note_refused(known->status());
  if (absl::IsUnavailable(known->status()))
    return RedisReply::error(absl::StrCat("LOADING ", known->status().message()));
  return RedisReply::error("NOAUTH Authentication required.");
}

RedisReply RedisLogin::check_command(const redis::Args& args, int database) const {
  if (is_free() || may_do_all()) return {};
  const bool has_channels = channels_of(*caller()) != nullptr;
  for (const RedisNeed& need : needs_of_command(args, database, has_channels))
    if (RedisReply error = check({need.kind, need.subject, need.key, need.writes});
        error.is_error())
      return error;
  return {};
}

RedisReply RedisLogin::check_rate(std::size_t requests) const {
  const Known known = caller();
  if (authorizer_ == nullptr || !known->ok() || is_free()) return {};
  time_of_parts_.begin(requests);
  return error_of("THROTTLED",
                  authorizer_->check_rate(**known, static_cast<std::uint32_t>(requests)));
}

RedisReply RedisLogin::check_uses(const std::string& database) const {
  if (grant(database) != redis::kGrantOfNothing) return {};
  return check({auth::Permission::Kind::kPrefix, database});
}

bool RedisLogin::may_see(const std::string& name, bool is_pattern) const {
  if (is_free()) return true;
  const Known known = caller();
  const v1::Channels* own = channels_of(*known);
  if (own != nullptr &&
      !(is_pattern ? auth::has_pattern(*own, name) : auth::has_channel(*own, name)))
    return false;
  const auto key = key_in_channel(name);
  return known->ok() &&
         (is_pattern || !key.has_value() || may_read(database_of_events(name), *key));
}

bool RedisLogin::may_hear(const std::string& channel, const std::string& payload) const {
  const std::string database = database_of_events(channel);
  return database.empty() || may_read(database, key_in_channel(channel).value_or(payload));
}

bool RedisLogin::may_read(const std::string& database, std::string_view key) const {
  const Known known = caller();
  return known->ok() &&
         ((*known)->may_do_all() ||
          auth::permits((*known)->account->user.permissions(), database, key, false));
}

std::string RedisLogin::grant(const std::string& database) const {
  const Known known = caller();
  if (!known->ok()) return redis::kGrantOfNothing;
  if ((*known)->may_do_all()) return "";
  std::string granted = redis::kGrantOfNothing;
  for (const v1::Right& right : (*known)->account->user.permissions().rights())
    if (auth::is_about(right, database))
      redis::add_to_grant(granted, right.prefix(), right.write());
  const v1::Channels* own = channels_of(*known);
  if (own == nullptr || granted == redis::kGrantOfNothing) return granted;
  redis::limit_channels(granted);
  for (const std::string& pattern : own->patterns()) redis::add_channels(granted, pattern);
  return granted;
}

void RedisLogin::note_denied(const RedisReply& error) const {
  const Known known = caller();
  if (authorizer_ != nullptr && known->ok())
    authorizer_->refuse(**known, absl::PermissionDeniedError(error.text.substr(0, 256)));
}

void RedisLogin::note_made(const std::string& database) const {
  note_changed(absl::StrCat("create bucket \"", database, "\" by its first write"), {});
}

void RedisLogin::note_changed(const std::string& what, const v1::Failure& failure) const {
  const Known known = caller();
  if (authorizer_ != nullptr && known->ok()) auth::Audit::changed((*known)->who(), what, failure);
}

Payer RedisLogin::payer() const {
  if (is_free()) return {};
  const Known known = caller();
  return known->ok() ? (*known)->payer() : Payer{};
}

void RedisLogin::charge_time(std::uint64_t busy_us, bool is_part) const {
  if (is_free()) return;
  const Known known = caller();
  if (!known->ok()) return;
  const std::uint32_t per_s = (*known)->payer().requests_per_s;
  const std::uint32_t requests =
      is_part ? time_of_parts_.add(busy_us, per_s) : requests_for_time(busy_us, per_s);
  if (requests > 0) authorizer_->charge_for_time(**known, requests);
}

RedisReply RedisLogin::check_time() const {
  const Known known = caller();
  if (authorizer_ == nullptr || !known->ok()) return {};
  const v1::Failure failure = authorizer_->check_time(**known);
  return failure.code() == 0 ? RedisReply{}
                             : RedisReply::error(absl::StrCat("THROTTLED ", failure.message()));
}

void RedisLogin::note_throttled() const {
  const Known known = caller();
  if (known->ok() && (*known)->payer().id != 0) authorizer_->note_limited(**known);
}

}  // namespace kv

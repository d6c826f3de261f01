#include "node/service/auth/authorizer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"
#include "node/service/auth/permissions.h"
#include "node/service/convert.h"

namespace kv::auth {
namespace {

constexpr char kTooManyPasswords[] =
    "too many passwords wait to be checked at this node, or were wrong lately";

// Who has a node's key could join the cluster with it, so nothing is kept from it.
const std::shared_ptr<const Account>& account_of_nodes() {
  static const std::shared_ptr<const Account> account = [] {
    v1::User user;
    user.set_name(std::string(tls::kNodeName));
    user.mutable_permissions()->set_admin(true);
    return std::make_shared<Account>(Account{user});
  }();
  return account;
}

absl::Status users_unknown(const UserSnapshot& users) {
  return absl::UnavailableError(absl::StrCat(
      "this node cannot know the users yet, and lets nobody in; ask another one. Of the catalog: ",
      users.why_unknown));
}

absl::Status wrong_login() { return absl::UnauthenticatedError("wrong name or password"); }

v1::Failure wait_for(std::uint64_t ms, const std::string& why) {
  v1::Failure failure =
      not_applied(absl::ResourceExhaustedError(absl::StrCat(why, "; try again in ", ms, " ms")));
  failure.set_retry_after_ms(ms);
  return failure;
}

bool is_permitted(const v1::Permissions& permissions, const Permission& asked) {
  switch (asked.kind) {
    case Permission::Kind::kStatus:
    case Permission::Kind::kAnyUser:
      return true;
    case Permission::Kind::kKey:
    case Permission::Kind::kPrefix:
      return permits(permissions, asked.subject, asked.key, asked.writes);
    case Permission::Kind::kChannel:
      return has_channel(permissions.channels(), asked.key);
    case Permission::Kind::kChannelPattern:
      return has_pattern(permissions.channels(), asked.key);
    case Permission::Kind::kAdmin:
      break;
  }
  return permissions.admin();
}

std::string what_is_denied(const Permission& permission) {
  if (permission.kind == Permission::Kind::kAdmin)
    return absl::StrCat(std::string(permission.subject), ": only an admin may");
  if (permission.kind == Permission::Kind::kChannel)
    return absl::StrCat("use the channel ", in_quotes(permission.key),
                        ": an admin grants channels with `kv user set --channel`");
  if (permission.kind == Permission::Kind::kChannelPattern)
    return absl::StrCat("use all channels that match ", in_quotes(permission.key),
                        ": subscribe to one of the patterns that `kv whoami` shows");
  const std::string keys =
      permission.kind == Permission::Kind::kKey ? "the key " + in_quotes(permission.key)
      : permission.key.empty()                  ? "all keys"
                               : "all keys that begin with " + in_quotes(permission.key);
  return absl::StrCat(permission.writes ? "write " : "read ", keys, " in bucket ",
                      in_quotes(permission.subject),
                      ": an admin grants permissions with `kv user set`");
}

}  // namespace

std::string host_of(const tls::Origin& origin) {
  return origin.address.substr(0, origin.address.rfind(':'));
}

v1::Failure too_many_logins() {
  constexpr std::uint64_t kWaitMs = 200;
  return wait_for(kWaitMs, kTooManyPasswords);
}

Authorizer::Authorizer(const Shards& shards, const Ring& ring, NodeIndex self, Options options)
    : options_(std::move(options)),
      catalog_(shards, ring),
      user_cache_(catalog_, self, [this](const UserSnapshot& users) { look(users); }) {}

void Authorizer::stop() {
  passwords_.stop();
  user_cache_.stop();
}

void Authorizer::admit(const tls::Origin& origin, std::string_view authorization,
                       const Permission& permission, const Done& done, Instant deadline) {
  if (permission.kind == Permission::Kind::kStatus ? user_cache_.is_current() : is_ready())
    return admit_now(origin, authorization, permission, done, deadline);
  const bool waits = user_cache_.after_reading([=, this, header = std::string(authorization)] {
    admit_now(origin, header, permission, done, deadline);
  });
  if (!waits) done({}, not_applied(queue_full()));
}

void Authorizer::admit_now(const tls::Origin& origin, std::string_view authorization,
                           const Permission& permission, const Done& done, Instant deadline) {
  if (permission.kind == Permission::Kind::kStatus && !user_cache_.is_known()) return done({}, {});
  const absl::Status is_private =
      permission.sends_password ? check_private(origin) : absl::OkStatus();
  const auto check = [this, permission, done, is_private](const Caller& caller,
                                                          const v1::Failure& login) {
    if (login.code() != 0) return done(caller, login);
    const v1::Failure right = check_permission(caller, permission);
    if (right.code() != 0) return done(caller, right);
    if (!is_private.ok()) return done(caller, refuse(caller, is_private));
    // An admin can always lift its own limit.
    if (permission.kind == Permission::Kind::kAdmin && caller.account != nullptr)
      return done(caller, {});
    done(caller, check_rate(caller, permission.requests));
  };
  // Other schemes are meant for a proxy on the way, and so is this one where nothing speaks of users.
  constexpr absl::string_view kBasic = "Basic ";
  const absl::string_view header(authorization.data(), authorization.size());
  if (!absl::StartsWithIgnoreCase(header, kBasic) || (user_cache_.is_empty() && !expects_users())) {
    const auto caller = without_password(origin);
    if (!caller.ok()) return done({}, refuse({.host = host_of(origin)}, caller.status()));
    return check(*caller, {});
  }
  std::string both;
  const std::size_t colon = absl::Base64Unescape(header.substr(kBasic.size()), &both)
                                ? both.find(':')
                                : std::string::npos;
  if (colon == std::string::npos)
    return done({}, refuse({.host = host_of(origin)},
                           absl::UnauthenticatedError(
                               "authorization: after \"Basic\" comes name:password in base64")));
  log_in(origin, both.substr(0, colon), both.substr(colon + 1), check, deadline);
}

void Authorizer::admit_again(const Caller& caller, const Permission& permission, const Done& done) {
  const auto check = [=, this] {
    const auto now = renewed(caller);
    done(caller, now.ok() ? check_permission(*now, permission) : refuse(caller, now.status()));
  };
  if (user_cache_.is_current() || !user_cache_.after_reading(check)) check();
}

absl::Status Authorizer::check_private(const tls::Origin& origin) const {
  if (origin.is_tls || origin.is_loopback || options_.plain_passwords()) return absl::OkStatus();
  return absl::UnauthenticatedError(
      "a password from another machine is taken only over TLS: use that, or set plain_passwords = "
      "true under [tls] at the nodes");
}

void Authorizer::log_in(const tls::Origin& origin, const std::string& name,
                        const std::string& password, const Done& done, Instant deadline) {
  const auto users = user_cache_.get();
  const Caller claimed{users->find(name), host_of(origin)};
  if (!users->is_known) return done({}, not_applied(users_unknown(*users)));
  if (const absl::Status is_private = check_private(origin); !is_private.ok())
    return done({}, refuse(claimed, is_private));
  if (users->accounts.empty())
    return done({}, refuse(claimed, absl::UnauthenticatedError(
                                        "this cluster has no users: leave name and password out")));
  if (password.size() > kMaxPasswordBytes) return done({}, refuse(claimed, wrong_login()));
  PasswordChecks::Attempt attempt{claimed.host, name, "", password, false, deadline};
  if (claimed.account != nullptr) attempt.hash = claimed.account->user.password_hash();
  if (const auto verdict = passwords_.remembered(attempt); verdict.has_value())
    return conclude(claimed, *verdict, done);
  passwords_.check(attempt, [this, claimed, done](PasswordChecks::Verdict verdict) {
    if (verdict != PasswordChecks::Verdict::kRight) return conclude(claimed, verdict, done);
    const auto now = renewed(claimed);  // it has waited
    now.ok() ? conclude(*now, verdict, done) : done({}, refuse(claimed, now.status()));
  });
}

void Authorizer::check_password_of_file(const tls::Origin& origin, const std::string& right,
                                        const std::string& password,
                                        const std::function<void(const v1::Failure&)>& done) {
  const Caller claimed{.host = host_of(origin)};
  const auto answer = [this, claimed, done](PasswordChecks::Verdict verdict) {
    if (verdict == PasswordChecks::Verdict::kBusy) return done(put_off(claimed));
    if (verdict == PasswordChecks::Verdict::kRight) return done({});
    done(refuse(claimed, absl::UnauthenticatedError("wrong password of the user default")));
  };
  if (password.size() > std::max(kMaxPasswordBytes, right.size()))
    return answer(PasswordChecks::Verdict::kWrong);
  const PasswordChecks::Attempt attempt{claimed.host, "", right, password, true};
  const auto verdict = passwords_.remembered(attempt);
  verdict.has_value() ? answer(*verdict) : passwords_.check(attempt, answer);
}

v1::Failure Authorizer::put_off(const Caller& claimed) {
  ++logins_put_off_;
  audit_.refused(claimed, Audit::Kind::kAuthentication, kTooManyPasswords);
  return too_many_logins();
}

// A name that is no user's stays out of the log: it may be a password.
void Authorizer::conclude(const Caller& claimed, PasswordChecks::Verdict verdict,
                          const Done& done) {
  if (verdict == PasswordChecks::Verdict::kWrong) return done({}, refuse(claimed, wrong_login()));
  if (verdict == PasswordChecks::Verdict::kBusy) return done({}, put_off(claimed));
  audit_.logged_in(claimed.account->user.name(), claimed.host, false);
  done(claimed, {});
}

absl::StatusOr<Caller> Authorizer::without_password(const tls::Origin& origin) {
  const std::string& name = origin.common_name;
  const auto users = user_cache_.get();
  Caller caller{name == tls::kNodeName ? account_of_nodes() : users->find(name), host_of(origin)};
  if (caller.account != nullptr) {
    caller.by_certificate = true;
    audit_.logged_in(name, caller.host, true);
    return caller;
  }
  if (!name.empty() && (users->is_login_required || users->removed.contains(name)))
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate is for ", in_quotes(name),
                     ", and there is no such user: an admin adds one with `kv user add`"));
  return renewed(std::move(caller));
}

absl::StatusOr<Caller> Authorizer::renewed(Caller caller) const {
  if (caller.account == account_of_nodes()) return caller;
  const auto users = user_cache_.get();
  if (!users->is_known && expects_users()) return users_unknown(*users);
  if (caller.account == nullptr) {
    if (!users->is_login_required) return caller;
    return absl::UnauthenticatedError(
        "authentication is required: give a user's name and password, or its certificate");
  }
  const v1::User& was = caller.account->user;
  auto now = users->find(was.name());
  if (now == nullptr ||
      (!caller.by_certificate && now->user.password_hash() != was.password_hash()))
    return absl::UnauthenticatedError(
        absl::StrCat(was.name(), " has been removed, or has another password: authenticate again"));
  caller.account = std::move(now);
  return caller;
}

v1::Failure Authorizer::check_permission(const Caller& caller, const Permission& permission) {
  if (caller.may_do_all()) return {};
  const v1::User& user = caller.account->user;
  if (is_permitted(user.permissions(), permission)) return {};
  return refuse(caller, absl::PermissionDeniedError(
                            absl::StrCat(user.name(), " may not ", what_is_denied(permission))));
}

v1::Failure Authorizer::check_rate(const Caller& caller, std::uint32_t requests) {
  if (caller.account == nullptr && !user_cache_.is_empty()) anonymous_ += requests;
  if (caller.account == nullptr || caller.account->rate == nullptr || requests == 0) return {};
  const std::uint64_t wait_ms = caller.account->rate->take(requests, monotonic_now());
  return wait_ms == 0 ? v1::Failure() : wait_for(wait_ms, note_limited(caller));
}

void Authorizer::charge_for_time(const Caller& caller, std::uint32_t requests) {
  charged_for_time_ += requests;
  caller.account->rate->charge_for_time(requests, monotonic_now());
}

v1::Failure Authorizer::check_time(const Caller& caller) {
  if (caller.payer().id == 0) return {};
  const std::uint64_t wait_ms = caller.account->rate->wait_for_time_ms(monotonic_now());
  return wait_ms == 0 ? v1::Failure() : wait_for(wait_ms, note_limited(caller));
}

std::string Authorizer::note_limited(const Caller& caller) {
  ++limited_;
  const bool owes_time = caller.account->rate->wait_for_time_ms(monotonic_now()) > 0;
  std::string why = absl::StrCat(caller.name(), " is over its rate limit of ",
                                 caller.payer().requests_per_s, " requests per second",
                                 owes_time ? ", since a long command counts as many" : "");
  audit_.refused(caller, Audit::Kind::kRequest, why);
  return why;
}

v1::Failure Authorizer::refuse(const Caller& caller, const absl::Status& why) {
  if (absl::IsUnauthenticated(why)) ++logins_refused_;
  if (absl::IsPermissionDenied(why)) ++denied_;
  audit_.refused(
      caller, absl::IsUnauthenticated(why) ? Audit::Kind::kAuthentication : Audit::Kind::kRequest,
      std::string(why.message()));
  return not_applied(why);
}

void Authorizer::fill(v1::StatusResponse* status) const {
  const auto users = user_cache_.get();
  status->set_users(users->accounts.size());
  status->set_login_required(users->is_login_required);
  status->set_users_unknown(refuses_everybody());
  v1::StatusResponse::Access& counters = *status->mutable_access();
  counters.set_passwords_hashed(passwords_.hashed());
  counters.set_logins_refused(logins_refused_);
  counters.set_logins_put_off(logins_put_off_);
  counters.set_denied(denied_);
  counters.set_limited(limited_);
  counters.set_charged_for_time(charged_for_time_);
  counters.set_audit_left_out(audit_.left_out());
  counters.set_anonymous(anonymous_);
}

void Authorizer::on_change(std::function<void()> then) {
  const MutexLock lock(mutex_);
  on_change_ = std::move(then);
}

void Authorizer::note_change(const UserSnapshot& users) {
  const MutexLock lock(mutex_);
  if (std::exchange(changed_at_, users.version) != users.version && on_change_) on_change_();
}

// Tells the operator who gets in.
void Authorizer::look(const UserSnapshot& users) {
  note_change(users);
  options_.on_look(!users.is_known && expects_users());
  audit_.tick(monotonic_now());
  if (!users.is_known) return;
  if (std::exchange(told_required_, users.is_login_required) != users.is_login_required)
    log::info(users.is_login_required
                  ? "clients must authenticate"
                  : "no authentication is required: open to everybody who reaches " +
                        options_.address);
  if (!users.is_login_required) return;
  if (const std::string older = options_.older_member(); !older.empty())
    gaps_.met("older", older +
                           " runs a version that knows no users, and lets everybody in: "
                           "upgrade it");
  if (options_.accepts_plain_peers())
    gaps_.met("peers",
              "authentication is required, but anyone who reaches the peer port counts as a node, "
              "and can read and write everything: set required = \"nodes\" in [tls]");
  if (!expects_users())
    gaps_.met("settings",
              "authentication is required, and this node has neither a certificate nor "
              "plain_passwords: set one, or after the loss of its disk it lets everybody in until "
              "it has read the users again");
}

}  // namespace kv::auth

#include "node/service/auth/user_admin.h"

#include "absl/strings/str_cat.h"
#include "node/service/auth/permissions.h"
#include "node/service/convert.h"

namespace kv::auth {
namespace {

using Planner = std::function<absl::StatusOr<Records::Change>(const Records&)>;

// The records may be ahead of those by which this node has let the caller in.
absl::Status check_logged_in(const Caller& caller, const Records& records) {
  if (caller.account != nullptr || !records.is_login_required()) return absl::OkStatus();
  return absl::UnauthenticatedError("authentication is required: authenticate as an admin");
}

// The user is what was to be written, also if that has failed.
void execute(const Catalog& catalog, const Caller& caller, v1::Level level, Instant deadline,
             const Planner& plan, const Answer<v1::User>& done) {
  catalog.read(to_level(level), deadline, [=, &catalog](const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk)
      return done({}, not_applied(absl::Status(reply.code, reply.message)));
    const Records records(reply.items);
    const absl::Status known = check_logged_in(caller, records);
    auto change = known.ok() ? plan(records) : known;
    if (!change.ok()) return done({}, not_applied(change.status()));
    change->user.clear_password_hash();
    catalog.write(change->writes, to_level(level), deadline,
                  [done, user = change->user](const v1::Failure& failure) { done(user, failure); });
  });
}

absl::Status check_request(const v1::SetUserRequest& request) {
  if (!v1::SetUserRequest::Mode_IsValid(request.mode()))
    return absl::InvalidArgumentError(absl::StrCat("there is no mode ", request.mode()));
  const std::size_t bytes = request.password().size();
  if (request.has_password() && (bytes == 0 || bytes > kMaxPasswordBytes))
    return absl::InvalidArgumentError(
        absl::StrCat("password of ", bytes, " bytes; it has 1 to ", kMaxPasswordBytes));
  if (request.has_password_hash() && !is_password_hash(request.password_hash()))
    return absl::InvalidArgumentError(
        "the hash of the password was not made by a node: take it from a backup of users");
  if (request.has_no_password() && !request.no_password())
    return absl::InvalidArgumentError("no_password is true, or not set");
  if (request.has_default_channels() && !request.default_channels())
    return absl::InvalidArgumentError("default_channels is true, or not set");
  absl::Status status = check_user_name(request.name());
  status.Update(check_rights(request.rights(), request.restored()));
  status.Update(check_channels(request.channels(), request.restored()));
  return status;
}

// Once the format is voted, no node that would ignore channels can be a member, or become one.
absl::Status check_format(const Authorizer& authorizer, const v1::SetUserRequest& request) {
  if (!request.has_channels() || authorizer.options().voted_format() >= 2) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "channels need disk format 2, because a node of an earlier release would ignore them: "
      "upgrade all nodes, and run `kv cluster upgrade`");
}

// A connection lasts as long as the hash by which it logged in, so the same password keeps it.
void set_with_password(Authorizer& authorizer, const Caller& caller,
                       const v1::SetUserRequest& request, Instant deadline,
                       const Answer<v1::User>& done) {
  const auto go_on = [=, &authorizer](const std::string& hash) {
    if (hash.empty()) return done({}, too_many_logins());
    v1::SetUserRequest hashed = request;
    hashed.set_password_hash(hash);
    set_user(authorizer, caller, hashed, deadline, done);
  };
  if (request.mode() == v1::SetUserRequest::ADD)
    return authorizer.passwords().hash(request.password(), "", go_on);
  authorizer.catalog().read(to_level(request.level()), deadline,
                            [request, go_on, done, &authorizer](const ClientReadReply& reply) {
                              if (reply.code != absl::StatusCode::kOk)
                                return done({},
                                            not_applied(absl::Status(reply.code, reply.message)));
                              const Records records(reply.items);
                              const auto old = records.users().find(request.name());
                              const std::string old_hash =
                                  old == records.users().end() ? "" : old->second.password_hash();
                              authorizer.passwords().hash(request.password(), old_hash, go_on);
                            });
}

absl::Status check_versions(const Authorizer& authorizer) {
  const std::string older = authorizer.options().older_member();
  if (older.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      older,
      " runs an older version, which knows no users and lets everybody in: upgrade all nodes "
      "first"));
}

absl::Status check_may_require(const Authorizer& authorizer, const Caller& caller) {
  if (caller.account == nullptr)
    return absl::UnauthenticatedError(
        "only an authenticated admin can require authentication, so that somebody still gets in: "
        "add one with `kv user add NAME --admin`, and authenticate as that user");
  if (!authorizer.expects_users())
    return absl::FailedPreconditionError(
        "authentication cannot be required while the nodes have neither a certificate nor "
        "plain_passwords = true: no other machine could authenticate, and a node that lost its "
        "disk would not know that it has to ask. Set one of them under [tls] at every node");
  return check_versions(authorizer);
}

}  // namespace

void set_user(Authorizer& authorizer, const Caller& caller, const v1::SetUserRequest& request,
              Instant deadline, const Answer<v1::User>& done) {
  if (const absl::Status checked = check_request(request); !checked.ok())
    return done({}, not_applied(checked));
  if (const absl::Status known = check_format(authorizer, request); !known.ok())
    return done({}, not_applied(known));
  if (request.has_password()) return set_with_password(authorizer, caller, request, deadline, done);
  // Beside an older node rights can still be taken away.
  const auto plan = [request, versions = check_versions(authorizer),
                     has_tls = authorizer.options().has_tls](
                        const Records& records) -> absl::StatusOr<Records::Change> {
    if (!versions.ok() && !records.users().contains(request.name())) return versions;
    return records.set(request, has_tls);
  };
  const auto told = [=](const v1::User& user, const v1::Failure& failure) {
    std::string what = absl::StrCat(request.mode() == v1::SetUserRequest::ADD ? "add" : "set",
                                    " user ", in_quotes(request.name()));
    if (user.has_permissions()) absl::StrAppend(&what, " (", in_words(user.permissions()), ")");
    if (request.has_password_hash()) what += " with a new password";
    if (request.has_no_password()) what += " without a password";
    Audit::changed(caller.who(), what, failure);
    done(user, failure);
  };
  execute(authorizer.catalog(), caller, request.level(), deadline, plan, told);
}

void remove_user(Authorizer& authorizer, const Caller& caller, const v1::RemoveUserRequest& request,
                 Instant deadline, const Answer<v1::RemoveUserResponse>& done) {
  const bool has_tls = authorizer.options().has_tls;
  execute(
      authorizer.catalog(), caller, request.level(), deadline,
      [=](const Records& records) { return records.remove(request.name(), has_tls); },
      [=](const v1::User&, const v1::Failure& failure) {
        Audit::changed(caller.who(), "remove user " + in_quotes(request.name()), failure);
        done({}, failure);
      });
}

void set_login(Authorizer& authorizer, const Caller& caller, const v1::SetLoginRequest& request,
               Instant deadline, const Answer<v1::SetLoginResponse>& done) {
  const bool is_required = request.required();
  const absl::Status allowed =
      is_required ? check_may_require(authorizer, caller) : absl::OkStatus();
  if (!allowed.ok()) return done({}, authorizer.refuse(caller, allowed));
  execute(
      authorizer.catalog(), caller, request.level(), deadline,
      [=](const Records& records) { return records.set_login(is_required); },
      [=](const v1::User&, const v1::Failure& failure) {
        Audit::changed(caller.who(), is_required ? "login required" : "login optional", failure);
        done({}, failure);
      });
}

void list_users(Authorizer& authorizer, const Caller& caller, const v1::ListUsersRequest& request,
                Instant deadline, const Answer<v1::ListUsersResponse>& done) {
  authorizer.catalog().read(to_level(request.level()), deadline, [=](const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk) return done({}, to_failure(reply));
    const Records records(reply.items);
    if (const absl::Status known = check_logged_in(caller, records); !known.ok())
      return done({}, not_applied(known));
    v1::ListUsersResponse all;
    all.set_login_required(records.is_login_required());
    for (const auto& [name, user] : records.users()) {
      v1::User& shown = *all.add_users() = user;
      if (!request.with_hashes()) shown.clear_password_hash();
    }
    if (request.with_hashes() && !all.users().empty())
      Audit::changed(caller.who(), "read the hashes of all passwords", {});
    done(std::move(all), {});
  });
}

v1::WhoAmIResponse who_is(const Authorizer& authorizer, const Caller& caller) {
  v1::WhoAmIResponse answer;
  answer.set_login_required(authorizer.is_login_required());
  answer.set_by_certificate(caller.by_certificate);
  if (caller.account == nullptr) {
    answer.mutable_permissions()->set_admin(true);
  } else {
    answer.set_name(caller.account->user.name());
    *answer.mutable_permissions() = caller.account->user.permissions();
  }
  return answer;
}

}  // namespace kv::auth

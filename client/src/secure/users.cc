// Users, and whether they have to log in.
#include "kv/users.h"

#include <chrono>
#include <thread>
#include <utility>

#include "client/src/cluster.h"
#include "client/src/messages.h"
#include "kv/client.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

template <typename Request, typename Response>
Result<Response> ask_admin(Cluster& cluster, const Call& call,
                           grpc::Status (v1::Admin::Stub::*method)(grpc::ClientContext*,
                                                                   const Request&, Response*),
                           const Request& request) {
  if (absl::Status status = check_timeout(call.timeout); !status.ok()) return to_failure(status);
  Response response;
  bool is_too_old = false;
  std::optional<Failure> failure =
      cluster.run(call, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        response.Clear();
        const grpc::Status status = ((*stubs.admin).*method)(&context, request, &response);
        is_too_old = status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
        return status;
      });
  if (!failure.has_value()) return response;
  if (!is_too_old || failure->outcome == Outcome::kUnknown) return *std::move(failure);
  return Failure{.code = absl::StatusCode::kUnimplemented,
                 .message = "the nodes run a version that knows no users; upgrade them first"};
}

Permissions to_permissions(const v1::Permissions& message) {
  Permissions permissions{.admin = message.admin(), .requests_per_s = message.requests_per_s()};
  for (const v1::Right& right : message.rights())
    permissions.rights.push_back({right.bucket(), right.prefix(), right.write()});
  if (message.has_channels())
    permissions.channels.emplace(message.channels().patterns().begin(),
                                 message.channels().patterns().end());
  return permissions;
}

User to_user(const v1::User& message) {
  User user{.name = message.name(),
            .permissions = to_permissions(message.permissions()),
            .has_password = message.has_password(),
            .password_hash = message.password_hash()};
  for (const v1::Permissions& each : message.conflicting())
    user.conflicting.push_back(to_permissions(each));
  return user;
}

absl::Status check_change(const UserChange& change) {
  if (change.password.has_value() + change.password_hash.has_value() + change.no_password > 1)
    return absl::InvalidArgumentError("only one of password, password_hash and no_password");
  if (change.channels.has_value() && change.default_channels)
    return absl::InvalidArgumentError("only one of channels and default_channels");
  absl::Status status = check_text("user's name", change.name);
  status.Update(check_text("hash of a password", change.password_hash.value_or("")));
  if (change.rights.has_value())
    for (const Right& right : *change.rights)
      status.Update(check_text("bucket name", right.bucket));
  return status;
}

// A node of an earlier release would make the change without them. None is left after the vote.
std::optional<Failure> check_knows_channels(Cluster& cluster, std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds kPause{50};
  for (const auto until = std::chrono::steady_clock::now() + timeout;;) {
    const auto state = ask_admin(cluster, {RequestKind::kRead, timeout}, &v1::Admin::Stub::Cluster,
                                 v1::ClusterRequest());
    if (!state.ok()) return state.failure();
    if (state->voted_format() >= 2) return std::nullopt;
    const bool may_be_new = state->format() >= 2;  // then it is about to vote
    if (!may_be_new || std::chrono::steady_clock::now() + kPause >= until) break;
    std::this_thread::sleep_for(kPause);
  }
  return Failure{.code = absl::StatusCode::kFailedPrecondition,
                 .message =
                     "channels need disk format 2, because a node of an earlier release "
                     "would ignore them: upgrade all nodes, and run `kv cluster upgrade`"};
}

Result<User> set_user(Cluster& cluster, v1::SetUserRequest::Mode mode, const UserChange& change,
                      const UserOptions& options) {
  absl::Status status = check_change(change);
  if (change.password.has_value())
    for (const std::shared_ptr<Node>& node : cluster.nodes())
      status.Update(cluster.identity()->check_password_to(node->address()));
  if (!status.ok()) return to_failure(status);
  v1::SetUserRequest request;
  if (change.channels.has_value()) {
    if (auto failure = check_knows_channels(cluster, options.timeout); failure.has_value())
      return *std::move(failure);
    request.mutable_channels()->mutable_patterns()->Add(change.channels->begin(),
                                                        change.channels->end());
  }
  if (change.default_channels) request.set_default_channels(true);
  request.set_name(change.name);
  request.set_mode(mode);
  request.set_level(to_message(options.level));
  if (change.rights.has_value()) {
    v1::SetUserRequest::Rights& rights = *request.mutable_rights();
    for (const Right& right : *change.rights) {
      v1::Right& added = *rights.add_rights();
      added.set_bucket(right.bucket);
      added.set_prefix(right.prefix);
      added.set_write(right.write);
    }
  }
  if (change.admin.has_value()) request.set_admin(*change.admin);
  if (change.requests_per_s.has_value()) request.set_requests_per_s(*change.requests_per_s);
  if (change.password.has_value()) request.set_password(*change.password);
  if (change.password_hash.has_value()) request.set_password_hash(*change.password_hash);
  if (change.no_password) request.set_no_password(true);
  request.set_restored(change.restored);
  const auto user = ask_admin(cluster, {RequestKind::kWrite, options.timeout},
                              &v1::Admin::Stub::SetUser, request);
  if (!user.ok()) return user.failure();
  return to_user(*user);
}

}  // namespace

Result<User> Client::add_user(const UserChange& user, const UserOptions& options) {
  return set_user(*cluster_, v1::SetUserRequest::ADD, user, options);
}

Result<User> Client::change_user(const UserChange& change, const UserOptions& options) {
  return set_user(*cluster_, v1::SetUserRequest::CHANGE, change, options);
}

std::optional<Failure> Client::remove_user(const std::string& name, const UserOptions& options) {
  if (absl::Status status = check_text("user's name", name); !status.ok())
    return to_failure(status);
  v1::RemoveUserRequest request;
  request.set_name(name);
  request.set_level(to_message(options.level));
  const auto removed = ask_admin(*cluster_, {RequestKind::kWrite, options.timeout},
                                 &v1::Admin::Stub::RemoveUser, request);
  return removed.ok() ? std::nullopt : std::optional(removed.failure());
}

Result<UserList> Client::users(const UserOptions& options, bool with_hashes) {
  v1::ListUsersRequest request;
  request.set_level(to_message(options.level));
  request.set_with_hashes(with_hashes);
  const auto listed = ask_admin(*cluster_, {RequestKind::kRead, options.timeout},
                                &v1::Admin::Stub::ListUsers, request);
  if (!listed.ok()) return listed.failure();
  UserList list{.login_required = listed->login_required()};
  for (const v1::User& user : listed->users()) list.users.push_back(to_user(user));
  return list;
}

std::optional<Failure> Client::require_login(bool is_required, const UserOptions& options) {
  v1::SetLoginRequest request;
  request.set_required(is_required);
  request.set_level(to_message(options.level));
  const auto set = ask_admin(*cluster_, {RequestKind::kWrite, options.timeout},
                             &v1::Admin::Stub::SetLogin, request);
  return set.ok() ? std::nullopt : std::optional(set.failure());
}

Result<Login> Client::who_am_i(std::chrono::milliseconds timeout) {
  const auto who = ask_admin(*cluster_, {RequestKind::kRead, timeout}, &v1::Admin::Stub::WhoAmI,
                             v1::WhoAmIRequest());
  if (!who.ok()) return who.failure();
  return Login{.name = who->name(),
               .permissions = to_permissions(who->permissions()),
               .by_certificate = who->by_certificate(),
               .is_required = who->login_required()};
}

}  // namespace kv::client

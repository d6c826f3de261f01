#include "node/service/auth/records.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/service/auth/permissions.h"
#include "node/storage/keys.h"

namespace kv::auth {
namespace {

constexpr char kRightsOf[] = "rights/";
constexpr char kPasswordOf[] = "password/";
constexpr char kLogin[] = "login";
constexpr char kOptional[] = "optional";

// The latest last.
std::vector<std::string> record_values(const ReadItem& item) {
  std::vector<Version> versions = item.versions;
  std::sort(versions.begin(), versions.end(), is_earlier);
  std::vector<std::string> values;
  for (const Version& version : versions)
    if (version.value.has_value()) values.push_back(*version.value);
  return values;
}

v1::User user_of(const std::string& name, std::vector<std::string> versions) {
  std::sort(versions.begin(), versions.end());
  versions.erase(std::unique(versions.begin(), versions.end()), versions.end());
  v1::User user;
  user.set_name(name);
  for (const std::string& version : versions) {
    v1::Permissions one;
    if (!one.ParseFromString(version)) one.Clear();  // permits nothing
    if (versions.size() > 1) *user.add_conflicting() = one;
    if (user.has_permissions()) one = common(user.permissions(), one);
    *user.mutable_permissions() = std::move(one);
  }
  return user;
}

void set_hash(v1::User& user, const std::string& hash) {
  user.set_password_hash(hash);
  user.set_has_password(!hash.empty());
}

absl::Status no_such_user(const std::string& name) {
  return absl::NotFoundError(
      absl::StrCat("there is no user ", in_quotes(name), "; `kv user ls` lists them"));
}

}  // namespace

// Nobody can name such a bucket in a request.
std::string Records::prefix() {
  return storage::storage_key({PolicyKind::kSiblings, "users of the cluster"}, "");
}

Records::Records(const std::vector<ReadItem>& items) {
  std::map<std::string, std::string> hashes;
  for (const ReadItem& item : items) {
    tokens_.emplace(item.key, item.token);
    const std::vector<std::string> values = record_values(item);
    if (values.empty()) continue;
    const std::string_view key = storage::user_key_of(item.key);
    const std::string name(key.substr(key.find('/') + 1));
    if (key == kLogin) {
      is_login_required_ = std::any_of(values.begin(), values.end(),
                                       [](const std::string& value) { return value != kOptional; });
    } else if (key.starts_with(kPasswordOf)) {
      hashes[name] = values.back();
    } else if (key.starts_with(kRightsOf)) {
      v1::User user = user_of(name, values);
      if (user.permissions().removed())
        removed_.insert(name);
      else
        users_.emplace(name, std::move(user));
    }
  }
  for (auto& [name, user] : users_) set_hash(user, hashes[name]);
}

Records::Write Records::write(const std::string& name, std::string value) const {
  Write made{prefix() + name, std::move(value), std::nullopt};
  if (const auto seen = tokens_.find(made.key); seen != tokens_.end()) made.token = seen->second;
  return made;
}

absl::Status Records::check_admin_stays(const v1::User& changed, bool has_tls) const {
  const auto is_way_in = [has_tls](const v1::User& user) {
    return user.permissions().admin() && (has_tls || user.has_password());
  };
  if (!is_login_required_ || is_way_in(changed)) return absl::OkStatus();
  std::vector<std::string> admins;
  for (const auto& [name, user] : users_)
    if (is_way_in(user)) admins.push_back(name);
  if (admins != std::vector{changed.name()}) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(changed.name(),
                   " is the last admin who can authenticate, and authentication is required: add "
                   "another admin first"));
}

absl::StatusOr<Records::Change> Records::set(const v1::SetUserRequest& request,
                                             bool has_tls) const {
  const std::string& name = request.name();
  const bool is_new = !users_.contains(name);
  if (is_new && request.mode() == v1::SetUserRequest::CHANGE) return no_such_user(name);
  if (!is_new && request.mode() == v1::SetUserRequest::ADD)
    return absl::AlreadyExistsError(
        absl::StrCat("there is a user ", in_quotes(name), "; `kv user set` changes it"));
  Change change;
  v1::User& user = change.user;
  if (!is_new) user = users_.at(name);
  user.set_name(name);
  // First, so that an earlier password does not get the new rights if the second write fails.
  if (is_new || request.secret_case() != v1::SetUserRequest::SECRET_NOT_SET) {
    set_hash(user, request.password_hash());
    change.writes.push_back(write(kPasswordOf + name, user.password_hash()));
  }
  v1::Permissions& permissions = *user.mutable_permissions();
  if (request.has_rights()) *permissions.mutable_rights() = request.rights().rights();
  if (request.has_admin()) permissions.set_admin(request.admin());
  if (request.has_requests_per_s()) permissions.set_requests_per_s(request.requests_per_s());
  if (request.has_channels()) *permissions.mutable_channels() = request.channels();
  if (request.has_default_channels()) permissions.clear_channels();
  if (is_new || request.has_rights() || request.has_admin() || request.has_requests_per_s() ||
      request.pubsub_case() != v1::SetUserRequest::PUBSUB_NOT_SET || !user.conflicting().empty())
    change.writes.push_back(write(kRightsOf + name, permissions.SerializeAsString()));
  if (const std::size_t bytes = permissions.ByteSizeLong(); bytes > kMaxValueBytes)
    return absl::InvalidArgumentError(absl::StrCat("permissions of ", bytes,
                                                   " bytes; the limit is ", kMaxValueBytes,
                                                   ". Give the user fewer or shorter prefixes"));
  user.clear_conflicting();
  if (absl::Status stays = check_admin_stays(user, has_tls); !stays.ok()) return stays;
  return change;
}

absl::StatusOr<Records::Change> Records::remove(const std::string& name, bool has_tls) const {
  if (!users_.contains(name)) return no_such_user(name);
  Change change;
  change.user.set_name(name);
  change.user.mutable_permissions()->set_removed(true);
  if (absl::Status stays = check_admin_stays(change.user, has_tls); !stays.ok()) return stays;
  change.writes = {write(kRightsOf + name, change.user.permissions().SerializeAsString()),
                   write(kPasswordOf + name, "")};
  return change;
}

Records::Change Records::set_login(bool is_required) const {
  return {.writes = {write(kLogin, is_required ? "required" : kOptional)}};
}

}  // namespace kv::auth

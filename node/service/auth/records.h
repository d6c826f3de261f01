// Users as the catalog stores them, and the writes that change them. Pure.
//
// All objects are of policy siblings, so changes that have not seen each other all stay, and the reader decides:
//
//   rights/NAME     kv.v1.Permissions   what every version permits; one that says `removed` ends the user
//   password/NAME   a hash, or nothing  the latest. Apart from the rights, or a change of those would bring an old password back
//   login           required, optional  required unless every version says otherwise
//
// Nothing is ever deleted, because a delete loses against a change that it has not seen.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/v1/admin.pb.h"
#include "node/messages/request.h"

namespace kv::auth {

class Records {
 public:
  struct Write {
    std::string key;
    std::string value;
    std::optional<Token> token;
  };
  struct Change {
    std::vector<Write> writes{};  // to be made in this order
    v1::User user{};              // after them
  };

  static std::string prefix();  // of all storage keys

  explicit Records(const std::vector<ReadItem>& items);  // those with that prefix

  const std::map<std::string, v1::User>& users() const { return users_; }  // with their hashes
  const std::set<std::string>& removed() const { return removed_; }
  bool is_login_required() const { return is_login_required_; }

  // `request` has been checked, and has a hash in place of a password. `has_tls`: an admin can log in without one.
  absl::StatusOr<Change> set(const v1::SetUserRequest& request, bool has_tls) const;
  absl::StatusOr<Change> remove(const std::string& name, bool has_tls) const;
  Change set_login(bool is_required) const;

 private:
  Write write(const std::string& name, std::string value) const;
  absl::Status check_admin_stays(const v1::User& changed, bool has_tls) const;

  std::map<std::string, v1::User> users_;
  std::set<std::string> removed_;
  std::map<std::string, Token> tokens_;  // by storage key
  bool is_login_required_ = false;
};

}  // namespace kv::auth

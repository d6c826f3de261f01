// Users and their rights: what Client::users() and the functions beside it take and return (docs/users.md). Plain data.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/types.h"

namespace kv::client {

// To read the keys of a bucket that begin with a prefix, or to read and write them.
struct Right {
  std::string bucket{};  // "*": every bucket
  std::string prefix{};
  bool write = false;

  friend bool operator==(const Right&, const Right&) = default;
};

struct Permissions {
  std::vector<Right> rights{};
  bool admin = false;                // everything: all keys, buckets, users and members
  std::uint32_t requests_per_s = 0;  // at each node; 0: no limit
  // Patterns of the pub/sub channels of Redis clients. Not set: all channels, to subscribe if it
  // may read the whole selected database, and to publish if it may write it.
  std::optional<std::vector<std::string>> channels{};

  friend bool operator==(const Permissions&, const Permissions&) = default;
};

struct User {
  std::string name{};
  Permissions permissions{};    // that count
  bool has_password = false;    // else only a certificate logs it in
  std::string password_hash{};  // where it was asked for
  // Changes that had not seen each other. Only what all of them permit counts, until the next change.
  std::vector<Permissions> conflicting{};

  friend bool operator==(const User&, const User&) = default;
};

struct UserList {
  std::vector<User> users{};  // by name
  bool login_required = false;
};

// What is not set stays as it is; a new user has none of it.
struct UserChange {
  std::string name{};
  std::optional<std::vector<Right>> rights{};  // in place of all that it has
  std::optional<bool> admin{};
  std::optional<std::uint32_t> requests_per_s{};
  // At most one of these three.
  std::optional<std::string> password{};
  std::optional<std::string> password_hash{};  // of a User, from any cluster
  bool no_password = false;
  // At most one of these two. Channels need a cluster with disk format 2.
  std::optional<std::vector<std::string>> channels{};  // in place of all that it has
  bool default_channels = false;                       // unsets Permissions::channels
  // The user is from a backup, and may have more rights and channels than a change may set.
  bool restored = false;
};

struct UserOptions {
  // Of all nodes. After a change at kAll, every node acts on it; kOne works on the small side of a split network, too.
  Level level = Level::kQuorum;
  std::chrono::milliseconds timeout = kDefaultTimeout;
};

// Whom a node takes this client for.
struct Login {
  std::string name{};  // empty: it has not logged in
  Permissions permissions{};
  bool by_certificate = false;
  bool is_required = false;
};

}  // namespace kv::client

// Who asks, and the permission that a request needs. Plain data.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "node/service/auth/user_cache.h"

namespace kv::auth {

struct Caller {
  std::shared_ptr<const Account> account{};  // null: it has not logged in
  std::string host{};
  bool by_certificate = false;

  // Who is let in without a login may do everything.
  bool may_do_all() const { return account == nullptr || account->user.permissions().admin(); }
  std::string name() const { return account == nullptr ? "(anonymous)" : account->user.name(); }
  std::string who() const { return name() + " at " + host; }
  Payer payer() const {
    return account == nullptr || account->rate == nullptr ? Payer{} : account->rate->payer();
  }
};

struct Permission {
  enum class Kind {
    kStatus,  // as the next, but a node that cannot know the users tells anybody: operators must see why
    kAnyUser,
    kKey,
    kPrefix,   // all keys that begin with `key`
    kChannel,  // `key`, by a user who is limited to some channels
    kChannelPattern,
    kAdmin,
  };
  Kind kind = Kind::kAdmin;
  std::string_view subject{};  // the bucket; or what only an admin may do: "drop buckets"
  std::string_view key{};
  bool writes = false;
  std::uint32_t requests = 1;   // for the user's rate
  bool sends_password = false;  // in its body, so the connection must be private
};

}  // namespace kv::auth

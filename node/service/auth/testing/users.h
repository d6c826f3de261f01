// Users in few words: for tests.
#pragma once

#include <future>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"
#include "node/runtime/shard/clock.h"
#include "node/service/auth/user_admin.h"

namespace kv::auth {

// "secret", hashed by Python's hashlib.scrypt.
constexpr char kHashOfSecret[] =
    "scrypt$14$8$1$000102030405060708090a0b0c0d0e0f$"
    "9544e48979da3c896dfb7f7f5bc015fb320e810f8372f88d66d9921da5a2aa65";

// `words`: "admin", "w=carts r=profiles/eu:", "rate=10", "c=news:*", "c=" for no channels.
// Its password is "secret".
inline v1::SetUserRequest user_with(const std::string& name, const std::string& words) {
  v1::SetUserRequest request;
  request.set_name(name);
  request.set_password_hash(kHashOfSecret);
  request.set_admin(false);
  request.set_requests_per_s(0);
  request.mutable_rights();
  request.set_default_channels(true);
  for (const absl::string_view word : absl::StrSplit(words, ' ', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> sides = absl::StrSplit(word, '=');
    const std::pair<std::string, std::string> place = absl::StrSplit(sides.second, '/');
    if (sides.first == "admin") {
      request.set_admin(true);
    } else if (sides.first == "rate") {
      request.set_requests_per_s(static_cast<std::uint32_t>(std::stoul(sides.second)));
    } else if (sides.first == "c") {
      request.mutable_channels();
      if (!sides.second.empty()) request.mutable_channels()->add_patterns(sides.second);
    } else {
      v1::Right& right = *request.mutable_rights()->add_rights();
      right.set_bucket(place.first);
      right.set_prefix(place.second);
      right.set_write(sides.first == "w");
    }
  }
  return request;
}

// One of user_admin.h, as a node's certificate would ask for it.
template <typename Function, typename Request>
absl::StatusCode as_admin(Authorizer& authorizer, Function function, const Request& request) {
  const auto code = std::make_shared<std::promise<int>>();
  auto answered = code->get_future();
  function(authorizer, *authorizer.without_password({.common_name = "node"}), request,
           after_ms(monotonic_now(), 30'000),
           [code](const auto&, const v1::Failure& failure) { code->set_value(failure.code()); });
  return static_cast<absl::StatusCode>(answered.get());
}

inline absl::StatusCode require_login(Authorizer& authorizer) {
  v1::SetLoginRequest request;
  request.set_required(true);
  return as_admin(authorizer, set_login, request);
}

inline absl::StatusCode remove_named(Authorizer& authorizer, const std::string& name) {
  v1::RemoveUserRequest request;
  request.set_name(name);
  return as_admin(authorizer, remove_user, request);
}

}  // namespace kv::auth

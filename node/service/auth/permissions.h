// What the rights of a user permit. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kv/v1/admin.pb.h"

namespace kv::auth {

constexpr std::string_view kEveryBucket = "*";

inline bool is_about(const v1::Right& right, std::string_view bucket) {
  return right.bucket() == bucket || right.bucket() == kEveryBucket;
}

// Of a key, and so of all that begin with it.
bool permits(const v1::Permissions& permissions, std::string_view bucket, std::string_view key,
             bool writes);

bool has_channel(const v1::Channels& channels, std::string_view channel);
// Whether one of them covers the pattern (redis::covers).
bool has_pattern(const v1::Channels& channels, std::string_view pattern);

// What all keys in [start, end) begin with: a part of `start`. An empty `end` is none.
std::string_view prefix_of_range(std::string_view start, std::string_view end);

// Permits exactly what both do; of channels less, where no patterns can say that.
v1::Permissions common(const v1::Permissions& a, const v1::Permissions& b);

// INVALID_ARGUMENT, and why.
absl::Status check_user_name(std::string_view name);
// `is_restored` lifts the limit of their number.
absl::Status check_rights(const v1::SetUserRequest::Rights& rights, bool is_restored = false);
absl::Status check_channels(const v1::Channels& channels, bool is_restored = false);

// For people: `write carts, read profiles/eu:, 100 requests a second`.
std::string in_words(const v1::Permissions& permissions);
// Bytes from outside, short and printable, between quotes.
std::string in_quotes(std::string_view bytes);

}  // namespace kv::auth

// What the key of a lock holds (docs/design/locks.md). Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kv/lock.h"

namespace kv::client {

inline constexpr std::size_t kLockIdDigits = 24;
inline constexpr char kReleasedMark[] = " released";

inline bool is_lock_id(std::string_view text) {
  return text.size() == kLockIdDigits &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

inline std::string lock_value(const std::string& claim, const std::string& published) {
  return published.empty() ? claim : claim + "\n" + published;
}

inline bool has_claim(const std::string& value, const std::string& claim) {
  return value == claim || value.starts_with(claim + "\n");
}

// None: it is released, and only its minimum hold time is left.
std::optional<LockHolder> holder_in(const std::string& value);

}  // namespace kv::client

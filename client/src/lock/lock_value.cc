#include "client/src/lock/lock_value.h"

#include <algorithm>

namespace kv::client {
namespace {

// " #ID.N"
bool ends_like_claim(std::string_view line) {
  const std::size_t mark = line.rfind(" #");
  if (mark == std::string_view::npos) return false;
  line.remove_prefix(mark + 2);
  return line.size() > kLockIdDigits + 1 && is_lock_id(line.substr(0, kLockIdDigits)) &&
         line[kLockIdDigits] == '.' &&
         line.find_first_not_of("0123456789", kLockIdDigits + 1) == std::string_view::npos;
}

}  // namespace

// The holder's name may have several lines.
std::optional<LockHolder> holder_in(const std::string& value) {
  for (std::size_t from = 0; from < value.size();) {
    const std::size_t end = std::min(value.find('\n', from), value.size());
    std::string_view line = std::string_view(value).substr(from, end - from);
    const bool is_released = line.ends_with(kReleasedMark);
    if (is_released) line.remove_suffix(std::string_view(kReleasedMark).size());
    from = std::min(end + 1, value.size());
    if (!ends_like_claim(line)) continue;
    if (is_released) return std::nullopt;
    return LockHolder{value.substr(0, end), value.substr(from)};
  }
  return LockHolder{.name = value};
}

}  // namespace kv::client

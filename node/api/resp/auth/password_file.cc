#include "node/api/resp/auth/password_file.h"

#include <fstream>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"
#include "proto/shared/password_text.h"

namespace kv {

absl::StatusOr<std::string> read_password(const std::string& path) {
  const auto wrong = [&path](const char* what) {
    return absl::InvalidArgumentError(absl::StrCat("redis_password_file: ", path, what));
  };
  std::ifstream file(path);
  if (!file) return wrong(" cannot be read");
  std::string line;
  std::getline(file, line);
  if (is_utf16(line))
    return wrong(" is UTF-16, so no client could give its password; save it as UTF-8");
  const std::string_view password = first_line_of(line);
  if (password.empty()) return wrong(" has no password in its first line");
  return std::string(password);
}

std::string RedisPassword::get() const {
  const MutexLock lock(mutex_);
  return password_;
}

void RedisPassword::set(std::string password) {
  const MutexLock lock(mutex_);
  password_ = std::move(password);
}

void PasswordFileWatcher::poll() {
  const absl::StatusOr<std::string> password = read_password(path_);
  const std::string before = std::exchange(last_read_, password.value_or(""));
  if (!password.ok())
    return troubles_.met(
        path_, absl::StrCat(password.status().message(), ". The previous password stays valid"));
  troubles_.ended(path_, absl::StrCat("redis_password_file: ", path_, " is valid again"));
  if (*password == in_use_ || *password != before) return;
  in_use_ = *password;
  on_change_(in_use_);
  log::info("redis_password_file has changed: new logins need the new password");
}

}  // namespace kv

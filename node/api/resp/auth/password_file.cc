#include "node/api/resp/auth/password_file.h"

#include <fstream>

#include "absl/strings/str_cat.h"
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

}  // namespace kv

#include "kv/credentials.h"

#include <absl/strings/str_cat.h>

#include <cstdlib>
#include <utility>

#include "client/src/secure/tls_files.h"
#include "proto/shared/password_text.h"

namespace kv::client {

absl::StatusOr<Credentials> credentials_from_environment() {
  const auto variable = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value == nullptr ? "" : value);
  };
  Credentials credentials{.authority_file = variable("KV_TLS_AUTHORITY"),
                          .certificate_file = variable("KV_TLS_CERTIFICATE"),
                          .key_file = variable("KV_TLS_KEY"),
                          .user = variable("KV_USER"),
                          .password = variable("KV_PASSWORD"),
                          .plain_password = variable("KV_PLAIN_PASSWORD") == "1"};
  const std::string file = variable("KV_PASSWORD_FILE");
  if (file.empty()) return credentials;
  absl::StatusOr<std::string> password = read_password(file);
  if (!password.ok()) return password.status();
  credentials.password = *std::move(password);
  return credentials;
}

absl::StatusOr<std::string> password_in(std::string_view text) {
  if (is_utf16(text))
    return absl::InvalidArgumentError("the password is in UTF-16; save it as UTF-8");
  const std::string_view line = first_line_of(text);
  if (line.empty()) return absl::InvalidArgumentError("there is no password in the first line");
  return std::string(line);
}

absl::StatusOr<std::string> read_password(const std::string& file) {
  const absl::StatusOr<std::string> text = read_small_file("password file", file);
  if (!text.ok()) return text.status();
  absl::StatusOr<std::string> password = password_in(*text);
  if (password.ok()) return password;
  return absl::InvalidArgumentError(absl::StrCat(file, ": ", password.status().message()));
}

}  // namespace kv::client

#include "client/cli/commands/users/password.h"

#include <cstdlib>

#include "client/cli/commands/advice.h"
#include "client/cli/commands/io/terminal.h"
#include "client/cli/text/utf8.h"

namespace kv::cli {
namespace {

absl::StatusOr<std::string> password_line(Console& console) {
  std::string line;
  std::getline(console.in, line);
  console.in.clear();
  if (line.empty()) return absl::InvalidArgumentError("the password is empty");
  return client::password_in(line);
}

absl::StatusOr<std::string> ask_password(const std::string& question, Console& console) {
  const HiddenInput hidden;
  console.err << question << ": " << std::flush;
  absl::StatusOr<std::string> line = password_line(console);
  console.err << "\n";
  return line;
}

// Or nobody could type it.
absl::StatusOr<std::string> if_utf8(absl::StatusOr<std::string> password) {
  if (!password.ok() || is_utf8(*password)) return password;
  return absl::InvalidArgumentError("the new password is not UTF-8 text; save it as UTF-8");
}

}  // namespace

absl::StatusOr<std::string> own_password(const Options& options, Console& console) {
  const std::string& user = options.credentials.user;
  if (user.empty() && !options.password_file.empty())
    return absl::InvalidArgumentError(
        "--password-file needs --user, whose password it holds. That of a user whom you add or "
        "change: --new-password-file");
  if (user.empty()) return "";
  if (!options.password_file.empty()) return client::read_password(options.password_file);
  if (console.kept != nullptr && console.kept->credentials.user == user)
    return console.kept->credentials.password;
  if (const char* given = std::getenv("KV_PASSWORD"); given != nullptr && *given != '\0')
    return given;
  if (has_person(console)) return ask_password("Password of " + user, console);
  return absl::InvalidArgumentError(
      "--user needs a password: --password-file FILE, or KV_PASSWORD");
}

absl::StatusOr<std::string> new_password(const std::string& user, const std::string& file,
                                         Console& console) {
  if (!file.empty() && file != "-") return if_utf8(client::read_password(file));
  if (!has_person(console)) {
    if (file == "-") return if_utf8(password_line(console));
    return absl::InvalidArgumentError(
        "there is no terminal to ask for the password: --new-password-file FILE, or --no-password "
        "for a user with a certificate");
  }
  absl::StatusOr<std::string> first = ask_password("New password of " + user, console);
  if (!first.ok() || first == ask_password("Once more", console)) return first;
  return absl::InvalidArgumentError("the two passwords differ; nothing was changed");
}

}  // namespace kv::cli

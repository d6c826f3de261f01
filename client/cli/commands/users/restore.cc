#include "client/cli/commands/users/restore.h"

#include <absl/strings/str_cat.h>

#include <utility>

#include "client/cli/commands/io/input.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/rights.h"
#include "client/cli/records/record_reader.h"
#include "client/cli/records/text_source.h"

namespace kv::cli {
namespace {

// All of the file first, so that a damaged one changes nothing.
absl::StatusOr<client::UserList> users_in(const std::string& file, Console& console) {
  const absl::StatusOr<Input> input = open_input(file, console);
  if (!input.ok()) return input.status();
  absl::StatusOr<TextSource> source = TextSource::open(*input->stream, RecordFormat::kJson, {});
  if (!source.ok()) return source.status();
  RecordReader reader(source->text(), RecordFormat::kJson, false);
  client::UserList list;
  int open_backups = 0;
  while (std::optional<NumberedRecord> next = reader.next()) {
    if (!next->content.ok())
      return absl::InvalidArgumentError(
          absl::StrCat("line ", next->line, ": ", next->content.status().message()));
    if (auto* user = std::get_if<client::User>(&*next->content))
      list.users.push_back(std::move(*user));
    if (const auto* rule = std::get_if<LoginRule>(&*next->content))
      list.login_required |= rule->is_required;
    if (const auto* edge = std::get_if<BackupEdge>(&*next->content))
      open_backups += edge->is_end ? -1 : 1;
  }
  if (!reader.refusal().ok()) return reader.refusal();
  if (reader.failed())
    return absl::InvalidArgumentError("the backup breaks off; no user was added");
  if (open_backups > 0)
    return absl::InvalidArgumentError(
        "the backup lacks its last line, so users may be missing; no user was added");
  if (list.users.empty() && !list.login_required)
    return absl::InvalidArgumentError(
        "it holds no users; kv export --all saves them if an admin runs it");
  return list;
}

client::UserChange as_saved(const client::User& user) {
  return {.name = user.name,
          .rights = user.permissions.rights,
          .admin = user.permissions.admin,
          .requests_per_s = user.permissions.requests_per_s,
          .password_hash = user.has_password ? std::optional(user.password_hash) : std::nullopt,
          .channels = user.permissions.channels,
          .restored = true};
}

}  // namespace

ExitCode restore_users(const std::string& file, const Options& options, client::Client& client,
                       Console& console) {
  const absl::StatusOr<client::UserList> saved = users_in(file, console);
  if (!saved.ok()) return report_usage(saved.status(), options.output, console);
  return restore_users(*saved, options, client, console);
}

ExitCode restore_users(const client::UserList& saved, const Options& options,
                       client::Client& client, Console& console) {
  const auto fail = [&](const std::string& what, client::Failure failure) {
    failure.message = absl::StrCat(what, ": ", failure.message);
    return report(failure, true, options.output, console);
  };
  for (const client::User& user : saved.users) {
    const auto added = client.add_user(as_saved(user), user_options(options));
    // One that is there stays: a password or right that was taken away must not come back.
    if (!added.ok() && exit_code_of(added.failure()) != kCondition)
      return fail("user " + user.name, added.failure());
    if (options.output == OutputFormat::kJson)
      console.out << to_line({{"name", user.name}, {"added", added.ok()}});
    else
      console.err << user.name << (added.ok() ? " is added\n" : " is there, and stays as it is\n");
  }
  if (!saved.login_required) return kOk;
  if (auto failure = client.require_login(true, user_options(options)); failure.has_value()) {
    if (failure->code == absl::StatusCode::kUnauthenticated)
      failure->message = "authenticate as one of the admins for that";
    return fail(
        "the users are there, but the cluster is open until an admin runs kv login required",
        *failure);
  }
  if (options.output != OutputFormat::kJson) console.err << login_text(true) << "\n";
  return kOk;
}

}  // namespace kv::cli

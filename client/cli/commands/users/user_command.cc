#include <absl/strings/str_cat.h>

#include <utility>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/password.h"
#include "client/cli/commands/users/restore.h"
#include "client/cli/commands/users/rights.h"

namespace kv::cli {
namespace {

Json user_json(const client::User& user) {
  Json json = {{"name", user.name}, {"has_password", user.has_password}};
  json.update(permissions_json(user.permissions));
  for (const client::Permissions& each : user.conflicting)
    json["conflicting"].push_back(permissions_json(each));
  return json;
}

std::string conflict_remark(const client::User& user) {
  std::string text = absl::StrCat("kv: ", user.name,
                                  " was changed in several places at once. Until the next kv user "
                                  "set, it may only do what all of these allow:\n");
  for (const client::Permissions& each : user.conflicting)
    absl::StrAppend(&text, "  ", permissions_text(each), "\n");
  return text;
}

ExitCode list_users(const Options& options, client::Client& client, Console& console) {
  const auto list = client.users(user_options(options));
  if (!list.ok()) return report(list.failure(), false, options.output, console);
  if (options.output == OutputFormat::kJson) {
    for (const client::User& user : list->users) console.out << to_line(user_json(user));
    return kOk;
  }
  Table table({"USER", "PASSWORD", "PERMISSIONS", "CHANNELS"});
  for (const client::User& user : list->users) {
    client::Permissions others = user.permissions;
    others.channels.reset();
    table.add({user.name, user.has_password ? "yes" : "no", permissions_text(others),
               channels_text(user.permissions)});
    if (!user.conflicting.empty()) console.err << conflict_remark(user);
  }
  if (!list->login_required) console.err << remark_line(login_text(false), options.output);
  console.out << table.take();
  return kOk;
}

ExitCode report_about_user(const client::Failure& failure, const Options& options,
                           Console& console) {
  const ExitCode code = report(failure, true, options.output, console);
  return code == kUsage && failure.code == absl::StatusCode::kNotFound ? kNotFound : code;
}

class UserCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.choice("ACTION", action_, names({"add", "set", "ls", "rm", "restore"}), "What to do")
        .required();
    flags.text("NAME", "", change_.name, "The user; for restore a backup, or - for standard input");
    flags.repeated("--read", "BUCKET[/PREFIX]", reads_, "May read these keys; can be repeated");
    flags.repeated("--write", "BUCKET[/PREFIX]", writes_,
                   "May read and write these keys; can be repeated");
    flags.on("--no-permissions,--no-rights", no_rights_,
             "Revoke all that --read and --write granted");
    flags.repeated("--channel", "PATTERN", channels_,
                   "May use these pub/sub channels, and no others; can be repeated");
    flags.on("--no-channels", no_channels_, "May use no pub/sub channel");
    flags.on("--default-channels", change_.default_channels,
             "May use all channels if it has a whole Redis database");
    flags.on("--admin", admin_, "May do everything");
    flags.on("--no-admin", no_admin_, "Revoke that");
    rate_given_ = flags.number("--rate", rate_, 0, 1'000'000'000,
                               "Requests per second at each node; 0: no limit [0]");
    flags.on("--new-password", asks_, "Ask for the user's password, as add does by itself");
    file_given_ = flags.text("--new-password-file", "FILE", file_,
                             "Take it from the first line of a file, or of standard input (-)");
    flags.on("--no-password", change_.no_password, "The user authenticates by certificate only");
  }

  absl::Status check(const Options&) override {
    if (change_.name.empty() != (action_ == "ls"))
      return misused(action_ == "ls"        ? "takes no name"
                     : action_ == "restore" ? "needs the file of a backup"
                                            : "needs a name");
    const int passwords = asks_ + file_given_.given() + change_.no_password;
    const bool has_rights = !reads_.empty() || !writes_.empty();
    const int channels = !channels_.empty() + no_channels_ + change_.default_channels;
    const bool changes = passwords > 0 || channels > 0 || has_rights || no_rights_ || admin_ ||
                         no_admin_ || rate_given_.given();
    if (changes && action_ != "add" && action_ != "set")
      return misused("takes no permissions, rate or password; kv user set changes them");
    if (!changes && action_ == "set")
      return misused("needs something to change; see kv user --help");
    if (passwords > 1)
      return misused("takes one of --new-password, --new-password-file and --no-password");
    if (admin_ && no_admin_) return misused("takes --admin or --no-admin, not both");
    if (has_rights && no_rights_)
      return misused("takes --no-permissions or --read and --write, not both");
    if (channels > 1)
      return misused("takes one of --channel, --no-channels and --default-channels");
    if (!channels_.empty() || no_channels_) change_.channels = channels_;
    if (admin_ && change_.channels.has_value())
      return misused("cannot limit the channels of an admin: leave out --admin");
    if (admin_ || no_admin_) change_.admin = admin_;
    if (rate_given_.given()) change_.requests_per_s = static_cast<std::uint32_t>(rate_);
    if (has_rights || no_rights_) change_.rights.emplace();
    absl::Status status = add_rights(writes_, true);
    status.Update(add_rights(reads_, false));
    return status;
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const ExitCode code = action_ == "ls"   ? list_users(options, client, console)
                          : action_ == "rm" ? remove(options, client, console)
                          : action_ == "restore"
                              ? restore_users(change_.name, options, client, console)
                              : set(options, client, console);
    return finish_output(code, options.output, console);
  }

 private:
  absl::Status misused(absl::string_view how) const {
    return absl::InvalidArgumentError(absl::StrCat("user ", action_, " ", how));
  }

  absl::Status add_rights(const std::vector<std::string>& texts, bool write) {
    for (const std::string& text : texts) {
      absl::StatusOr<client::Right> right = parse_right(text, write);
      if (!right.ok()) return right.status();
      change_.rights->push_back(*std::move(right));
    }
    return absl::OkStatus();
  }

  ExitCode set(const Options& options, client::Client& client, Console& console) {
    const bool is_new = action_ == "add";
    if (asks_ || file_given_.given() || (is_new && !change_.no_password)) {
      absl::StatusOr<std::string> password = new_password(change_.name, file_, console);
      if (!password.ok()) return report_usage(password.status(), options.output, console);
      change_.password = *std::move(password);
    }
    const auto user = is_new ? client.add_user(change_, user_options(options))
                             : client.change_user(change_, user_options(options));
    if (!user.ok()) return report_about_user(user.failure(), options, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line(user_json(*user));
    else
      console.err << "ok " << user->name << ": " << permissions_text(user->permissions) << "\n";
    return kOk;
  }

  ExitCode remove(const Options& options, client::Client& client, Console& console) const {
    if (const auto failure = client.remove_user(change_.name, user_options(options));
        failure.has_value())
      return report_about_user(*failure, options, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line({{"name", change_.name}, {"removed", true}});
    else
      console.err << "ok " << change_.name << " is removed\n";
    return kOk;
  }

  std::string action_;
  client::UserChange change_;
  std::vector<std::string> reads_;
  std::vector<std::string> writes_;
  std::vector<std::string> channels_;
  std::string file_;
  std::uint64_t rate_ = 0;
  bool no_rights_ = false;
  bool no_channels_ = false;
  bool admin_ = false;
  bool no_admin_ = false;
  bool asks_ = false;
  Flag rate_given_;
  Flag file_given_;
};

}  // namespace

CommandEntry user_command() {
  constexpr const char* kHelp = R"help(
  add NAME      a new user; exit code 8 if there is one
  set NAME      changes what the flags name; exit code 1 if there is none.
                --read and --write together replace all key permissions,
                and --channel replaces all channels
  ls            all users; with -o json a line each: name, has_password, admin,
                rights[] (bucket, prefix, write), requests_per_s, all_channels,
                and channels[] if it is limited to some
  rm NAME       its password and its certificates no longer authenticate it
  restore FILE  adds the users of a backup (kv export --all) that are not there,
                and requires authentication if the backup's cluster did

All of them are for admins. Until kv login required, anonymous clients may do
everything, including adding the first user. docs/security.md shows the steps.

The bucket '*' means every bucket. The databases of Redis clients are the buckets
redis0, redis1 and so on. In a prefix, \xNN stands for any byte.

All Redis databases share the pub/sub channels. Without --channel, a user who may
read a whole database hears all of them. A pattern is a glob, as in PSUBSCRIBE.

A change is answered when most nodes have it; with --level all, when all have.

Examples
  kv user add root --admin
  kv user add ada --write carts --read profiles/eu:
  kv user add shop --write carts --rate 1000 --new-password-file shop.password
  kv user add mail --write redis0/mail: --channel 'mail:*'
  kv user set ada --new-password
)help";
  return {"user", "Add, change, list and remove users", kHelp, make_command<UserCommand>};
}

}  // namespace kv::cli

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <system_error>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/lock/guarded.h"
#include "client/cli/commands/lock/value_file.h"
#include "kv/lock.h"

namespace kv::cli {
namespace {

class LockCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.text("NAME", "", name_, "The lock's key").required();
    flags.list("COMMAND", command_, "After --: a program and its arguments");
    holder_flags_ = {
        flags.duration("--ttl", ttl_, "How long a holder that died keeps it, 1s to 24h [30s]"),
        flags.duration("--wait", wanted_.wait,
                       "How long to wait if the lock is held; 0s: do not wait [no limit]"),
        flags.on("--fair", wanted_.fair, "Wait in a queue: first come, first served"),
        flags.duration("--min-hold", wanted_.min_hold,
                       "Nobody gets it sooner after it was taken, up to 24h [0s]"),
        flags.text("--value", "VALUE", wanted_.value, "Publish this while holding it"),
        flags.text("--value-file", "FILE", value_file_, "Publish this file, and each change of it"),
        flags.duration("--linger", linger_,
                       "How long to wait for what COMMAND leaves running [10s]")};
    flags.on("--show", shows_, "Only print the holder's published value");
    flags.on("--watch", watches_, "Only print the holder and its value whenever they change");
  }

  absl::Status check(const Options& options) override {
    if (shows_ && watches_) return absl::InvalidArgumentError("give --show or --watch, not both");
    if (shows_ || watches_)
      return command_.empty() && std::ranges::none_of(holder_flags_, &Flag::given)
                 ? absl::OkStatus()
                 : absl::InvalidArgumentError(
                       "--show and --watch do not take the lock: give only its NAME");
    if (!wanted_.value.empty() && !value_file_.empty())
      return absl::InvalidArgumentError("give --value or --value-file, not both");
    // Otherwise kv would take flags that are meant for the command.
    const auto dashes = std::find(options.arguments.begin(), options.arguments.end(), "--");
    if (command_.empty() || options.arguments.end() - dashes <= std::ssize(command_))
      return absl::InvalidArgumentError("lock takes a command after --: kv lock NAME -- COMMAND");
    if (options.arguments.end() - dashes > std::ssize(command_) + 1)
      return absl::InvalidArgumentError("the lock's name comes before --: kv lock NAME -- COMMAND");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    wanted_.timeout = options.timeout;
    if (!options.bucket.empty() && options.bucket != "default") wanted_.bucket = options.bucket;
    if (shows_) return show(options, client, console);
    if (watches_) return watch(options, client, console);
    if (!value_file_.empty()) {
      const absl::StatusOr<std::string> value = read_value_file(value_file_);
      if (!value.ok()) return report_usage(value.status(), options.output, console);
      wanted_.value = *value;
    }
    return hold(options, client, console);
  }

 private:
  using Holder = std::optional<client::LockHolder>;

  static std::string json_line(const Holder& holder) {
    Json json;
    json["held"] = holder.has_value();
    if (holder.has_value()) {
      add_bytes(json, "holder", holder->name, false);
      add_bytes(json, "value", holder->value, false);
    }
    return to_line(json);
  }

  ExitCode show(const Options& options, client::Client& client, Console& console) const {
    const client::Result<Holder> found = client::Lock::holder(client, name_, wanted_);
    if (!found.ok()) return report(found.failure(), false, options.output, console);
    const Holder& holder = *found;
    if (options.output == OutputFormat::kJson)
      console.out << json_line(holder);
    else if (holder.has_value())
      print_exactly(holder->value, console);
    else
      console.err << remark_line("nobody holds the lock", options.output);
    return finish_output(holder.has_value() ? kOk : kNotFound, options.output, console);
  }

  ExitCode watch(const Options& options, client::Client& client, Console& console) const {
    const auto print = [&](const Holder& holder) {
      if (options.output == OutputFormat::kJson)
        console.out << json_line(holder);
      else if (holder.has_value())
        console.out << shown(holder->name, false) << "\t" << shown(holder->value, false) << "\n";
      else
        console.out << "-\n";
      return console.out.flush().good();
    };
    const auto failure = client::Lock::watch(client, name_, print, wanted_);
    if (failure.has_value()) return report(*failure, false, options.output, console);
    return finish_output(kOk, options.output, console);
  }

  ExitCode hold(const Options& options, client::Client& client, Console& console) {
    std::stop_source giving_up;
    auto lock = take(options, client, console, giving_up);
    if (giving_up.stop_requested()) return kInterrupted;
    if (!lock.ok()) {
      const ExitCode code = report(lock.failure(), true, options.output, console);
      return code == kCondition && wanted_.wait.count() > 0 ? kTimedOut : code;
    }
    console.out.flush();
    const std::optional<GuardReport> told = run_command(**lock, options, console);
    if (told.has_value()) return finish(*told, (*lock)->release(), options, console);
    // So that the next holder waits for the time to live.
    if (console.is_process) static_cast<void>(lock.value().release());
    return lost(
        "the process that guards the command was killed, and the command with it; what "
        "that had started may still run",
        options, console);
  }

  std::optional<GuardReport> run_command(client::Lock& lock, const Options& options,
                                         Console& console) const {
    constexpr std::chrono::milliseconds kLongestGrace{10'000};
    std::jthread publisher;
    if (!value_file_.empty())
      publisher = follow_value_file(value_file_, wanted_.value, lock, options.output, console);
    return run_guarded(command_, lock, std::min(ttl_ / 5, kLongestGrace), linger_);
  }

  client::Result<std::unique_ptr<client::Lock>> take(const Options& options, client::Client& client,
                                                     Console& console,
                                                     std::stop_source& stop) const {
    client::LockOptions wanted = wanted_;
    wanted.stop = stop.get_token();
    wanted.on_wait = [&](const std::string& holder) {
      console.err << remark_line("waiting for the lock, which is held by " + shown(holder, false),
                                 options.output);
    };
    const Interrupt interrupt;
    auto taking = std::async(std::launch::async,
                             [&] { return client::Lock::take(client, name_, ttl_, wanted); });
    for (bool is_done = false; !is_done;) {
      is_done = taking.wait_for(std::chrono::milliseconds(50)) == std::future_status::ready;
      if (interrupt.seen()) stop.request_stop();
    }
    return taking.get();
  }

  ExitCode finish(const GuardReport& told, const std::optional<client::Failure>& unreleased,
                  const Options& options, Console& console) {
    if (told.end == GuardReport::End::kNotStarted) {
      report_usage(
          absl::InvalidArgumentError(absl::StrCat("cannot run ", command_.front(), ": ",
                                                  std::generic_category().message(told.code))),
          options.output, console);
      return told.code == ENOENT ? kNoSuchProgram : kCannotRun;
    }
    const bool is_lost = unreleased.has_value() && unreleased->code == absl::StatusCode::kAborted;
    const std::string why = unreleased.has_value() ? unreleased->message : "";
    if (told.end == GuardReport::End::kByGuard)
      return lost(absl::StrCat("the command was ended, because ",
                               is_lost ? "" : "the lock was not renewed in time",
                               is_lost || why.empty() ? "" : ": ", why),
                  options, console);
    if (is_lost)
      return lost(absl::StrCat("the command has ended with exit code ", told.code, ", but ", why),
                  options, console);
    if (told.has_ended_others)
      console.err << remark_line(
          "the command left processes running, and kv terminated them: their output may be "
          "incomplete. To wait longer for them: --linger",
          options.output);
    if (unreleased.has_value())
      console.err << remark_line("the lock stays until it expires: " + why, options.output);
    return foreign_code(told.code);
  }

  static ExitCode lost(const std::string& why, const Options& options, Console& console) {
    report({.code = absl::StatusCode::kAborted, .message = why}, false, options.output, console);
    return kLockLost;
  }

  std::string name_;
  std::vector<std::string> command_;
  std::chrono::milliseconds ttl_{30'000};
  std::chrono::milliseconds linger_{10'000};
  client::LockOptions wanted_{.wait = client::kWaitForever};
  std::string value_file_;
  std::vector<Flag> holder_flags_;
  bool shows_ = false;
  bool watches_ = false;
};

}  // namespace

CommandEntry lock_command() {
  constexpr const char* kHelp = R"help(
Takes the lock, runs COMMAND, and releases the lock when it has ended. Meanwhile
kv renews the lock whenever a third of --ttl has passed. The lock is a key in a
bucket of policy strict: "locks", unless --bucket or KV_BUCKET names another
than "default". Locks of one name in two buckets are two locks.

COMMAND finds a fencing token in KV_FENCE: a number greater than that of every
earlier holder. The resource that it writes to should reject smaller tokens:
docs/strict.md.

Waiters with --fair get the lock in the order of their arrival. Those without it
can overtake them. --min-hold keeps the lock taken after kv has ended. With
--wait 0s, a job that cron starts on several machines then runs once.

--show prints what the holder has published with --value or --value-file, up to
64 KiB. Exit code 1: nobody holds the lock. --watch prints a line for each
change: the holder, a tab and the value, or "-" for nobody. With -o json, both
print held, holder and value.

If the lock cannot be renewed, somebody changes its key, or kv is killed or
stopped, COMMAND and all that it has started get SIGTERM. A fifth of --ttl later
(at most 10s), and before the lock expires, they get SIGKILL.

When COMMAND exits, kv keeps the lock until the processes that it leaves running
have exited too, such as a gzip that still writes its output. After --linger kv
terminates them in the same way, and says so.

COMMAND has the terminal and the standard input and output of kv. Signals to kv
(HUP, INT, QUIT, TERM, USR1, USR2) are passed on to it. After INT, QUIT or TERM,
kv terminates what COMMAND leaves running without waiting for --linger.

The exit code is that of COMMAND, or 128 plus the signal that ended it. Or:
  2 to 6    the lock could not be taken (kv --help); 5: there is no majority
  8, 9      another has it: with --wait 0s, or after a longer wait
  10        the lock was lost while COMMAND ran
  126, 127  COMMAND cannot be run, or is not found

Examples
  kv bucket create locks --policy strict
  kv lock nightly --ttl 30s -- ./nightly.sh
  kv lock deploy --wait 0s -- sh -c 'echo "my token is $KV_FENCE"'
  kv lock report --wait 0s --min-hold 5m -- ./report.sh
  kv lock leader --fair --value web1:8080 -- ./serve.sh
  kv lock leader --show
  kv --bucket locks get nightly          who has it
)help";
  return {"lock", "Run a program while holding a lock", kHelp, make_command<LockCommand>};
}

}  // namespace kv::cli

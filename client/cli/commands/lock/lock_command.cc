#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <system_error>

#include "client/cli/commands/command.h"
#include "client/cli/commands/interrupt.h"
#include "client/cli/commands/lock/guarded.h"
#include "client/cli/commands/output.h"
#include "kv/lock.h"

namespace kv::cli {
namespace {

class LockCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.text("NAME", "", name_, "The lock's key").required();
    flags.list("COMMAND", command_, "After --: a program and its arguments");
    flags.duration("--ttl", ttl_, "How long a holder that died keeps it, 1s to 24h [30s]");
    flags.duration("--wait", wait_,
                   "How long to wait if the lock is held; 0s: do not wait [no limit]");
    flags.duration("--linger", linger_, "How long to wait for what COMMAND leaves running [10s]");
  }

  absl::Status check(const Options& options) override {
    // Otherwise kv would take flags that are meant for the command.
    const auto dashes = std::find(options.arguments.begin(), options.arguments.end(), "--");
    if (command_.empty() || options.arguments.end() - dashes <= std::ssize(command_))
      return absl::InvalidArgumentError("lock takes a command after --: kv lock NAME -- COMMAND");
    if (options.arguments.end() - dashes > std::ssize(command_) + 1)
      return absl::InvalidArgumentError("the lock's name comes before --: kv lock NAME -- COMMAND");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    std::stop_source giving_up;
    auto lock = take(options, client, console, giving_up);
    if (giving_up.stop_requested()) return kInterrupted;
    if (!lock.ok()) {
      const ExitCode code = report(lock.failure(), true, options.output, console);
      return code == kCondition && wait_.count() > 0 ? kTimedOut : code;
    }
    console.out.flush();
    constexpr std::chrono::milliseconds kLongestGrace{10'000};
    const std::optional<GuardReport> told =
        run_guarded(command_, **lock, std::min(ttl_ / 5, kLongestGrace), linger_);
    if (told.has_value()) return finish(*told, (*lock)->release(), options, console);
    // So that the next holder waits for the time to live.
    if (console.is_process) static_cast<void>(lock.value().release());
    return lost(
        "the process that guards the command was killed, and the command with it; what "
        "that had started may still run",
        options, console);
  }

 private:
  client::Result<std::unique_ptr<client::Lock>> take(const Options& options, client::Client& client,
                                                     Console& console,
                                                     std::stop_source& stop) const {
    client::LockOptions wanted{.wait = wait_, .timeout = options.timeout, .stop = stop.get_token()};
    if (!options.bucket.empty() && options.bucket != "default") wanted.bucket = options.bucket;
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
  std::chrono::milliseconds wait_ = client::kWaitForever;
  std::chrono::milliseconds linger_{10'000};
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
  kv --bucket locks get nightly          who has it
)help";
  return {"lock", "Run a program while holding a lock", kHelp, make_command<LockCommand>};
}

}  // namespace kv::cli

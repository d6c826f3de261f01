#include "client/cli/commands/lock/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "client/cli/commands/lock/descendants.h"
#include "client/src/lock/lease.h"

namespace kv::cli {
namespace {

// If that fails, errno goes to `failures`.
[[noreturn]] void become_command(const GuardTask& task, pid_t guard, int failures) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != guard) ::_exit(1);
  // One that has come already is for the command, not for a handler of kv.
  for (int number = 1; number < SIGRTMIN; ++number)
    if (::signal(number, SIG_DFL) == SIG_IGN) ::signal(number, SIG_IGN);
  ::sigprocmask(SIG_SETMASK, &task.blocked, nullptr);
  ::execvpe(task.arguments[0], task.arguments, task.environment);
  const int error = errno;
  [[maybe_unused]] const ssize_t written = ::write(failures, &error, sizeof error);
  ::_exit(1);
}

class Guard {
 public:
  explicit Guard(const GuardTask& task) : task_(task), until_(task.until) {}

  GuardReport run() {
    if (const int error = start(); error != 0) {
      ::wait(nullptr);
      return {GuardReport::End::kNotStarted, error};
    }
    while (reap()) {
      take_orders();
      const Time now = client::since_boot();
      const bool is_lock_ending = !has_kv_ || now >= until_ - task_.grace;
      const bool has_lingered = command_ == 0 && now >= lingers_until_;
      if (!is_ending_ && (is_lock_ending || has_lingered)) begin_end(now, is_lock_ending);
      if (now >= until_) signal_all(SIGKILL);  // again and again: one may just have been started
      wait(until_ - now - (is_ending_ ? Time(0) : task_.grace));
    }
    return report_;
  }

 private:
  using Time = std::chrono::milliseconds;

  // Returns errno.
  int start() {
    ::prctl(PR_SET_NAME, "lock-guard");  // who ends every kv by name does not mean this one
    ::signal(SIGCHLD, SIG_DFL);
    std::array<int, 2> failures{};
    if (::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 || ::pipe2(failures.data(), O_CLOEXEC) != 0)
      return errno;
    const pid_t guard = ::getpid();
    command_ = ::fork();
    if (command_ < 0) return errno;
    if (command_ == 0) become_command(task_, guard, failures[1]);
    // In another group of the same session, the command's end could orphan the group of kv, and bring SIGHUP to all in it.
    ::setsid();
    ::close(failures[1]);
    if (int error = 0; ::read(failures[0], &error, sizeof error) > 0) return error;
    // Else a connection that kv closes would stay open.
    const auto own = static_cast<unsigned>(task_.socket);
    if (own > 0) ::close_range(0, own - 1, 0);
    ::close_range(own + 1, ~0U, 0);
    sigset_t child{};
    sigaddset(&child, SIGCHLD);
    ended_ = ::signalfd(-1, &child, SFD_NONBLOCK);
    return 0;
  }

  // False: no process is left.
  bool reap() {
    while (true) {
      int status = 0;
      const pid_t ended = ::waitpid(-1, &status, WNOHANG);
      if (ended <= 0) return ended == 0;
      if (ended != command_) continue;
      report_.code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
      command_ = 0;
      if (!is_told_to_end_) lingers_until_ = client::since_boot() + task_.linger;
    }
  }

  void take_orders() {
    while (has_kv_) {
      GuardOrder order;
      const ssize_t size = ::recv(task_.socket, &order, sizeof order, MSG_DONTWAIT);
      if (size < 0 && errno == EAGAIN) return;
      has_kv_ = size > 0;
      if (!is_ending_) until_ = std::max(until_, Time(order.until_ms));
      if (order.signal != 0) pass_on(static_cast<int>(order.signal));
    }
  }

  void pass_on(int number) {
    if (command_ != 0) ::kill(command_, number);
    // Programs take these for an order to reload or to report.
    if (number == SIGHUP || number == SIGUSR1 || number == SIGUSR2) return;
    is_told_to_end_ = true;
    lingers_until_ = {};
  }

  void begin_end(Time now, bool is_lock_ending) {
    is_ending_ = true;
    if (is_lock_ending) report_.end = GuardReport::End::kByGuard;
    report_.has_ended_others = command_ == 0;
    if (now >= until_) return;
    until_ = std::min(until_, now + task_.grace);
    signal_all(SIGTERM);
    signal_all(SIGCONT);
  }

  void signal_all(int number) const {
    if (!signal_descendants(::getpid(), number) && command_ != 0)
      ::kill(command_, number);  // there is no /proc
  }

  // Never for long, since poll() does not count the time that the machine sleeps.
  void wait(Time longest) const {
    std::array<pollfd, 2> events = {
        {{.fd = has_kv_ ? task_.socket : -1, .events = POLLIN, .revents = 0},
         {.fd = ended_, .events = POLLIN, .revents = 0}}};
    const Time time = longest > Time(0) ? std::min(longest, Time(200)) : Time(50);
    ::poll(events.data(), events.size(), static_cast<int>(time.count()));
    for (signalfd_siginfo seen{}; ::read(ended_, &seen, sizeof seen) > 0;) continue;
  }

  const GuardTask& task_;
  Time until_;
  Time lingers_until_{};
  pid_t command_ = 0;  // 0: it has ended
  int ended_ = -1;     // readable when a child has
  bool has_kv_ = true;
  bool is_ending_ = false;
  bool is_told_to_end_ = false;  // by a signal: what the command leaves is not waited for
  GuardReport report_;
};

}  // namespace

void run_guard(const GuardTask& task) {
  const GuardReport report = Guard(task).run();
  ::send(task.socket, &report, sizeof report, MSG_NOSIGNAL);
  // To close a socket with orders that are unread would make an error of the report.
  for (GuardOrder order; ::recv(task.socket, &order, sizeof order, 0) > 0;) continue;
  ::_exit(0);
}

}  // namespace kv::cli

#include "client/cli/commands/lock/guarded.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <string_view>

#include "client/src/lock/lease.h"

namespace kv::cli {
namespace {

std::atomic<int> guard_socket{-1};

void tell_guard(const GuardOrder& order) {
  ::send(guard_socket, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void pass_on(int number, siginfo_t* info, void*) {
  // The keys of a terminal have reached the command already.
  if (info->si_code == SI_KERNEL && number != SIGHUP) return;
  const int before = errno;
  tell_guard({.signal = number});
  errno = before;
}

// Signals go to the command, but those that are ignored, as by nohup.
class PassingOn {
 public:
  explicit PassingOn(int socket) {
    guard_socket = socket;
    struct sigaction action {};
    action.sa_sigaction = pass_on;
    action.sa_flags = SA_SIGINFO | SA_RESTART;
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
      ::sigaction(kSignals[i], nullptr, &before_[i]);
      if (before_[i].sa_handler != SIG_IGN) ::sigaction(kSignals[i], &action, nullptr);
    }
  }
  ~PassingOn() {
    for (std::size_t i = 0; i < kSignals.size(); ++i)
      ::sigaction(kSignals[i], &before_[i], nullptr);
  }
  PassingOn(const PassingOn&) = delete;
  PassingOn& operator=(const PassingOn&) = delete;

 private:
  static constexpr std::array kSignals = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
  std::array<struct sigaction, kSignals.size()> before_{};
};

std::vector<std::string> environment_with_fence(std::uint64_t fence) {
  std::vector<std::string> all = {"KV_FENCE=" + std::to_string(fence)};
  for (char** entry = environ; *entry != nullptr; ++entry)
    if (!std::string_view(*entry).starts_with("KV_FENCE=")) all.emplace_back(*entry);
  return all;
}

std::vector<char*> for_exec(std::vector<std::string>& texts) {
  std::vector<char*> pointers(texts.size() + 1);
  for (std::size_t i = 0; i < texts.size(); ++i) pointers[i] = texts[i].data();
  return pointers;
}

// The clock is read first: a delay between the two must not make it later.
std::chrono::milliseconds held_until(const client::Lock& lock) {
  const std::chrono::milliseconds now = client::since_boot();
  return now + lock.time_left();
}

pid_t start_guard(GuardTask task) {
  sigset_t all{};
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &task.blocked);
  const pid_t guard = ::fork();
  if (guard == 0) {
    ::close(guard_socket);
    run_guard(task);
  }
  ::pthread_sigmask(SIG_SETMASK, &task.blocked, nullptr);
  return guard;
}

std::optional<GuardReport> await_report(const client::Lock& lock) {
  constexpr int kTellEveryMs = 100;
  pollfd answer{.fd = guard_socket, .events = POLLIN, .revents = 0};
  while (::poll(&answer, 1, kTellEveryMs) <= 0) {
    if (lock.is_held())
      tell_guard({.until_ms = held_until(lock).count()});
    else
      ::shutdown(guard_socket, SHUT_WR);
  }
  GuardReport told;
  if (::recv(guard_socket, &told, sizeof told, 0) <= 0) return std::nullopt;
  return told;
}

}  // namespace

std::optional<GuardReport> run_guarded(std::vector<std::string> command, const client::Lock& lock,
                                       std::chrono::milliseconds grace,
                                       std::chrono::milliseconds linger) {
  if (!lock.is_held()) return GuardReport{.end = GuardReport::End::kByGuard};
  std::vector<std::string> environment = environment_with_fence(lock.fence());
  const std::vector<char*> argv = for_exec(command);
  const std::vector<char*> envp = for_exec(environment);
  std::array<int, 2> sockets{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0)
    return GuardReport{GuardReport::End::kNotStarted, errno};
  const PassingOn signals(sockets[0]);
  const pid_t guard = start_guard({.socket = sockets[1],
                                   .arguments = argv.data(),
                                   .environment = envp.data(),
                                   .until = held_until(lock),
                                   .grace = grace,
                                   .linger = linger});
  std::optional<GuardReport> told = GuardReport{GuardReport::End::kNotStarted, errno};
  ::close(sockets[1]);
  if (guard > 0) told = await_report(lock);
  ::close(guard_socket.exchange(-1));
  if (guard > 0) ::waitpid(guard, nullptr, 0);
  return told;
}

}  // namespace kv::cli

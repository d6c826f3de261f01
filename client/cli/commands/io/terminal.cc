#include "client/cli/commands/io/terminal.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <thread>

namespace kv::cli {
namespace {

termios original{};
std::atomic<bool> is_changed{false};

bool is_in_foreground() { return ::tcgetpgrp(STDIN_FILENO) == ::getpgrp(); }

}  // namespace

std::size_t terminal_width(std::size_t otherwise) {
  for (const int descriptor : {STDOUT_FILENO, STDERR_FILENO}) {
    winsize size{};
    if (::ioctl(descriptor, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) return size.ws_col;
  }
  return otherwise;
}

void restore_terminal() {
  if (is_changed.exchange(false)) ::tcsetattr(STDIN_FILENO, TCSANOW, &original);
}

HiddenInput::HiddenInput() {
  struct sigaction action {};
  action.sa_handler = [](int number) {
    restore_terminal();
    ::signal(number, SIG_DFL);
    ::raise(number);
  };
  ::sigaction(SIGINT, &action, &old_interrupt_);
  if (!is_in_foreground() || ::tcgetattr(STDIN_FILENO, &original) != 0) return;
  termios now = original;
  now.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  is_changed = true;
  ::tcsetattr(STDIN_FILENO, TCSANOW, &now);
}

HiddenInput::~HiddenInput() {
  restore_terminal();
  ::sigaction(SIGINT, &old_interrupt_, nullptr);
}

Keyboard::Keyboard(const Console& console) {
  // A process in the background would be stopped.
  if (!console.in_is_terminal || !console.out_is_terminal || !is_in_foreground()) return;
  if (::tcgetattr(STDIN_FILENO, &original) != 0) return;
  termios now = original;
  now.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
  is_changed = true;
  is_open_ = ::tcsetattr(STDIN_FILENO, TCSANOW, &now) == 0;
}

Keyboard::~Keyboard() { restore_terminal(); }

std::optional<char> Keyboard::next(std::chrono::milliseconds wait) {
  wait = std::max(wait, std::chrono::milliseconds(0));
  if (!is_open_ || !is_in_foreground()) {
    std::this_thread::sleep_for(wait);
    return std::nullopt;
  }
  pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
  char key = 0;
  if (::poll(&input, 1, static_cast<int>(wait.count())) <= 0) return std::nullopt;
  if (::read(STDIN_FILENO, &key, 1) == 1) return key;
  is_open_ = false;  // the terminal has gone
  return std::nullopt;
}

}  // namespace kv::cli

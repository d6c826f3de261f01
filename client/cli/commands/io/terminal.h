// The terminal of the process: its width, and single keys that a person presses.
#pragma once

#include <signal.h>

#include <chrono>
#include <cstddef>
#include <optional>

#include "client/cli/commands/io/console.h"

namespace kv::cli {

// `otherwise`: if there is no terminal, or it does not say.
std::size_t terminal_width(std::size_t otherwise);

// While one exists, keys arrive at once and are not shown. One at a time. Without a terminal, or in the background of one, no key
// ever comes.
class Keyboard {
 public:
  explicit Keyboard(const Console& console);
  ~Keyboard();
  Keyboard(const Keyboard&) = delete;
  Keyboard& operator=(const Keyboard&) = delete;

  // The next key; none: that time has passed, or a signal came.
  std::optional<char> next(std::chrono::milliseconds wait);

 private:
  bool is_open_ = false;
};

// While one exists, the lines that a person types are not shown. Not together with a Keyboard.
class HiddenInput {
 public:
  HiddenInput();
  ~HiddenInput();
  HiddenInput(const HiddenInput&) = delete;
  HiddenInput& operator=(const HiddenInput&) = delete;

 private:
  struct sigaction old_interrupt_ {};
};

// The terminal as it was before either. A signal handler may call it.
void restore_terminal();

}  // namespace kv::cli

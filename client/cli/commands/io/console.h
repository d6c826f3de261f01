// Where a command reads and writes. The three streams outlive the command; nothing else is shared
// with the process, so that tests can run commands on streams of their own.
#pragma once

#include <chrono>
#include <cstddef>
#include <istream>
#include <ostream>
#include <string>
#include <vector>

#include "kv/client.h"

namespace kv::cli {

// A client that serves many commands, one after another, and whom it asks.
struct KeptClient {
  std::vector<std::string> endpoints;
  client::Client& client;
  std::chrono::steady_clock::duration
      took{};  // the last command, from its first request to its last
  client::Credentials credentials{};
  std::string region{};
};

struct Console {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  bool out_is_terminal = false;
  bool err_is_terminal = false;
  std::size_t width = 80;  // columns of the terminal, if there is one
  // The process ends with the command, so that what the system cleans up anyway need not be taken down.
  bool is_process = false;
  bool in_is_terminal = false;
  KeptClient* kept = nullptr;  // of a shell; null: each command makes its own
};

}  // namespace kv::cli

// The sequential client: it sends one generated operation after another, and has each answer judged.
#pragma once

#include <functional>

#include "jepsen-style-tests/checkers/sequential/generator.h"

namespace kv::sequential {

// Waits for the operation's pause, sends it, and returns the answer. It keeps the session.
using Transport = std::function<Answer(const Operation&)>;

struct Report {
  std::vector<std::string> transcript;  // a line for each operation
  std::size_t served = 0;               // operations whose answer said something about the data
  std::string violation;                // empty if all was right
};

// Stops at the first wrong answer. It is also a violation if the cluster serves too few operations.
Report run_client(const std::vector<Step>& steps, const Settings& settings, const Transport& send);

}  // namespace kv::sequential

// Conditions that last, such as a peer with another configuration that tries to connect three times a second: each is logged when
// it begins, when it changes, and when it ends; not each time that it is met.
//
// Thread-safe.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "node/base/mutex.h"

namespace kv::log {

class Lasting {
 public:
  using Clock = std::chrono::steady_clock;

  // What has not been met for so long has ended without a word, and is news when it is met again.
  static constexpr std::chrono::minutes kForgetAfter{1};

  // Logs `text` as a warning, unless that is what was said of `what` last and it still lasts.
  void met(const std::string& what, const std::string& text, Clock::time_point now = Clock::now());

  // Logs `text` if `what` had been met.
  void ended(const std::string& what, const std::string& text);

 private:
  static constexpr std::size_t kMost = 128;  // names may come from outside

  struct Condition {
    std::string text;
    Clock::time_point met_at;
  };

  Mutex mutex_;
  std::map<std::string, Condition> conditions_ ABSL_GUARDED_BY(mutex_);  // by what
};

}  // namespace kv::log

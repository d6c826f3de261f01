// Bounds the bytes that Redis clients have sent and that are not answered yet. A client is not read
// from while the budget is used up; its bytes wait on its own machine. One client may always
// continue, or all could wait for each other in the midst of their commands. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace kv {

class InputBudget {
 public:
  void set_limit(std::size_t bytes) { limit_ = bytes; }
  bool is_full() const { return held_ > limit_; }
  // What one client may send before it reads its answers.
  std::size_t most_unread() const { return 4 * limit_; }

  // `client`, which is not 0, held so many bytes, and now holds so many.
  void change(std::uint64_t client, std::size_t before, std::size_t now) {
    held_ += now - before;
    if (now <= kAlways) favoured_.compare_exchange_strong(client, 0);
  }

  bool has_more_for(std::uint64_t client, std::size_t held) {
    if (held <= kAlways || held_ <= limit_) return true;
    std::uint64_t nobody = 0;
    return favoured_.compare_exchange_strong(nobody, client) || nobody == client;
  }

 private:
  static constexpr std::size_t kAlways = 64 * 1024;  // of each client

  std::atomic<std::size_t> limit_{SIZE_MAX / 4};
  std::atomic<std::size_t> held_{0};
  std::atomic<std::uint64_t> favoured_{0};  // 0: nobody
};

}  // namespace kv

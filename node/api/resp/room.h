// How much of what Redis clients have sent is held at once, until it has been answered. Who finds no room is not read from until there is
// some; its bytes wait on its own machine. One client may always go on, or all could wait for each other in the midst of their commands.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace kv {

class RedisRoom {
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

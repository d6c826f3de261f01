// The bytes that the source sends to a replica. A thread moves them to a temporary file as they
// come, because Redis disconnects a replica that reads slowly.
#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <exception>
#include <mutex>
#include <thread>
#include "client/cli/commands/migrate/dialogue.h"

namespace kv::cli::migrate {

class Feed : public PieceBuffer {
 public:
  Feed(std::unique_ptr<Link> link, const Dialogue& dialogue);
  ~Feed() override;

  // True also after a failure: reading throws it, once all earlier bytes are read.
  bool wait_for_bytes(std::chrono::milliseconds most);
  // The number of bytes that have arrived and are not read yet.
  std::int64_t unread() { return std::max<std::int64_t>(in_avail(), 0) + written_ - read_; }

 private:
  bool receive();  // returns false if the source has fallen silent
  std::string next_piece() override;

  const std::unique_ptr<Link> link_;  // the thread's
  const Dialogue& dialogue_;
  int file_ = -1;
  std::int64_t freed_ = 0;  // positions in the file, like the next two
  std::atomic<std::int64_t> read_ = 0;
  std::atomic<std::int64_t> written_ = 0;
  std::atomic<bool> is_stopping_ = false;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::exception_ptr failure_;
  std::thread thread_;
};

}  // namespace kv::cli::migrate

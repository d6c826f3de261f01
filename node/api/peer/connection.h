// A TCP connection that carries frames (node/messages/frames.h) both ways.
//
// send() writes from the thread that calls it, as far as the kernel takes it; the rest goes as soon as it does. What waits is
// bounded (send_queues.h). Thread-safe; handlers are called on the thread of the io_context, one at a time.
//
// After close() nothing begins: what has come by then, and what a read brings that was complete, is dropped.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/peer/send_queues.h"
#include "node/base/mutex.h"
#include "node/messages/frames.h"
#include "node/runtime/tls/stream.h"

namespace kv {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  struct Handlers {
    // All frames that one read has brought; none, if it has brought a part of one. They die with the call.
    std::function<void(const std::vector<Frame>& frames)> on_frames;
    // Exactly once, and last.
    std::function<void(std::string reason)> on_closed;
    // What begins with these bytes is no frame; on_closed follows.
    std::function<void(std::string_view bytes)> on_foreign = [](std::string_view) {};
  };

  // `socket` is connected. It breaks by itself once the other side has acknowledged nothing for
  // `silence_ms` of what it was sent; 0: as long as TCP goes on trying.
  // `tls_stream`: has shaken hands; null: the connection is plain. `queues`: null for a limit of its own.
  Connection(boost::asio::ip::tcp::socket socket, std::int64_t silence_ms,
             std::unique_ptr<tls::Stream> tls_stream = nullptr,
             std::shared_ptr<SendQueues> queues = nullptr);

  void start(Handlers handlers);

  void send(std::string_view frames);
  void send_first(std::string_view frames);  // before all that waits
  void close(std::string reason);            // on_closed follows

 private:
  void read();
  void handle_read(std::size_t bytes);
  void handle_frames();
  void write_when_possible();
  bool write_waiting() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void send(std::string_view frames, bool is_first);
  bool write_or_queue(std::string_view frames, bool is_first);
  void drop_waiting() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool write(std::string_view& bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool write_raw(std::string_view& bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void end(const std::string& reason);

  boost::asio::ip::tcp::socket socket_;
  Handlers handlers_;  // on the io_context's thread, with the next five
  std::string opened_;
  std::string incoming_;  // what was read last ends at filled_
  std::size_t filled_ = 0;
  std::vector<Frame> frames_;
  bool is_ended_ = false;
  std::atomic<bool> is_closed_ = false;  // the end follows, or has been

  Mutex mutex_;
  bool is_open_ ABSL_GUARDED_BY(mutex_) = true;  // the socket is closed under the lock
  // Frames to be written; the first from written_ on.
  std::deque<std::string> waiting_ ABSL_GUARDED_BY(mutex_);
  std::size_t written_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_begun_ ABSL_GUARDED_BY(mutex_) = false;  // a part of the first has been written
  const std::shared_ptr<SendQueues> queues_;
  std::shared_ptr<SendQueues::Queue> queue_ ABSL_GUARDED_BY(mutex_);  // once something has waited
  const std::unique_ptr<tls::Stream> tls_stream_ ABSL_PT_GUARDED_BY(mutex_);
  // What the kernel has yet to take of the next sealed_from_ bytes that wait.
  std::string sealed_ ABSL_GUARDED_BY(mutex_);
  std::size_t sealed_from_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv

#include "node/api/peer/connection.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/limits.h"

namespace kv {
namespace {

constexpr std::size_t kReadBytes = 256 * 1024;  // asked for at once
// What the kernel takes before it can send it. The rest waits here, where a heartbeat gets past it.
constexpr int kUnsentBytes = 128 * 1024;
constexpr std::size_t kSealBytes = 64 * 1024;  // at once

}  // namespace

Connection::Connection(boost::asio::ip::tcp::socket socket, std::int64_t silence_ms,
                       std::unique_ptr<tls::Stream> tls_stream, std::shared_ptr<SendQueues> queues)
    : socket_(std::move(socket)),
      queues_(queues != nullptr ? std::move(queues)
                                : std::make_shared<SendQueues>(kMaxWaitingBytes)),
      tls_stream_(std::move(tls_stream)) {
  boost::system::error_code ignored;
  socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
  socket_.set_option(boost::asio::socket_base::keep_alive(true), ignored);
  socket_.non_blocking(true, ignored);
  const int silence = static_cast<int>(silence_ms);
  setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &silence, sizeof silence);
  setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytes,
             sizeof kUnsentBytes);
}

void Connection::start(Handlers handlers) {
  handlers_ = std::move(handlers);
  read();
}

void Connection::read() {
  // What is left of the last frame moves to the front; a frame that is larger than the room makes more.
  if (incoming_.size() < filled_ + kReadBytes) incoming_.resize(filled_ + kReadBytes);
  socket_.async_read_some(
      boost::asio::buffer(incoming_.data() + filled_, incoming_.size() - filled_),
      [me = shared_from_this()](const boost::system::error_code& error, std::size_t bytes) {
        if (me->is_closed_) return;
        if (error) return me->end(error.message());
        me->handle_read(bytes);
        if (!me->is_closed_) me->read();
      });
}

// So many have been read, behind filled_.
void Connection::handle_read(std::size_t bytes) {
  std::string why_over;
  if (tls_stream_ != nullptr) {
    const MutexLock lock(mutex_);
    opened_.clear();
    tls_stream_->open({incoming_.data() + filled_, bytes}, opened_);
    bytes = opened_.size();
    incoming_.replace(filled_, bytes, opened_);
    why_over = tls_stream_->why_over();
  }
  filled_ += bytes;
  handle_frames();
  if (!why_over.empty()) end(why_over);
}

void Connection::handle_frames() {
  std::string_view left(incoming_.data(), filled_);
  frames_.clear();
  while (const std::optional<Frame> frame = take_frame(left)) frames_.push_back(*frame);
  handlers_.on_frames(frames_);
  if (is_closed_) return;
  if (left.size() >= kFrameHead && (frame_head(left) & ~kControlFrame) > kMaxFrameBytes) {
    handlers_.on_foreign(left);
    return end("what answers there does not speak as nodes do");
  }
  std::memmove(incoming_.data(), left.data(), left.size());
  filled_ = left.size();
  if (incoming_.size() > 4 * kReadBytes && filled_ < kReadBytes) {  // after a large frame
    incoming_.resize(filled_ + kReadBytes);
    incoming_.shrink_to_fit();
  }
}

void Connection::send(std::string_view frames) { send(frames, false); }
void Connection::send_first(std::string_view frames) { send(frames, true); }

void Connection::send(std::string_view frames, bool is_first) {
  if (write_or_queue(frames, is_first)) queues_->enforce();
}

// True: some of it waits.
bool Connection::write_or_queue(std::string_view frames, bool is_first) {
  const MutexLock lock(mutex_);
  if (!is_open_) return false;
  const bool is_waiting = !waiting_.empty();
  const std::size_t bytes = frames.size();
  if (!is_waiting && !write(frames)) return false;
  if (frames.empty()) return false;
  if (queue_ == nullptr)
    queue_ = queues_->open([weak = weak_from_this()](const std::string& reason) {
      const auto me = weak.lock();
      if (me == nullptr) return;
      me->close(reason);
      const MutexLock locked(me->mutex_);
      me->drop_waiting();
    });
  queue_->add(frames.size());
  if (!is_waiting) is_begun_ = frames.size() < bytes || !sealed_.empty();
  const auto place =
      is_first && is_waiting ? waiting_.begin() + (is_begun_ ? 1 : 0) : waiting_.end();
  waiting_.emplace(place, frames);
  if (!is_waiting)
    boost::asio::post(socket_.get_executor(),
                      [me = shared_from_this()] { me->write_when_possible(); });
  return true;
}

// Nothing is written after this.
void Connection::drop_waiting() {
  is_open_ = false;
  waiting_.clear();
  if (queue_ != nullptr) queue_->remove(queue_->bytes());
}

// Removes from `bytes` what the kernel has taken. False: the connection is broken, which the next
// read reports.
bool Connection::write(std::string_view& bytes) {
  if (tls_stream_ == nullptr) return write_raw(bytes);
  while (!bytes.empty()) {
    if (sealed_.empty()) {  // only now, because nothing gets past what is sealed
      sealed_from_ = std::min(bytes.size(), kSealBytes);
      sealed_ = tls_stream_->seal(bytes.substr(0, sealed_from_));
    }
    std::string_view left = sealed_;
    if (tls_stream_->is_over() || !write_raw(left)) return false;
    sealed_.erase(0, sealed_.size() - left.size());
    if (!sealed_.empty()) break;
    bytes.remove_prefix(sealed_from_);
  }
  return true;
}

bool Connection::write_raw(std::string_view& bytes) {
  while (!bytes.empty()) {
    const ssize_t taken =
        ::send(socket_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (taken < 0 && errno == EINTR) continue;
    if (taken < 0) return errno == EAGAIN;
    bytes.remove_prefix(static_cast<std::size_t>(taken));
  }
  return true;
}

// False: nothing is left, or the connection is broken.
bool Connection::write_waiting() {
  while (!waiting_.empty()) {
    std::string_view left(waiting_.front());
    left.remove_prefix(written_);
    const std::size_t before = left.size();
    if (!write(left)) return false;
    queue_->remove(before - left.size());
    written_ += before - left.size();
    is_begun_ |= left.size() < before || !sealed_.empty();
    if (!left.empty()) return true;
    waiting_.pop_front();
    written_ = 0;
    is_begun_ = false;
  }
  return false;
}

void Connection::write_when_possible() {
  const MutexLock lock(mutex_);
  if (!is_open_) return;
  socket_.async_wait(boost::asio::socket_base::wait_write,
                     [me = shared_from_this()](const boost::system::error_code& error) {
                       if (error) return;
                       {
                         const MutexLock locked(me->mutex_);
                         if (!me->is_open_) return;
                         if (!me->write_waiting()) return;
                       }
                       me->write_when_possible();
                     });
}

void Connection::close(std::string reason) {
  is_closed_ = true;
  boost::asio::post(socket_.get_executor(),
                    [me = shared_from_this(), why = std::move(reason)] { me->end(why); });
}

void Connection::end(const std::string& reason) {
  if (std::exchange(is_ended_, true)) return;
  is_closed_ = true;
  {
    const MutexLock lock(mutex_);
    drop_waiting();
    boost::system::error_code ignored;
    socket_.close(ignored);
  }
  // The handlers may hold what holds this connection.
  const Handlers handlers = std::exchange(handlers_, {});
  handlers.on_closed(reason);
}

}  // namespace kv

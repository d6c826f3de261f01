#include "node/api/resp/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <cerrno>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/listen.h"
#include "node/api/resp/diagnostics/command_log.h"
#include "node/messages/redis_failure.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/foreground_load.h"
#include "node/runtime/tls/refusals.h"

namespace kv {
namespace {

constexpr std::size_t kReadBytes = 64 * 1024;
constexpr std::size_t kMostCommands = 1000;  // of one group
constexpr std::size_t kCommandsAtOnce =
    128;  // so much is started before the size of the answers is looked at
// At once from a client without a login: what it sends behind AUTH is not charged as a stranger's.
constexpr std::size_t kReadBytesUnknown = 4 * 1024;
constexpr std::size_t kMessageBytes = 64 * 1024;  // that one subscriber copies at once
constexpr int kSendsInTurn = 64;
constexpr std::size_t kChargedAtOnce = 4 * 1024;  // a smaller answer only when it is written
constexpr std::chrono::milliseconds kCheckBudgetAfter{10};
constexpr std::size_t kWriteBytes = 1024 * 1024;  // of answers, after which those to come wait

// A client whose machine has gone without a word is noticed after ten minutes, as by Redis.
void keep_alive(int socket) {
  const auto set = [&](int level, int name, int value) {
    setsockopt(socket, level, name, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 300);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 100);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

// A browser begins so, whatever page it shows: what follows may be commands that the page has written.
bool is_http(const std::string& word) {
  return redis::is_word(word, "POST") || redis::is_word(word, "HOST:");
}

void warn_of_http(RedisAccess& access, const boost::asio::ip::tcp::socket& socket) {
  constexpr std::int64_t kOnceInMs = 60'000;
  const Instant now = monotonic_now();
  const Instant last = access.warned_of_http;
  if (last != Instant{} && now < after_ms(last, kOnceInMs)) return;
  access.warned_of_http = now;
  boost::system::error_code error;
  const auto client = socket.remote_endpoint(error);
  log::warn(absl::StrCat(
      "closed a connection to the port for Redis clients that began with an HTTP request",
      error ? "" : ", from " + client.address().to_string(),
      ": a web page may have tried to make a browser write data"));
}

}  // namespace

RedisConnection::RedisConnection(boost::asio::ip::tcp::socket socket, EventLoops& loops,
                                 RedisAccess& access, std::uint64_t id,
                                 std::function<void()> on_end, std::shared_ptr<void> life)
    : life_(std::move(life)),
      socket_(std::move(socket)),
      descriptor_(socket_.native_handle()),
      loops_(loops),
      loop_(&loops.initial_for(id)),
      access_(access),
      id_(id),
      memory_(*access.memory),
      on_end_(std::move(on_end)) {
  boost::system::error_code ignored;
  socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
  socket_.non_blocking(true, ignored);
  keep_alive(descriptor_);
}

void RedisConnection::start(tls::Setup* setup) {
  if (!access_.password.empty() ||
      (access_.authorizer != nullptr && access_.authorizer->is_login_required()))
    time_login();  // the handshake counts
  tls::answer(socket_, setup, tls::Port::kRedis,
              "-ERR this node requires TLS: connect with rediss://, or redis-cli --tls\r\n",
              [me = shared_from_this()](absl::StatusOr<tls::Begun> begun) {
                begun.ok() ? me->serve(*std::move(begun)) : me->end();
              });
}

// Who calls back later asks whether the connection is still there.
void RedisConnection::serve(tls::Begun begun) {
  tls_stream_ = std::move(begun.tls_stream);
  boost::system::error_code ignored;
  const std::weak_ptr<RedisConnection> weak = weak_from_this();
  const auto push = [weak](const SharedMessage& message) {
    if (const auto me = weak.lock(); me != nullptr) me->push(message);
  };
  const auto info = std::make_shared<RedisClientInfo>(
      id_, begun.origin.address, tls::address_of(socket_.local_endpoint(ignored)), monotonic_now(),
      [weak] {
        if (const auto me = weak.lock(); me != nullptr) me->close();
      },
      push, descriptor_);
  const auto is_connected = [weak] {
    const auto me = weak.lock();
    return me != nullptr && me->is_connected();
  };
  client_.emplace(access_, memory_,
                  RedisClient::Transport{is_connected, info, std::move(begun.origin)});
  dispatcher_.emplace(*client_);
  memory_.set_owner(
      [id = id_, known = std::weak_ptr(info)] {
        const auto still = known.lock();
        return still == nullptr ? absl::StrCat("Redis client ", id) : still->description();
      },
      info->close);
  set_known(client_->login().is_known());
  wait();
}

void RedisConnection::post(void (*action)(RedisConnection&)) {
  EventLoop* const loop = loop_;
  boost::asio::post(loop->io, [me = shared_from_this(), loop, action] {
    me->loop_ == loop ? action(*me) : me->post(action);
  });
}

void RedisConnection::close() {
  is_closed_ = true;
  post([](RedisConnection& me) { me.end(); });
}

// What a client sends while it waits for an answer stays in the socket, and says nothing of whether it still waits.
bool RedisConnection::is_connected() const {
  pollfd ends{descriptor_, POLLRDHUP, 0};
  return !is_ended_ && poll(&ends, 1, 0) == 0;
}

void RedisConnection::set_known(bool is_known) {
  is_known_ = is_known;
  if (!is_known) return time_login();
  is_login_late_ = false;
  if (std::exchange(is_login_timed_, false)) login_timer_.cancel();
}

void RedisConnection::time_login() {
  if (std::exchange(is_login_timed_, true)) return;
  login_timer_.expires_after(access_.login_time);
  login_timer_.async_wait([me = shared_from_this()](const boost::system::error_code& cancelled) {
    if (cancelled || me->is_ended_ || !me->is_login_timed_) return;
    me->is_login_late_ = true;
    // A password that waits to be checked was sent in time.
    if (!me->is_executing_) me->end_if_unknown();
  });
}

void RedisConnection::end_if_unknown() {
  if (client_.has_value() && client_->login().is_known()) return set_known(true);
  access_.late_logins.met(
      "", absl::StrCat("closing connections of Redis clients that have not logged in within ",
                       access_.login_time.count() / 1000, " s"));
  end();
}

void RedisConnection::hold(std::size_t bytes) {
  held_ = bytes;
  memory_.set(MemoryKind::kRedisCommands, is_known_ ? bytes : 0);
  memory_.set(MemoryKind::kWithoutLogin, is_known_ ? 0 : bytes);
}

// While commands are executed, their answers add to it on other threads.
void RedisConnection::charge_replies() {
  if (!is_executing_) memory_.set(MemoryKind::kRedisReplies, outgoing_.size() + writing_.size());
}

// For more input, with nothing under way.
void RedisConnection::wait() {
  if (is_ended_) return;
  if (!ahead_.empty()) {
    ahead_bytes_ -= ahead_.front().size();
    incoming_ += ahead_.front();
    ahead_.pop_front();
    return post([](RedisConnection& me) { me.resume(); });
  }
  if (has_sent_all_ || (tls_stream_ != nullptr && tls_stream_->is_over())) return end();
  wants_input_ = true;
  if (!should_move()) return listen();
  // The callers still use this object, so it moves in a handler of its own, and reads nothing until then.
  is_listening_ = true;
  post([](RedisConnection& me) { me.move_to_wanted_loop(); });
}

EventLoop& RedisConnection::wanted_loop() {
  return was_subscribed_ ? loops_.initial_for(id_) : loops_.active_for(id_);
}

bool RedisConnection::should_move() {
  constexpr unsigned kWaitsPerMove = 16;  // A short connection is not worth moving.
  const bool is_due = was_subscribed_ || ++waits_ % kWaitsPerMove == 0;
  return is_due && !is_listening_ && !is_login_timed_ && loop_ != &wanted_loop();
}

// Asio must have no operation under way on the socket or the timer.
void RedisConnection::move_to_wanted_loop() {
  is_listening_ = false;
  EventLoop& target = wanted_loop();
  if (is_ended_ || !writing_.empty() || &target == loop_ || !move_to_loop(socket_, target.io))
    return listen();
  login_timer_ = boost::asio::steady_timer(target.io);
  loop_ = &target;  // From here on, the other thread may use this object.
  post([](RedisConnection& me) { me.listen(); });
}

void RedisConnection::listen() {
  if (is_ended_ || is_listening_ || has_sent_all_ || (!wants_input_ && writing_.empty())) return;
  if (is_far_ahead()) return;
  is_listening_ = true;
  loop_.load()->poller.wait(socket_, shared_from_this());
}

void RedisConnection::on_readable(const boost::system::error_code& error) {
  is_listening_ = false;
  error || is_closed_ ? end() : read();
}

// Then the budget is exceeded, and ends the client unless it reads its answers.
bool RedisConnection::is_far_ahead() const {
  return ahead_bytes_ >= (is_known_ ? memory_.budget().limit() + kReadBytes : kReadBytes);
}

void RedisConnection::read() {
  if (is_ended_) return;
  if (!memory_.may_read()) {
    is_listening_ = true;
    const auto timer =
        std::make_shared<boost::asio::steady_timer>(socket_.get_executor(), kCheckBudgetAfter);
    return timer->async_wait([timer, me = shared_from_this()](const boost::system::error_code&) {
      me->is_listening_ = false;
      me->listen();
    });
  }
  thread_local std::array<char, kReadBytes> buffer;
  const ssize_t bytes =
      recv(socket_.native_handle(), buffer.data(), is_known_ ? kReadBytes : kReadBytesUnknown, 0);
  if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) return listen();
  if (bytes < 0 || (bytes == 0 && wants_input_)) return end();
  has_sent_all_ = bytes == 0;
  if (has_sent_all_) return;
  std::string& into = wants_input_ ? incoming_ : ahead_.emplace_back();
  const std::size_t before = into.size();
  if (!open({buffer.data(), static_cast<std::size_t>(bytes)}, into)) return end();
  memory_.note_moved(static_cast<std::size_t>(bytes));
  access_.bytes_in += static_cast<std::size_t>(bytes);
  hold(held_ + into.size() - before);
  if (std::exchange(wants_input_, false)) return resume();
  ahead_bytes_ += into.size();
  listen();
}

// False: the client speaks TLS where there is none, and each side would wait for the other.
bool RedisConnection::open(std::string_view come, std::string& into) {
  if (tls_stream_ != nullptr) {
    tls_stream_->open(come, into);
    return true;
  }
  if (std::exchange(has_spoken_, true) || !come.starts_with(tls::kFirstByte)) {
    into.append(come);
    return true;
  }
  boost::system::error_code ignored;
  tls::log_refusal(tls::Port::kRedis, tls::address_of(socket_.remote_endpoint(ignored)),
                   "it speaks TLS, and this node has no section [tls]");
  return false;
}

void RedisConnection::parse() {
  std::string_view left = incoming_;
  sent_.clear();
  // What comes behind AUTH is looked at after its answer.
  while (commands_.size() < (is_known_ ? kMostCommands : 1)) {
    const bool is_split = !parser_.is_idle();
    auto taken = parser_.pop_command(left, is_known_);
    if (!taken.ok()) {
      encode_resp(RedisReply::error(std::string(taken.status().message())), 2, last_words_);
      ends_after_these_ = true;
      break;
    }
    if (!taken->has_value()) break;
    if ((*taken)->empty()) continue;
    if (is_http((*taken)->front())) {
      warn_of_http(access_, socket_);
      ends_after_these_ = true;
      break;
    }
    sent_.add(**taken, incoming_.size() - left.size(), is_split);
    commands_.push_back(*std::move(*taken));
  }
  const std::size_t parsed = incoming_.size() - left.size();
  sent_.take(incoming_, parsed);
  memory_.set(MemoryKind::kSlowLog, is_known_ ? sent_.bytes() : 0);
  if (incoming_.empty() || parsed > kWriteBytes) incoming_.shrink_to_fit();
}

// With nothing under way: takes what has come, or waits for more.
void RedisConnection::resume() {
  if (is_login_late_ && !is_ended_) end_if_unknown();
  if (is_ended_) return;
  if (next_ == commands_.size()) {
    commands_.clear();
    set_known(client_->login().is_known());
    hold(incoming_.size() + parser_.bytes() + ahead_bytes_);
    next_ = 0;
    first_ = 0;
    parse();
    if (commands_.empty()) return ends_after_these_ ? write() : wait();
    answers_.assign(commands_.size(), {});
    samples_.assign(commands_.size(), {});
  }
  start_some();
}

void RedisConnection::start_some() {
  while (!is_ended_) {
    // What would be popped for a client that has gone while its command waited would be lost.
    // And during a process pause a client may have sent the same to another node, and more since.
    const bool may_have_gone =
        std::exchange(has_waited_, false) || (access_.was_paused && access_.was_paused());
    if (may_have_gone && !is_connected()) return end();
    if (first_ == next_) mailbox_.admit();  // those messages come before these answers
    is_executing_ = true;
    under_way_ = 1;  // this loop
    // A node that is busy slows its clients down, so that it need not reject what they send.
    const bool is_busy = access_.under_way >= access_.max_commands + access_.blocked ||
                         (had_large_replies_ && memory_.budget().is_short());
    const std::size_t end = std::min(next_ + (is_busy ? 1 : kCommandsAtOnce), commands_.size());
    while (next_ < end) {
      const bool is_alone = dispatcher_->must_run_alone(commands_[next_]);
      // In this order: an answer is noted as lost before it stops being under way.
      if ((is_alone && under_way_ > 1) || is_last()) break;
      const std::size_t command = next_++;
      ++under_way_;
      ++access_.under_way;
      const redis::Command* row = find_client_command(commands_[command][0]);
      has_waited_ |= row != nullptr && row->has(redis::kBlocking);
      const Instant begun = monotonic_now();
      dispatcher_->execute(std::move(commands_[command]), begun,
                           [me = shared_from_this(), command, row, begun](const RedisReply& reply) {
                             if (row != nullptr)
                               me->samples_[command] = CommandCounts::sample(
                                   *row, elapsed_us(begun, monotonic_now()), reply);
                             me->answered(command, reply);
                           });
      if (is_alone) break;
    }
    memory_.set_served(!has_waited_);
    // Who brings it to 0 goes on: this loop, or the last answer.
    if (--under_way_ > 0) return;
    if (is_to_write()) return write();
  }
}

// With nothing under way.
bool RedisConnection::is_to_write() {
  std::size_t bytes = 0;
  for (std::size_t i = first_; i < next_; ++i) bytes += answers_[i].size();
  // What has been answered does not wait with a command that waits itself: a job that was taken would be lost with its client.
  return next_ == commands_.size() || bytes > kWriteBytes || is_last() ||
         client_->subscriptions().is_active() != was_subscribed_ ||
         (bytes > 0 && may_block(commands_[next_]));
}

bool RedisConnection::is_last() const { return client_->is_closing() || lost_ != kNone; }

// Programs know what to do when a connection ends: Redis ends it when another server takes over. They do not with an error that
// Redis does not have.
void RedisConnection::answered(std::size_t command, const RedisReply& reply) {
  --access_.under_way;
  if (reply.is_error()) access_.errors.add(reply.text);
  for (const RedisReply& item : reply.items)  // of EXEC
    if (item.is_error()) access_.errors.add(item.text);
  if (reply.is_error() && failure_of(reply) == RedisFailure::kLost) {
    std::size_t first = lost_;
    while (command < first && !lost_.compare_exchange_weak(first, command)) {
    }
  }
  encode_resp(reply, client_->protocol(), answers_[command]);
  if (const std::size_t bytes = answers_[command].size(); bytes >= kChargedAtOnce)
    memory_.add(MemoryKind::kRedisReplies, static_cast<std::ptrdiff_t>(bytes));
  if (--under_way_ > 0) return;
  post([](RedisConnection& me) {
    if (!me.is_ended_) me.is_to_write() ? me.write() : me.start_some();
  });
}

void RedisConnection::write() {
  if (is_ended_) return;
  is_executing_ = false;
  memory_.set_served(false);
  access_.counts.add(samples_.data() + first_, samples_.data() + next_);
  ForegroundLoad::of_process().count_requests(next_ - first_);
  log_slow_commands(*client_, {samples_.data(), next_}, first_, sent_);
  const std::size_t last = std::min(next_, lost_.load());
  if (first_ + 1 == last && outgoing_.empty()) outgoing_.swap(answers_[first_++]);
  std::size_t bytes = outgoing_.size();
  for (std::size_t i = first_; i < last; ++i) bytes += answers_[i].size();
  outgoing_.reserve(bytes);
  for (; first_ < last; ++first_) outgoing_ += std::exchange(answers_[first_], {});
  const bool ends = is_last() || (next_ == commands_.size() && ends_after_these_);
  if (ends && lost_ == kNone) outgoing_ += last_words_;
  had_large_replies_ = outgoing_.size() > kWriteBytes;
  // No message may follow the end of the last subscription.
  if (was_subscribed_ && !client_->subscriptions().is_active()) mailbox_.admit();
  was_subscribed_ = client_->subscriptions().is_active();
  mailbox_.mark_replies();
  client_->after_replies();
  after_write_ = [this, ends] { ends ? end() : resume(); };
  flush();
}

void RedisConnection::push(const SharedMessage& message) {
  if (!mailbox_.add(message)) return;
  post([](RedisConnection& me) {
    me.mailbox_.admit();
    me.flush();
  });
}

// Writes answers and messages, in the order in which they became ready.
void RedisConnection::flush() {
  for (int sends = 0; writing_.empty() && !is_ended_; ++sends) {
    std::function<void()> next;
    if (mailbox_.pass_mark()) {
      writing_.swap(outgoing_);
      next = std::exchange(after_write_, nullptr);
    } else if (mailbox_.is_empty()) {
      return;
    } else if (sends >= kSendsInTurn) {
      return post([](RedisConnection& me) { me.flush(); });
    } else {
      mailbox_.take(client_->protocol(), kMessageBytes, writing_);
    }
    const bool is_sent = send_at_once();
    charge_replies();
    if (!is_sent) return send_rest(std::move(next));
    if (next) next();
  }
  charge_replies();
}

// Mostly the kernel takes it all.
bool RedisConnection::send_at_once() {
  if (writing_.empty()) return true;
  if (tls_stream_ != nullptr) writing_ = tls_stream_->seal(writing_);
  access_.bytes_out += writing_.size();
  const ssize_t sent =
      send(socket_.native_handle(), writing_.data(), writing_.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent > 0) {
    memory_.note_moved(static_cast<std::size_t>(sent));
    writing_.erase(0, static_cast<std::size_t>(sent));
  }
  if (writing_.empty()) std::string().swap(writing_);
  return writing_.empty();
}

void RedisConnection::send_rest(std::function<void()> next) {
  const auto note_progress = [this, before = std::size_t{0}](const boost::system::error_code& error,
                                                             std::size_t sent) mutable {
    memory_.note_moved(sent - std::exchange(before, sent));
    return error ? 0 : kWriteBytes;
  };
  boost::asio::async_write(socket_, boost::asio::buffer(writing_), note_progress,
                           [me = shared_from_this(), next = std::move(next)](
                               const boost::system::error_code& error, std::size_t) {
                             std::string().swap(me->writing_);
                             if (error) return me->end();
                             me->charge_replies();
                             if (next) next();
                             me->flush();
                           });
  if (is_login_late_) end_if_unknown();
  listen();
}

void RedisConnection::end() {
  if (is_ended_.exchange(true)) return;
  if (client_.has_value()) client_->end();
  if (tls_stream_ != nullptr && writing_.empty()) tls_stream_->say_goodbye(descriptor_);
  // A command that waits may keep this object for long.
  mailbox_.close();
  ahead_.clear();
  std::string().swap(incoming_);
  parser_ = {};
  sent_.clear();
  memory_.set(MemoryKind::kSlowLog, 0);
  hold(0);
  boost::system::error_code ignored;
  socket_.close(ignored);
  login_timer_.cancel();
  on_end_();
}

}  // namespace kv

// One Redis client: what it sends, in; the answers, out, in the same order.
//
// All commands that one read has brought are handed over together, share a commit, and are answered
// by one write. Nothing more is executed before that write has been taken, so a client that reads
// slowly holds no more than one group of answers. What it sends meanwhile is read ahead, for it may
// read nothing until it has sent everything. An idle connection has no buffer, and all connections
// share one budget (input_budget.h).
// After the end nothing begins: a command that was under way is finished, and those that came behind it are dropped.
// Runs on the executor of its socket, one handler at a time.
#pragma once

#include <atomic>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/runtime/tls/handshake.h"

namespace kv {

class RedisConnection : public std::enable_shared_from_this<RedisConnection> {
 public:
  // `on_end` is called once, last. `life` dies with the object, after everything that needs the socket's context: shards may hold on to a
  // connection for a moment after they have answered.
  RedisConnection(boost::asio::ip::tcp::socket socket, RedisAccess& access, std::uint64_t id,
                  std::function<void()> on_end, std::shared_ptr<void> life);

  void start(tls::Setup* setup);
  void close();  // from any thread

 private:
  using Args = RedisClient::Args;
  static constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();

  void serve(tls::Begun begun);
  bool is_connected() const;
  void wait();
  void listen();
  bool is_far_ahead() const;
  void end_if_stuck();
  void hold(std::size_t bytes);
  void read();
  bool open(std::string_view come, std::string& into);
  void parse();
  void resume();
  void start_some();
  bool is_to_write();
  bool is_last() const;  // what is under way: then the connection ends
  void answered(std::size_t command, const RedisReply& reply);
  void write();
  void push(const RedisReply& message);
  void flush();
  void end();

  const std::shared_ptr<void> life_;  // first, to go last
  boost::asio::ip::tcp::socket socket_;
  const int descriptor_;  // of the socket, for other threads
  RedisAccess& access_;
  const std::uint64_t id_;
  std::optional<RedisClient> client_;        // from serve() on
  std::unique_ptr<tls::Stream> tls_stream_;  // none: it is plain
  bool has_spoken_ = false;
  const std::function<void()> on_end_;
  RespParser parser_;
  std::string incoming_;          // a command that is not whole yet
  std::list<std::string> ahead_;  // what was read behind that
  std::size_t ahead_bytes_ = 0;
  bool wants_input_ = false;   // nothing is under way
  bool is_listening_ = false;  // for the socket, or for the input budget
  bool has_sent_all_ = false;  // as was found by reading ahead
  bool has_moved_ = false;     // some bytes, in either direction
  boost::asio::steady_timer stuck_timer_{socket_.get_executor()};
  std::size_t held_ = 0;  // bytes of what was sent and has not been answered
  std::string outgoing_;  // to be written next
  std::string writing_;   // not empty: a write is under way
  std::function<void()> after_write_;

  std::vector<Args> commands_;  // of one group
  std::size_t next_ = 0;        // of those, to be started
  std::size_t first_ = 0;       // not yet in outgoing_
  std::vector<std::string> answers_;
  std::vector<CommandCounts::Sample> samples_;  // likewise
  std::atomic<std::size_t> under_way_{0};
  std::atomic<std::size_t> lost_{kNone};  // the first of which nobody knows what has become of it
  // A command that may block has been executed since the last look at the client.
  bool has_waited_ = false;
  bool ends_after_these_ = false;  // what has come behind them is no command
  std::string last_words_;         // then
  std::atomic<bool> is_ended_{false};
};

}  // namespace kv

// One Redis client: what it sends, in; the answers, out, in the same order.
//
// All commands that one read has brought are handed over together, share a commit, and are answered
// by one write. Nothing more is executed before that write has been taken, so a client that reads
// slowly holds no more than one group of answers. What it sends meanwhile is read ahead, for it may
// read nothing until it has sent everything. An idle connection has no buffer; what the others
// hold is charged to the memory budget. A client that has to log in gets a deadline for it.
// After the end nothing begins: a command that was under way is finished, and those that came behind it are dropped.
// Runs on one event loop at a time, and may move to another between two commands.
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
#include "node/api/resp/commands/dispatcher.h"
#include "node/api/resp/diagnostics/sent_commands.h"
#include "node/api/resp/event_loops.h"
#include "node/api/resp/pubsub/mailbox.h"
#include "node/api/resp/resp.h"
#include "node/runtime/tls/handshake.h"

namespace kv {

class RedisConnection final : public InputPoller::Reader,
                              public std::enable_shared_from_this<RedisConnection> {
 public:
  // `socket` belongs to `loops.initial_for(id)`.
  // `on_end` is called once, last. `life` dies with the object, after everything that needs the socket's context: shards may hold on to a
  // connection for a moment after they have answered.
  RedisConnection(boost::asio::ip::tcp::socket socket, EventLoops& loops, RedisAccess& access,
                  std::uint64_t id, std::function<void()> on_end, std::shared_ptr<void> life);

  void start(tls::Setup* setup);
  void close();  // from any thread
  void on_readable(const boost::system::error_code& error) override;

 private:
  using Args = redis::Args;
  static constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();

  void serve(tls::Begun begun);
  bool is_connected() const;
  // Calls `action` later, on the loop that the connection has by then. Thread-safe.
  void post(void (*action)(RedisConnection&));
  void wait();
  EventLoop& wanted_loop();
  bool should_move();
  void move_to_wanted_loop();
  void listen();
  bool is_far_ahead() const;
  void set_known(bool is_known);
  void time_login();
  void end_if_unknown();
  void hold(std::size_t bytes);
  void charge_replies();
  void read();
  bool open(std::string_view come, std::string& into);
  void parse();
  void resume();
  void start_some();
  bool is_to_write();
  bool is_last() const;  // what is under way: then the connection ends
  void answered(std::size_t command, const RedisReply& reply);
  void write();
  void push(const SharedMessage& message);  // from any thread
  void flush();
  bool send_at_once();
  void send_rest(std::function<void()> next);
  void end();

  const std::shared_ptr<void> life_;  // first, to go last
  boost::asio::ip::tcp::socket socket_;
  const int descriptor_;  // of the socket, for other threads
  EventLoops& loops_;
  std::atomic<EventLoop*> loop_;  // Only the thread of the current one changes it.
  unsigned waits_ = 0;            // How often it has waited for commands.
  RedisAccess& access_;
  const std::uint64_t id_;
  MemoryAccount memory_;
  Mailbox mailbox_{memory_};
  bool was_subscribed_ = false;  // at the last write
  // serve() creates these two. The callback of each command keeps the connection, and so them, alive.
  std::optional<RedisClient> client_;
  std::optional<ClientDispatcher> dispatcher_;
  std::unique_ptr<tls::Stream> tls_stream_;  // none: it is plain
  bool has_spoken_ = false;
  const std::function<void()> on_end_;
  RespParser parser_;
  std::string incoming_;          // a command that is not whole yet
  std::list<std::string> ahead_;  // what was read behind that
  std::size_t ahead_bytes_ = 0;
  bool wants_input_ = false;   // nothing is under way
  bool is_listening_ = false;  // for the socket, or for memory
  bool has_sent_all_ = false;  // as was found by reading ahead
  bool is_known_ = true;       // the client, when that was last asked
  bool is_login_timed_ = false;
  bool is_login_late_ = false;
  boost::asio::steady_timer login_timer_{socket_.get_executor()};
  std::size_t held_ = 0;            // bytes of what was sent and has not been answered
  bool had_large_replies_ = false;  // at the last write
  std::string outgoing_;            // answers to be written next
  std::string writing_;             // not empty: a write is under way
  std::function<void()> after_write_;

  std::vector<Args> commands_;  // of one group
  std::size_t next_ = 0;        // of those, to be started
  std::size_t first_ = 0;       // not yet in outgoing_
  SentCommands sent_;
  std::vector<std::string> answers_;
  std::vector<CommandCounts::Sample> samples_;  // likewise
  bool is_executing_ = false;  // from the start of commands until their answers are written
  std::atomic<std::size_t> under_way_{0};
  std::atomic<std::size_t> lost_{kNone};  // the first of which nobody knows what has become of it
  // A command that may block has been executed since the last look at the client.
  bool has_waited_ = false;
  bool ends_after_these_ = false;  // what has come behind them is no command
  std::string last_words_;         // then
  // Set by close(), so that no read overtakes the end() that it has posted.
  std::atomic<bool> is_closed_{false};
  std::atomic<bool> is_ended_{false};
};

}  // namespace kv

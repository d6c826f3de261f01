// Tells the connections of one event loop when their sockets have input.
//
// Asio makes a system call for each wait. But a busy client sends its next command within a turn or two
// of the loop. So this checks all recently answered clients with one poll(), and leaves only the silent
// ones to Asio. It must be used on the loop's thread only.
#pragma once

#include <poll.h>

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <utility>
#include <vector>

namespace kv {

class InputPoller {
 public:
  class Reader {
   public:
    virtual ~Reader() = default;
    // Without an error, the socket has input or the peer has closed it.
    virtual void on_readable(const boost::system::error_code& error) = 0;
  };

  // Calls the reader once, from check() or from a handler of the loop. The socket must live as long as the
  // reader. Closing it ends the wait with an error.
  void wait(boost::asio::ip::tcp::socket& socket, std::shared_ptr<Reader> reader) {
    waits_.push_back({&socket, std::move(reader)});
  }

  // Calls the readers that have input. A socket is left to Asio after a few checks, or at once if all
  // are silent.
  void check();
  // While this is true, the loop must call check() again instead of blocking.
  bool has_waits() const { return !waits_.empty(); }

 private:
  struct Wait {
    boost::asio::ip::tcp::socket* socket;
    std::shared_ptr<Reader> reader;
    int checks = 0;  // How often the socket was found silent.
  };

  std::vector<Wait> waits_;  // Those that Asio does not know.
  // Only check() uses these two. They keep their memory between its calls.
  std::vector<Wait> checked_;
  std::vector<pollfd> descriptors_;
};

}  // namespace kv

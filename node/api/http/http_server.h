// Serves HTTP/1.1, with or without TLS, on a thread of its own: either fixed pages or an API.
//
// Whatever a client does is bounded: the size of its request, the time for each step, its memory,
// and the number of connections. One too many takes the place of the one that has been silent for
// the longest, unless an API is working for that.
//
// Thread-safe after start(). It outlives whatever may still call back with an answer.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "node/api/http/exchange.h"
#include "node/api/http/host_names.h"
#include "node/base/limits.h"
#include "node/runtime/tls/origin.h"

namespace kv {

class MemoryBudget;

namespace tls {
class Setup;
}

class HttpServer {
 public:
  using Answer = HttpAnswer;
  // Called at most once, on any thread. The answer is made on the server's. Without one in time the connection ends.
  using Respond = std::function<void(std::function<Answer()>)>;
  enum class Audience : std::uint8_t {
    kEverybody,
    kPrograms,  // by any name; browsers only by a name of this node
    kUsers,     // only by a name of this node, and if Entrance::admit agrees
  };
  struct Page {
    std::string about;  // for a person who asks for something else
    std::function<void(Respond)> get;
    Audience audience = Audience::kEverybody;
  };
  // Both are called on the server's thread.
  struct Api {
    std::function<void(std::unique_ptr<HttpExchange>)> handle;
    // The answer to a request that the server cannot take.
    std::function<Answer(unsigned status, const std::string& why)> reject;
  };
  struct Entrance {
    tls::Setup* tls = nullptr;  // outlives the server
    // Whether somebody may see a page for users; none: everybody. Calls back once, on any thread.
    // After UNAUTHENTICATED a browser asks for name and password.
    std::function<void(const tls::Origin&, const std::string& authorization,
                       std::function<void(absl::Status)>)>
        admit{};
    HostNames names{};  // of this node, besides those in its certificate
    std::function<bool()> requires_login = [] { return false; };  // of an API
  };
  struct Options {
    std::size_t max_connections = 32;
    // For a request to come, and for its answer to be made and taken. It is no usual interval between two requests, so that a
    // connection does not end just as the next one comes.
    std::chrono::milliseconds timeout{45'000};
    // A login comes with a request, which may take so long to send.
    std::chrono::milliseconds login_time{kMaxDeadlineMs};
    std::uint32_t max_header_bytes = 8 * 1024;
    std::size_t max_body_bytes = 0;  // of an API; pages read none
    int lowest_socket = 0;           // lower descriptors are left for other files
    MemoryBudget* memory = nullptr;  // outlives the server
  };

  // `pages`: by path.
  explicit HttpServer(std::map<std::string, Page> pages);
  HttpServer(std::map<std::string, Page> pages, const Options& options);
  HttpServer(Api api, const Options& options);
  ~HttpServer();  // stops

  void set_entrance(Entrance entrance);  // before start()

  // `netns`: path of the network namespace to listen in; empty: the process's own. UNAVAILABLE when the address cannot be taken:
  // the text says which and why.
  absl::Status start(const std::string& address, const std::string& netns = "");
  void stop();  // an API first completes the requests in progress

  int port() const;  // once started

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv

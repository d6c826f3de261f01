// Serves a few fixed pages over HTTP and HTTPS to whoever watches a node, on a thread of its own that sleeps while nobody asks.
//
// Whatever a client does is bounded: the size of its request, the time for each step, and the number of connections. One too many
// takes the place of the one that has been silent for the longest, so that a new client is always served.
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
#include "node/api/http/host_names.h"
#include "node/runtime/tls/origin.h"

namespace kv {

namespace tls {
class Setup;
}

class HttpServer {
 public:
  struct Answer {
    unsigned status = 200;
    std::string body{};
    std::string type = "text/plain; version=0.0.4; charset=utf-8";  // as Prometheus wants it
    std::string policy =
        "default-src 'none'";  // what a browser lets the page do: Content-Security-Policy
  };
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
  struct Entrance {
    tls::Setup* tls = nullptr;  // outlives the server
    // Whether somebody may see a page for users; none: everybody. Calls back once, on any thread.
    // After UNAUTHENTICATED a browser asks for name and password.
    std::function<void(const tls::Origin&, const std::string& authorization,
                       std::function<void(absl::Status)>)>
        admit{};
    HostNames names{};  // of this node, besides those in its certificate
  };
  struct Options {
    std::size_t max_connections = 32;
    // For a request to come, and for its answer to be made and taken. It is no usual interval between two requests, so that a
    // connection does not end just as the next one comes.
    std::chrono::milliseconds timeout{45'000};
  };

  // `pages`: by path.
  explicit HttpServer(std::map<std::string, Page> pages);
  HttpServer(std::map<std::string, Page> pages, const Options& options);
  ~HttpServer();  // stops

  void set_entrance(Entrance entrance);  // before start()

  // `netns`: path of the network namespace to listen in; empty: the process's own. UNAVAILABLE when the address cannot be taken:
  // the text says which and why.
  absl::Status start(const std::string& address, const std::string& netns = "");
  void stop();

  int port() const;  // once started

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv

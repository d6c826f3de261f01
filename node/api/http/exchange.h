// One HTTP request and its answer, as a handler sees them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "node/runtime/tls/origin.h"

namespace kv {

struct HttpRequest {
  std::string method;
  std::string target;
  // By names in small letters. The values of a repeated header are joined with commas.
  std::map<std::string, std::string> headers;
  std::string body;
  tls::Origin origin;
  bool names_this_node = true;  // in its Host header, if it has one
  bool accepts_chunks = true;   // False for HTTP/1.0.

  const std::string& header(const std::string& name) const {
    static const std::string none;
    const auto found = headers.find(name);
    return found == headers.end() ? none : found->second;
  }
};

struct HttpAnswer {
  unsigned status = 200;
  std::string body{};
  std::string type = "text/plain; version=0.0.4; charset=utf-8";  // as Prometheus wants it
  std::string policy = "default-src 'none'";                      // Content-Security-Policy
  std::map<std::string, std::string> headers{};
};

// Used and destroyed on the server's thread, which runs for as long as an exchange lives.
class HttpExchange {
 public:
  virtual ~HttpExchange() = default;

  virtual HttpRequest& request() = 0;
  virtual bool is_client_gone() const = 0;
  virtual void note_admitted() = 0;  // lifts the connection's deadline for a login
  virtual void after(std::int64_t ms, std::function<void()> then) = 0;

  // From any thread: continues on the server's. `bytes` of an answer are charged meanwhile.
  virtual void post(std::size_t bytes, std::function<void()> then) = 0;

  virtual void respond(HttpAnswer answer) = 0;

  // Instead of respond(): a body of unknown length, in which each text is one chunk. `then` is
  // called when the socket has taken the text, and dropped if the connection ends first. Without
  // it, the body and the connection end.
  virtual void begin_stream(HttpAnswer first, std::function<void()> on_close,
                            std::function<void()> then) = 0;
  virtual void stream(std::string text, std::function<void()> then) = 0;
};

}  // namespace kv

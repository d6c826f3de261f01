// HTTP/1.1 as bytes. Only wire.cc includes Boost.Beast, which is slow to compile. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "node/api/http/exchange.h"

namespace kv {

// Of one request.
class RequestParser {
 public:
  // kBodyFollows comes once, after the headers.
  enum class Step : std::uint8_t { kNeedsMore, kBodyFollows, kDone, kRejected };

  RequestParser(std::uint32_t max_header_bytes, std::size_t max_body_bytes);
  ~RequestParser();

  Step take(std::string& incoming);  // removes what it has parsed

  HttpRequest& request();
  std::size_t bytes() const;  // that the request holds
  // After the headers.
  std::size_t content_length() const;  // 0 of a chunked body
  bool keep_alive() const;
  // After kRejected.
  unsigned status() const { return status_; }
  const std::string& why() const { return why_; }

 private:
  class Parser;

  Step reject(unsigned status, std::string why);
  Step end_headers();

  const std::unique_ptr<Parser> parser_;
  const std::uint32_t max_header_bytes_;
  const std::size_t max_body_bytes_;
  unsigned status_ = 0;
  std::string why_;
};

// How the client finds the end of a body. Only kKeepAlive leaves the connection open.
enum class Framing : std::uint8_t {
  kKeepAlive,  // By Content-Length.
  kLast,       // By Content-Length.
  kChunked,
  kUntilClose,  // For clients that do not understand chunks.
};

// All that comes before the body.
std::string head_of(const HttpAnswer& answer, Framing framing);

// Encodes a part of a chunked body. An empty `text` makes no chunk, since that would end the body.
std::string chunk_of(const std::string& text, bool ends_body);

}  // namespace kv

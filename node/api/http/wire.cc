#include "node/api/http/wire.h"

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/version.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace kv {

namespace http = boost::beast::http;

namespace {
constexpr std::size_t kMaxHeaders = 100;
}

// Beast's own container takes no header above 64 KiB, and a watch's token may be longer.
class RequestParser::Parser final : public http::basic_parser<true> {
 public:
  HttpRequest request;
  std::size_t header_bytes = 0;

 private:
  using Text = boost::beast::string_view;
  using Error = boost::system::error_code;

  void on_request_impl(http::verb, Text method, Text target, int version, Error&) override {
    request.accepts_chunks = version >= 11;
    request.method = std::string(method);
    request.target = std::string(target);
    header_bytes += method.size() + target.size();
  }

  void on_field_impl(http::field, Text name, Text value, Error& error) override {
    if (is_header_done()) return;  // a trailer
    if (++headers_ > kMaxHeaders) error = http::error::header_limit;
    header_bytes += name.size() + value.size();
    const auto [header, is_new] =
        request.headers.try_emplace(absl::AsciiStrToLower(std::string(name)));
    header->second.append(is_new ? "" : ", ").append(value.data(), value.size());
  }

#if BOOST_VERSION >= 109000
  // Older versions of Beast pass trailers to on_field_impl. They are ignored in both cases.
  void on_trailer_field_impl(http::field, Text, Text, Error&) override {}
#endif

  std::size_t on_body_impl(Text piece, Error&) override {
    request.body.append(piece.data(), piece.size());
    return piece.size();
  }

  std::size_t on_chunk_body_impl(std::uint64_t, Text piece, Error& error) override {
    return on_body_impl(piece, error);
  }

  void on_response_impl(int, Text, int, Error&) override {}
  void on_header_impl(Error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, Error&) override {}
  void on_chunk_header_impl(std::uint64_t, Text, Error&) override {}
  void on_finish_impl(Error&) override {}

  std::size_t headers_ = 0;
};

RequestParser::RequestParser(std::uint32_t max_header_bytes, std::size_t max_body_bytes)
    : parser_(std::make_unique<Parser>()),
      max_header_bytes_(max_header_bytes),
      max_body_bytes_(max_body_bytes) {
  parser_->header_limit(max_header_bytes);
  parser_->body_limit(max_body_bytes);
}

RequestParser::~RequestParser() = default;

HttpRequest& RequestParser::request() { return parser_->request; }
std::size_t RequestParser::bytes() const {
  return parser_->header_bytes + parser_->request.body.size();
}
std::size_t RequestParser::content_length() const { return parser_->content_length().value_or(0); }
bool RequestParser::keep_alive() const { return parser_->keep_alive(); }

RequestParser::Step RequestParser::take(std::string& incoming) {
  if (incoming.empty()) return Step::kNeedsMore;
  const bool is_in_body = parser_->is_header_done();
  parser_->eager(is_in_body);
  boost::system::error_code error;
  incoming.erase(0,
                 parser_->put(boost::asio::const_buffer(incoming.data(), incoming.size()), error));
  if (incoming.size() < incoming.capacity() / 4) incoming.shrink_to_fit();
  const bool needs_more = error == http::error::need_more;
  if (error == http::error::header_limit ||
      parser_->header_bytes + (needs_more ? incoming.size() : 0) > max_header_bytes_)
    return reject(
        431, absl::StrCat("the request is too long: the limit is ", kMaxHeaders, " headers, of ",
                          max_header_bytes_, " bytes together with the URL"));
  if (error == http::error::body_limit)
    return reject(413,
                  absl::StrCat("the body is too long: the limit is ", max_body_bytes_, " bytes"));
  if (error && !needs_more)
    return reject(400, absl::StrCat("this is not an HTTP/1.1 request: ", error.message()));
  if (!is_in_body && parser_->is_header_done()) return end_headers();
  return parser_->is_done() ? Step::kDone : Step::kNeedsMore;
}

RequestParser::Step RequestParser::end_headers() {
  // Beast would take such a body for the next request.
  if (request().headers.contains("transfer-encoding") &&
      !absl::EqualsIgnoreCase(request().header("transfer-encoding"), "chunked"))
    return reject(400, "the only supported Transfer-Encoding is chunked");
  return parser_->is_done() ? Step::kDone : Step::kBodyFollows;
}

RequestParser::Step RequestParser::reject(unsigned status, std::string why) {
  status_ = status;
  why_ = std::move(why);
  return Step::kRejected;
}

std::string head_of(const HttpAnswer& answer, Framing framing) {
  std::string head =
      absl::StrCat("HTTP/1.1 ", answer.status, " ",
                   std::string(http::obsolete_reason(http::int_to_status(answer.status))), "\r\n");
  const auto add = [&](absl::string_view name, const absl::AlphaNum& value) {
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  };
  if (answer.status != 304) {
    add("Content-Type", answer.type);
    if (framing == Framing::kChunked)
      add("Transfer-Encoding", "chunked");
    else if (framing != Framing::kUntilClose)
      add("Content-Length", answer.body.size());
  }
  for (const auto& [name, value] : answer.headers) add(name, value);
  if (answer.status == 401) add("WWW-Authenticate", R"(Basic realm="Dunlin", charset="UTF-8")");
  add("Date", absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", absl::Now(), absl::UTCTimeZone()));
  add("Cache-Control", "no-store");
  add("Content-Security-Policy", answer.policy);
  add("Cross-Origin-Resource-Policy", "same-origin");
  add("X-Content-Type-Options", "nosniff");
  add("Connection", framing == Framing::kKeepAlive ? "keep-alive" : "close");
  return head + "\r\n";
}

std::string chunk_of(const std::string& text, bool ends_body) {
  const char* const end = ends_body ? "0\r\n\r\n" : "";
  return text.empty() ? end : absl::StrCat(absl::Hex(text.size()), "\r\n", text, "\r\n", end);
}

}  // namespace kv

#include "node/api/http/http_server.h"

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/http.hpp>
#include <list>
#include <optional>
#include <sstream>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/listen.h"
#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/setup.h"

namespace kv {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr std::uint32_t kMaxHeaderBytes = 8 * 1024;
// Before the next attempt to take a connection, where the process has no descriptor left for it.
constexpr std::chrono::milliseconds kAcceptAgain{100};

constexpr const char* kUseHttps =
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
    "This node requires TLS: use https://\n";

unsigned http_status_of(const absl::Status& refusal) {
  if (absl::IsUnauthenticated(refusal)) return 401;
  if (absl::IsPermissionDenied(refusal)) return 403;
  return absl::IsResourceExhausted(refusal) ? 429 : 503;
}

// A script can change these two fields in some browsers, but cannot remove both.
bool is_from_browser(const http::fields& header) {
  return header[http::field::user_agent].starts_with("Mozilla/") ||
         header.count(http::field::accept_language) > 0;
}

HttpServer::Answer unknown_host(const std::string& host) {
  return {403, absl::StrCat("This node does not serve this page under the name \"", host,
                            "\", to prevent DNS rebinding. Use its IP address, or add the name to "
                            "status_page_hosts in the section [server] of its configuration, and "
                            "restart it.\n")};
}

}  // namespace

struct HttpServer::Impl {
  Impl(std::map<std::string, Page> p, const Options& o)
      : pages(std::move(p)), options(o), acceptor(io), retry(io) {}

  struct Connection;
  using Connections = std::list<std::shared_ptr<Connection>>;

  void accept();
  Answer not_found(const std::string& path) const;
  bool is_own(const std::string& host) const;

  const std::map<std::string, Page> pages;
  const Options options;
  Entrance entrance;
  asio::io_context io;
  tcp::acceptor acceptor;
  asio::steady_timer retry;
  Connections open;  // on the thread; the one that was answered last is at the end
  std::thread thread;
};

// Kept by the server until it is closed, and by its own handlers. Several of these may be queued when it is closed, also such as have
// succeeded: each looks first whether it is still open.
struct HttpServer::Impl::Connection : std::enable_shared_from_this<Connection> {
  Connection(Impl& s, tcp::socket taken) : server(s), socket(std::move(taken)), timer(s.io) {}

  void start() {
    tls::answer(socket, server.entrance.tls, tls::Port::kMetrics, kUseHttps,
                [me = shared_from_this()](absl::StatusOr<tls::Begun> found) {
                  if (!found.ok()) return me->close();
                  me->begun = *std::move(found);
                  me->read();
                });
  }

  void limit_time() {
    timer.expires_after(server.options.timeout);
    timer.async_wait([me = shared_from_this()](const error_code& error) {
      const bool is_over = me->timer.expiry() <= asio::steady_timer::clock_type::now();
      if (!error && is_over) me->close();  // it may have been given more time since
    });
  }

  void read() {
    request.emplace();
    request->header_limit(kMaxHeaderBytes);
    request->body_limit(boost::none);  // none is read
    limit_time();
    parse();
  }

  void parse() {
    error_code found = http::error::need_more;
    if (!incoming.empty()) incoming.erase(0, request->put(asio::buffer(incoming), found));
    if (found != http::error::need_more) return handle_request(found);
    if (incoming.size() > kMaxHeaderBytes) return handle_request(http::error::header_limit);
    if (begun.tls_stream != nullptr && begun.tls_stream->is_over()) return close();
    socket.async_read_some(asio::buffer(piece),
                           [me = shared_from_this()](const error_code& error, std::size_t bytes) {
                             if (error || !me->is_open) return me->close();
                             if (me->begun.tls_stream != nullptr)
                               me->begun.tls_stream->open({me->piece.data(), bytes}, me->incoming);
                             else
                               me->incoming.append(me->piece.data(), bytes);
                             me->parse();
                           });
  }

  void handle_request(const error_code& error) {
    if (error == http::error::header_limit) return refuse(431, "the request is too long");
    if (error) return refuse(400, absl::StrCat("this is not an HTTP request: ", error.message()));
    const auto& header = request->get();
    // What follows a header that announces more is not read.
    keep_alive = header.keep_alive() && request->is_done();
    without_body = header.method() == http::verb::head;
    if (header.method() != http::verb::get && !without_body)
      return send({405, absl::StrCat("This port answers GET only, not ",
                                     std::string(header.method_string()), ".\n")});
    const std::string target(header.target());
    const std::string path = target.substr(0, target.find('?'));
    const auto page = server.pages.find(path);
    if (page == server.pages.end()) return send(server.not_found(path));
    limit_time();
    const Audience audience = page->second.audience;
    const bool needs_own_name = audience == Audience::kUsers ||
                                (audience == Audience::kPrograms && is_from_browser(header));
    // Browsers always name a host.
    if (needs_own_name && header.count(http::field::host) > 0)
      if (const std::string host = host_in(std::string(header[http::field::host]));
          !server.is_own(host))
        return send(unknown_host(host));
    if (audience != Audience::kUsers || server.entrance.admit == nullptr) return get(page->second);
    server.entrance.admit(
        begun.origin, std::string(header[http::field::authorization]),
        [me = shared_from_this(), page](const absl::Status& verdict) {
          asio::post(me->server.io, [me, page, verdict] {
            if (verdict.ok()) return me->get(page->second);
            me->send({http_status_of(verdict), absl::StrCat(verdict.message(), "\n")});
          });
        });
  }

  void get(const Page& page) {
    page.get([me = shared_from_this()](std::function<Answer()> answer) {
      asio::post(me->server.io, [me, answer = std::move(answer)] {
        if (me->is_open) me->send(answer());
      });
    });
  }

  void refuse(unsigned status, const std::string& why) {
    keep_alive = false;
    send({status, why + "\n"});
  }

  void send(Answer answer) {
    if (!is_open) return;
    http::response<http::string_body> response;
    response.result(answer.status);
    response.set(http::field::content_type, answer.type);
    response.set(http::field::cache_control, "no-store");
    response.set("Content-Security-Policy", answer.policy);
    response.set("X-Content-Type-Options", "nosniff");
    if (answer.status == 405) response.set(http::field::allow, "GET, HEAD");
    if (answer.status == 401)
      response.set(http::field::www_authenticate, R"(Basic realm="Dunlin", charset="UTF-8")");
    response.keep_alive(keep_alive);
    response.body() = std::move(answer.body);
    response.prepare_payload();
    if (without_body) response.body().clear();
    std::ostringstream text;
    text << response;
    outgoing = std::move(text).str();
    if (begun.tls_stream != nullptr) outgoing = begun.tls_stream->seal(outgoing);
    asio::async_write(socket, asio::buffer(outgoing),
                      [me = shared_from_this()](const error_code& error, std::size_t) {
                        if (!me->is_open) return;
                        me->outgoing.clear();
                        if (error || !me->keep_alive) return me->close();
                        me->server.open.splice(me->server.open.end(), me->server.open, me->place);
                        me->read();
                      });
  }

  void close() {
    if (!std::exchange(is_open, false)) return;
    timer.cancel();
    if (begun.tls_stream != nullptr && outgoing.empty())
      begun.tls_stream->say_goodbye(socket.native_handle());
    error_code ignored;
    socket.shutdown(tcp::socket::shutdown_both, ignored);
    socket.close(ignored);
    server.open.erase(place);
  }

  Impl& server;
  tcp::socket socket;
  asio::steady_timer timer;
  tls::Begun begun;
  std::array<char, 2 * kMaxHeaderBytes> piece{};
  std::string incoming;
  std::optional<http::request_parser<http::empty_body>> request;
  std::string outgoing;  // while it is written
  bool keep_alive = false;
  bool without_body = false;
  bool is_open = true;
  Connections::iterator place;
};

void HttpServer::Impl::accept() {
  acceptor.async_accept([this](const error_code& error, tcp::socket socket) {
    if (!acceptor.is_open()) return;
    if (error) {
      retry.expires_after(kAcceptAgain);
      retry.async_wait([this](const error_code& stopped) {
        if (!stopped) accept();
      });
      return;
    }
    const auto connection = std::make_shared<Connection>(*this, std::move(socket));
    connection->place = open.insert(open.end(), connection);
    if (open.size() > options.max_connections) std::shared_ptr(open.front())->close();
    connection->start();
    accept();
  });
}

HttpServer::Answer HttpServer::Impl::not_found(const std::string& path) const {
  std::string text = absl::StrCat("There is no ", path, " here. There is\n");
  for (const auto& [name, page] : pages) absl::StrAppend(&text, "  ", name, "  ", page.about, "\n");
  return {404, std::move(text)};
}

bool HttpServer::Impl::is_own(const std::string& host) const {
  return entrance.names.contains(host) ||
         (entrance.tls != nullptr && entrance.tls->has_certificates() &&
          entrance.tls->certificates()->is_for_host(host));
}

HttpServer::HttpServer(std::map<std::string, Page> pages) : HttpServer(std::move(pages), {}) {}

HttpServer::HttpServer(std::map<std::string, Page> pages, const Options& options)
    : impl_(std::make_unique<Impl>(std::move(pages), options)) {}

HttpServer::~HttpServer() { stop(); }

void HttpServer::set_entrance(Entrance entrance) { impl_->entrance = std::move(entrance); }

absl::Status HttpServer::start(const std::string& address, const std::string& netns) {
  const absl::Status listening = listen_at(address, netns, impl_->acceptor);
  if (!listening.ok()) return listening;
  impl_->accept();
  impl_->thread = std::thread([impl = impl_.get()] { impl->io.run(); });
  return absl::OkStatus();
}

void HttpServer::stop() {
  if (!impl_->thread.joinable()) return;
  asio::post(impl_->io, [impl = impl_.get()] {
    error_code ignored;
    impl->acceptor.close(ignored);
    impl->retry.cancel();
    while (!impl->open.empty()) std::shared_ptr(impl->open.front())->close();
    impl->io.stop();
  });
  impl_->thread.join();
}

int HttpServer::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace kv

#include "node/api/http/http_server.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <list>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/http/wire.h"
#include "node/api/peer/listen.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/setup.h"

namespace kv {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr std::int64_t kAskBudgetAgainMs = 20;
constexpr std::chrono::seconds kLinger{5};
constexpr std::chrono::seconds kStopGrace{10};
// Before the next attempt to take a connection, where the process has no descriptor left for it.
constexpr std::chrono::milliseconds kHttpAcceptPause{100};

unsigned http_status_of(const absl::Status& refusal) {
  if (absl::IsUnauthenticated(refusal)) return 401;
  if (absl::IsPermissionDenied(refusal)) return 403;
  return absl::IsResourceExhausted(refusal) ? 429 : 503;
}

// A script can change these two fields in some browsers, but cannot remove both.
bool is_from_browser(const HttpRequest& request) {
  return request.header("user-agent").starts_with("Mozilla/") ||
         request.headers.contains("accept-language");
}

HttpAnswer as_text(unsigned status, const std::string& why) { return {status, why + "\n"}; }

HttpServer::Answer unknown_host(const std::string& host) {
  return {403, absl::StrCat("This node does not serve this page under the name \"", host,
                            "\", to prevent DNS rebinding. Use its IP address, or add the name to "
                            "status_page_hosts in the section [server] of its configuration, and "
                            "restart it.\n")};
}

}  // namespace

struct HttpServer::Impl {
  Impl(std::map<std::string, Page> p, Api a, const Options& o)
      : pages(std::move(p)), api(std::move(a)), options(o), acceptor(io), timer(io) {}

  struct Connection;
  class Exchange;
  using Connections = std::list<std::shared_ptr<Connection>>;

  bool has_api() const { return api.handle != nullptr; }
  absl::Status listen(const std::string& address, const std::string& netns);
  void accept();
  void add(tcp::socket socket);
  bool close_one_idle();
  void begin_stop();
  void after(std::int64_t ms, std::function<void()> then);
  Answer not_found(const std::string& path) const;
  bool is_own(const std::string& host) const;

  const std::map<std::string, Page> pages;
  const Api api;
  const Options options;
  MemoryBudget& memory = options.memory == nullptr ? MemoryBudget::unlimited() : *options.memory;
  Entrance entrance;
  asio::io_context io;
  tcp::acceptor acceptor;
  asio::steady_timer timer;  // to accept again, or to end the stop
  Connections open;          // on the thread; the one that was answered last is at the end
  std::array<char, 64 * 1024> piece{};  // shared, so that an idle connection holds no buffer
  log::Lasting rejected;
  std::thread thread;
};

// Kept by the server until it is closed, and by its own handlers. Several of these may be queued when it is closed, also such as have
// succeeded: each looks first whether it is still open.
struct HttpServer::Impl::Connection : std::enable_shared_from_this<Connection> {
  using Clock = asio::steady_timer::clock_type;

  Connection(Impl& s, tcp::socket taken)
      : server(s), socket(std::move(taken)), timer(s.io), account(s.memory) {}

  void start();
  void close_at(Clock::time_point time);
  void limit_time() { close_at(Clock::now() + server.options.timeout); }
  bool is_stranger() const { return !is_admitted && server.entrance.requires_login(); }
  void charge_request(std::size_t bytes);

  void read_request();
  void receive();
  void parse();
  void reserve(std::size_t bytes, void (Connection::*then)());
  void begin_body();
  void handle_request();
  void serve_page(const HttpRequest& request);
  void get(const Page& page);

  void send(Answer answer);
  void write(std::string text, std::function<void()> then);
  void linger();
  void close();

  Impl& server;
  tcp::socket socket;
  asio::steady_timer timer;
  MemoryAccount account;
  const Clock::time_point accepted = Clock::now();
  tls::Begun begun;
  std::string incoming;
  std::optional<RequestParser> parser;  // none: what comes is discarded
  std::size_t reserved = 0;             // for the body that is being read
  std::string outgoing;                 // while it is written
  std::function<void()> on_close;
  bool keep_alive = false;
  bool without_body = false;
  bool is_admitted = false;
  bool is_busy = false;  // with a request of the API, until its answer is written
  bool is_open = true;
  Connections::iterator place;
};

class HttpServer::Impl::Exchange final : public HttpExchange {
 public:
  Exchange(std::shared_ptr<Connection> connection, HttpRequest request)
      : work_(connection->server.io.get_executor()),
        connection_(std::move(connection)),
        request_(std::move(request)) {}

  HttpRequest& request() override { return request_; }
  void note_admitted() override { connection_->is_admitted = true; }
  void respond(Answer answer) override { connection_->send(std::move(answer)); }

  bool is_client_gone() const override {
    pollfd asked{connection_->socket.native_handle(), POLLRDHUP, 0};
    return !connection_->is_open || ::poll(&asked, 1, 0) > 0;
  }

  void after(std::int64_t ms, std::function<void()> then) override {
    connection_->server.after(ms, std::move(then));
  }

  void post(std::size_t bytes, std::function<void()> then) override {
    connection_->account.set(MemoryKind::kHttpResponses, bytes);
    asio::post(connection_->server.io, std::move(then));
  }

  void begin_stream(Answer first, std::function<void()> on_close,
                    std::function<void()> then) override {
    if (!connection_->is_open) return;
    std::string text =
        head_of(first, request_.accepts_chunks ? Framing::kChunked : Framing::kUntilClose);
    if (connection_->without_body) return write(std::move(text), nullptr);
    connection_->on_close = std::move(on_close);
    // The client has nothing more to send but the end of the connection.
    connection_->socket.async_wait(tcp::socket::wait_read,
                                   [of = connection_](const error_code&) { of->close(); });
    text += request_.accepts_chunks ? chunk_of(first.body, then == nullptr) : first.body;
    write(std::move(text), std::move(then));
  }

  void stream(std::string text, std::function<void()> then) override {
    if (request_.accepts_chunks) text = chunk_of(text, then == nullptr);
    write(std::move(text), std::move(then));
  }

 private:
  void write(std::string text, std::function<void()> then) {
    if (then == nullptr) then = [of = connection_] { of->close(); };
    connection_->limit_time();
    connection_->write(std::move(text), std::move(then));
  }

  const asio::executor_work_guard<asio::io_context::executor_type> work_;
  const std::shared_ptr<Connection> connection_;
  HttpRequest request_;
};

void HttpServer::Impl::Connection::start() {
  error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  socket.non_blocking(true, ignored);
  const int descriptor = socket.native_handle();
  account.set_owner(
      [from = socket.remote_endpoint(ignored)] {
        return "the HTTP client at " + tls::address_of(from);
      },
      [descriptor, inode = tls::inode_of(descriptor)] { tls::cut(descriptor, inode); });
  const Answer use_https = server.api.reject(400, "This node requires TLS: use https://");
  tls::answer(socket, server.entrance.tls,
              server.has_api() ? tls::Port::kHttp : tls::Port::kMetrics,
              head_of(use_https, Framing::kLast) + use_https.body,
              [me = shared_from_this()](absl::StatusOr<tls::Begun> found) {
                if (!found.ok() || !me->is_open) return me->close();
                me->begun = *std::move(found);
                me->read_request();
              });
}

void HttpServer::Impl::Connection::close_at(Clock::time_point time) {
  if (!is_open) return;
  timer.expires_at(time);
  timer.async_wait([me = shared_from_this()](const error_code& error) {
    // It may have been given more time since.
    if (!error && me->timer.expiry() <= Clock::now()) me->close();
  });
}

void HttpServer::Impl::Connection::charge_request(std::size_t bytes) {
  const bool is_known = bytes == 0 || !is_stranger();
  account.set(MemoryKind::kHttpRequests, is_known ? std::max(bytes, reserved) : 0);
  account.set(MemoryKind::kWithoutLogin, is_known ? 0 : bytes);
}

void HttpServer::Impl::Connection::read_request() {
  const Options& limits = server.options;
  parser.emplace(limits.max_header_bytes, server.has_api() ? limits.max_body_bytes : SIZE_MAX);
  keep_alive = without_body = false;
  Clock::time_point until = Clock::now() + limits.timeout;
  if (is_stranger()) until = std::min(until, accepted + limits.login_time);
  if (until <= Clock::now()) return close();
  close_at(until);
  parse();
}

void HttpServer::Impl::Connection::receive() {
  if (begun.tls_stream != nullptr && begun.tls_stream->is_over()) return close();
  socket.async_wait(tcp::socket::wait_read, [this, me = shared_from_this()](error_code error) {
    if (error || !is_open) return close();
    const std::string_view bytes(server.piece.data(),
                                 socket.read_some(asio::buffer(server.piece), error));
    if (error && error != asio::error::would_block) return close();
    if (bytes.empty() || !parser.has_value()) return receive();
    account.note_moved(bytes.size());
    if (begun.tls_stream != nullptr)
      begun.tls_stream->open(bytes, incoming);
    else
      incoming.append(bytes);
    parse();
  });
}

void HttpServer::Impl::Connection::parse() {
  const RequestParser::Step step = parser->take(incoming);
  charge_request(parser->bytes() + incoming.size());
  without_body = parser->request().method == "HEAD";
  switch (step) {
    case RequestParser::Step::kNeedsMore:
      if (reserved == 0 && parser->request().body.size() > MemoryAccount::kAlwaysRead)  // chunked
        return reserve(server.options.max_body_bytes, &Connection::receive);
      return receive();
    case RequestParser::Step::kBodyFollows:
      return server.has_api() ? reserve(parser->content_length(), &Connection::begin_body)
                              : handle_request();
    case RequestParser::Step::kDone:
      keep_alive = parser->keep_alive();
      return handle_request();
    case RequestParser::Step::kRejected:
      return send(server.api.reject(parser->status(), parser->why()));
  }
}

// A large body is charged in advance. So those that have begun can finish, while others wait.
void HttpServer::Impl::Connection::reserve(std::size_t bytes, void (Connection::*then)()) {
  if (!is_open) return;
  if (bytes > MemoryAccount::kAlwaysRead && server.memory.should_wait(MemoryKind::kHttpRequests))
    return server.after(kAskBudgetAgainMs,
                        [=, me = shared_from_this()] { me->reserve(bytes, then); });
  reserved = bytes;
  charge_request(parser->bytes() + incoming.size());
  (this->*then)();
}

void HttpServer::Impl::Connection::begin_body() {
  if (!absl::EqualsIgnoreCase(parser->request().header("expect"), "100-continue")) return parse();
  write("HTTP/1.1 100 Continue\r\n\r\n", [this] { parse(); });
}

void HttpServer::Impl::Connection::handle_request() {
  HttpRequest request = std::move(parser->request());
  request.origin = begun.origin;
  // Browsers always name a host.
  request.names_this_node =
      !request.headers.contains("host") || server.is_own(host_in(request.header("host")));
  limit_time();
  if (!server.has_api()) return serve_page(request);
  is_busy = true;
  account.set_served(true);
  server.api.handle(std::make_unique<Exchange>(shared_from_this(), std::move(request)));
}

void HttpServer::Impl::Connection::serve_page(const HttpRequest& request) {
  if (request.method != "GET" && !without_body)
    return send({.status = 405,
                 .body = absl::StrCat("This port answers GET only, not ", request.method, ".\n"),
                 .headers = {{"Allow", "GET, HEAD"}}});
  const std::string path = request.target.substr(0, request.target.find('?'));
  const auto page = server.pages.find(path);
  if (page == server.pages.end()) return send(server.not_found(path));
  const Audience audience = page->second.audience;
  const bool needs_own_name =
      audience == Audience::kUsers || (audience == Audience::kPrograms && is_from_browser(request));
  if (needs_own_name && !request.names_this_node)
    return send(unknown_host(host_in(request.header("host"))));
  if (audience != Audience::kUsers || server.entrance.admit == nullptr) return get(page->second);
  server.entrance.admit(
      begun.origin, request.header("authorization"),
      [me = shared_from_this(), page](const absl::Status& verdict) {
        asio::post(me->server.io, [me, page, verdict] {
          if (verdict.ok()) return me->get(page->second);
          me->send(as_text(http_status_of(verdict), std::string(verdict.message())));
        });
      });
}

void HttpServer::Impl::Connection::get(const Page& page) {
  page.get([me = shared_from_this()](std::function<Answer()> answer) {
    asio::post(me->server.io, [me, answer = std::move(answer)] {
      if (me->is_open) me->send(answer());
    });
  });
}

void HttpServer::Impl::Connection::send(Answer answer) {
  if (!is_open) return;
  parser.reset();
  reserved = 0;
  keep_alive &= server.acceptor.is_open();
  if (!keep_alive) std::string().swap(incoming);
  charge_request(incoming.size());
  std::string text = head_of(answer, keep_alive ? Framing::kKeepAlive : Framing::kLast);
  if (!without_body) text += std::exchange(answer.body, {});
  if (is_busy) limit_time();
  write(std::move(text), [this] {
    is_busy = false;
    if (!server.acceptor.is_open()) return close();
    if (!keep_alive) return linger();
    server.open.splice(server.open.end(), server.open, place);
    read_request();
  });
}

void HttpServer::Impl::Connection::write(std::string text, std::function<void()> then) {
  if (!is_open) return;
  outgoing = begun.tls_stream != nullptr ? begun.tls_stream->seal(text) : std::move(text);
  account.set_served(false);
  account.set(MemoryKind::kHttpResponses, outgoing.size());
  const auto note_progress = [this, noted = std::size_t{0}](const error_code& error,
                                                            std::size_t sent) mutable {
    account.note_moved(sent - std::exchange(noted, sent));
    return error ? 0 : outgoing.size();
  };
  asio::async_write(socket, asio::buffer(outgoing), note_progress,
                    [this, me = shared_from_this(), then = std::move(then)](const error_code& error,
                                                                            std::size_t) {
                      if (error || !is_open) return close();
                      std::string().swap(outgoing);
                      account.set(MemoryKind::kHttpResponses, 0);
                      then();
                    });
}

// To close with unread bytes would reset the connection, and the client would lose the answer.
void HttpServer::Impl::Connection::linger() {
  if (begun.tls_stream != nullptr)
    std::exchange(begun.tls_stream, nullptr)->say_goodbye(socket.native_handle());
  error_code ignored;
  socket.shutdown(tcp::socket::shutdown_send, ignored);
  close_at(Clock::now() + kLinger);
  receive();
}

void HttpServer::Impl::Connection::close() {
  if (!std::exchange(is_open, false)) return;
  timer.cancel();
  if (begun.tls_stream != nullptr && outgoing.empty())
    begun.tls_stream->say_goodbye(socket.native_handle());
  error_code ignored;
  socket.shutdown(tcp::socket::shutdown_both, ignored);
  socket.close(ignored);
  if (on_close != nullptr) std::exchange(on_close, nullptr)();
  server.open.erase(place);
  if (!server.acceptor.is_open() && server.open.empty()) server.timer.cancel();
}

// For an API, as for gRPC, "0.0.0.0" includes IPv6.
absl::Status HttpServer::Impl::listen(const std::string& address, const std::string& netns) {
  if (!has_api() || !address.starts_with("0.0.0.0:")) return listen_at(address, netns, acceptor);
  auto all = listen_at_all(address, netns, io);
  if (all.ok()) acceptor = std::move(all->front());
  return all.status();
}

void HttpServer::Impl::accept() {
  acceptor.async_accept([this](const error_code& error, tcp::socket socket) {
    if (!acceptor.is_open()) return;
    if (error) {
      timer.expires_after(kHttpAcceptPause);
      timer.async_wait([this](const error_code& stopped) {
        if (!stopped) accept();
      });
      return;
    }
    add(std::move(socket));
    accept();
  });
}

void HttpServer::Impl::add(tcp::socket socket) {
  const auto has_room = [&] {
    return open.size() < options.max_connections && move_up(socket, options.lowest_socket);
  };
  if (has_room() || (close_one_idle() && has_room())) {
    const auto connection = std::make_shared<Connection>(*this, std::move(socket));
    connection->place = open.insert(open.end(), connection);
    return connection->start();
  }
  rejected.met("", open.size() < options.max_connections
                       ? refused_without_files(options.lowest_socket)
                       : absl::StrCat("new clients are rejected: ", open.size(),
                                      " HTTP clients are being served, and a node takes no more"));
  const Answer answer = api.reject(503, "this node takes no more connections: try another one");
  error_code ignored;
  asio::write(socket, asio::buffer(head_of(answer, Framing::kLast) + answer.body), ignored);
}

// Busy ones go to the end, so that thousands of watchers are not looked at each time.
bool HttpServer::Impl::close_one_idle() {
  const auto idle =
      std::find_if(open.begin(), open.end(), [](const auto& each) { return !each->is_busy; });
  if (idle == open.end()) return false;
  open.splice(open.end(), open, open.begin(), idle);
  std::shared_ptr(open.front())->close();
  return true;
}

void HttpServer::Impl::begin_stop() {
  error_code ignored;
  acceptor.close(ignored);
  timer.cancel();
  while (close_one_idle()) continue;
  if (open.empty()) return;
  timer.expires_after(kStopGrace);
  timer.async_wait([this](const error_code&) {
    while (!open.empty()) std::shared_ptr(open.front())->close();
  });
}

void HttpServer::Impl::after(std::int64_t ms, std::function<void()> then) {
  const auto alarm = std::make_shared<asio::steady_timer>(io, std::chrono::milliseconds(ms));
  alarm->async_wait([alarm, then = std::move(then)](const error_code&) { then(); });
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
    : impl_(std::make_unique<Impl>(std::move(pages), Api{nullptr, as_text}, options)) {}

HttpServer::HttpServer(Api api, const Options& options)
    : impl_(std::make_unique<Impl>(std::map<std::string, Page>(), std::move(api), options)) {}

HttpServer::~HttpServer() { stop(); }

void HttpServer::set_entrance(Entrance entrance) { impl_->entrance = std::move(entrance); }

absl::Status HttpServer::start(const std::string& address, const std::string& netns) {
  const absl::Status listening = impl_->listen(address, netns);
  if (!listening.ok()) return listening;
  impl_->accept();
  impl_->thread = std::thread([impl = impl_.get()] { impl->io.run(); });
  return absl::OkStatus();
}

void HttpServer::stop() {
  if (!impl_->thread.joinable()) return;
  asio::post(impl_->io, [impl = impl_.get()] { impl->begin_stop(); });
  impl_->thread.join();
}

int HttpServer::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace kv

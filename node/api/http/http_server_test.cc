#include "node/api/http/http_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "node/api/http/testing/http_client.h"
#include "node/api/http/wire.h"

namespace kv::http_server_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

constexpr std::size_t kLarge = 64 << 20;

HttpServer::Page page(const std::string& text, std::size_t times = 1) {
  return {"says " + text, [text, times](const HttpServer::Respond& respond) {
            respond([text, times] {
              std::string body;
              for (std::size_t i = 0; i < times; ++i) body += text;
              return HttpServer::Answer{200, std::move(body)};
            });
          }};
}

class HttpServerTest : public testing::Test {
 protected:
  int start(const HttpServer::Options& options = {}) {
    server_.emplace(
        std::map<std::string, HttpServer::Page>{{"/a", page("one")},
                                                {"/b", page("two")},
                                                {"/large", page(std::string(64, 'x'), kLarge / 64)},
                                                {"/never", {"", [](const auto&) {}}}},
        options);
    EXPECT_TRUE(server_->start("127.0.0.1:0").ok());
    return server_->port();
  }

  std::optional<HttpServer> server_;
};

TEST_F(HttpServerTest, ServesItsPagesOnAConnectionThatStays) {
  HttpClient client(start());
  EXPECT_EQ(client.get("/a").body, "one");
  EXPECT_EQ(client.get("/b?x=1").body, "two");
  const auto head = client.ask("HEAD", "/a");
  EXPECT_EQ(head.status, 200U);
  EXPECT_EQ(head.body, "");
  EXPECT_EQ(client.get("/a").body, "one");
}

TEST_F(HttpServerTest, SaysWhatThereIsInsteadOfWhatIsAskedFor) {
  HttpClient client(start());
  const auto other = client.get("/");
  EXPECT_EQ(other.status, 404U);
  EXPECT_THAT(other.body, AllOf(HasSubstr("/a  says one"), HasSubstr("/b  says two")));
  const auto post = client.ask("POST", "/a");
  EXPECT_EQ(post.status, 405U);
  EXPECT_THAT(post.body, AllOf(HasSubstr("GET"), HasSubstr("POST")));
}

TEST_F(HttpServerTest, RefusesWhatIsNoRequestOrTooLongAndServesOthers) {
  const int port = start();
  HttpClient nonsense(port);
  nonsense.send("\x16\x03\x01 hello\r\n\r\n");
  EXPECT_EQ(nonsense.read().status, 400U);
  EXPECT_EQ(nonsense.read_some(1), 0U);
  HttpClient endless(port);
  endless.send("GET /a HTTP/1.1\r\nX: " + std::string(20'000, 'x'));
  EXPECT_EQ(endless.read().status, 431U);
  HttpClient with_body(port);
  with_body.send("POST /a HTTP/1.1\r\nContent-Length: 1000000000\r\n\r\nabc");
  EXPECT_EQ(with_body.read().status, 405U);
  EXPECT_EQ(with_body.read_some(1), 0U) << "what follows is not read";
  EXPECT_EQ(HttpClient(port).get("/a").body, "one");
}

TEST_F(HttpServerTest, EndsAConnectionOnWhichNothingHappensInTime) {
  const int port = start({.timeout = std::chrono::seconds(2)});
  HttpClient half(port);
  half.send("GET /a HT");
  HttpClient unanswered(port);
  EXPECT_EQ(unanswered.get("/never").status, 0U);
  EXPECT_EQ(half.read_some(1), 0U);
  EXPECT_EQ(HttpClient(port).get("/a").body, "one");
}

TEST_F(HttpServerTest, ASlowReaderHoldsUpNobody) {
  const int port = start({.timeout = std::chrono::hours(1)});
  HttpClient slow(port);
  slow.send("GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n");
  for (int i = 0; i < 10; ++i) {
    ASSERT_GT(slow.read_some(4096), 0U);
    ASSERT_EQ(HttpClient(port).get("/a").body, "one");
  }
}

TEST_F(HttpServerTest, ASlowReaderIsCutOff) {
  const int port = start({.timeout = std::chrono::milliseconds(100)});
  HttpClient slow(port);
  slow.send("GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n");
  std::size_t taken = slow.read_some(1);
  EXPECT_EQ(HttpClient(port).get("/never").status, 0U);  // its time ends after the reader's
  for (std::size_t bytes = 1; bytes > 0 && taken < kLarge; taken += bytes)
    bytes = slow.read_some(4096);
  EXPECT_LT(taken, kLarge);
}

TEST_F(HttpServerTest, OneConnectionTooManyTakesThePlaceOfTheOneThatIsSilentForTheLongest) {
  const int port = start({.max_connections = 2});
  HttpClient first(port);
  EXPECT_EQ(first.get("/a").status, 200U);
  HttpClient second(port);
  EXPECT_EQ(second.get("/a").status, 200U);
  EXPECT_EQ(first.get("/a").status, 200U);
  HttpClient third(port);
  EXPECT_EQ(third.get("/a").status, 200U);
  EXPECT_EQ(second.read_some(1), 0U);
  EXPECT_EQ(first.get("/a").status, 200U);
}

// Both become ready while the server's thread is busy: it answers the request, and closes that connection before it has noted the answer.
TEST_F(HttpServerTest, AConnectionMayEndJustAsItsAnswerIsWritten) {
  std::promise<void> is_busy;
  std::promise<void> go_on;
  HttpServer server({{"/busy",
                      {"",
                       [&](const HttpServer::Respond& respond) {
                         respond([&] {
                           is_busy.set_value();
                           go_on.get_future().wait();
                           return HttpServer::Answer{};
                         });
                       }}},
                     {"/a", page("one")}},
                    {.max_connections = 2});
  ASSERT_TRUE(server.start("127.0.0.1:0").ok());
  HttpClient first(server.port());
  EXPECT_EQ(first.get("/a").body, "one");
  HttpClient busy(server.port());
  busy.send("GET /busy HTTP/1.1\r\n\r\n");
  is_busy.get_future().wait();
  first.send("GET /none HTTP/1.1\r\n\r\n");
  HttpClient third(server.port());
  go_on.set_value();
  EXPECT_EQ(busy.read().status, 200U);
  EXPECT_EQ(first.read().status, 404U);
  EXPECT_EQ(first.read_some(1), 0U);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(third.get("/a").body, "one");
    EXPECT_EQ(HttpClient(server.port()).get("/a").body, "one");
  }
}

TEST_F(HttpServerTest, APortInUseIsNamed) {
  const std::string taken = "127.0.0.1:" + std::to_string(start());
  const absl::Status status = HttpServer({}).start(taken);
  EXPECT_THAT(std::string(status.message()),
              AllOf(HasSubstr("cannot listen on " + taken), HasSubstr("another process")));
}

TEST_F(HttpServerTest, StopsWhileConnectionsAreOpen) {
  HttpClient idle(start());
  EXPECT_EQ(idle.get("/a").status, 200U);
  HttpClient unanswered(server_->port());
  unanswered.send("GET /never HTTP/1.1\r\n\r\n");
  server_->stop();
  EXPECT_EQ(idle.read_some(1), 0U);
  EXPECT_EQ(unanswered.read_some(1), 0U);
}

// "/login" admits the client. "/stream" sends a head, and stays.
HttpServer::Api test_api() {
  const auto handle = [](std::unique_ptr<HttpExchange> exchange) {
    const HttpRequest& request = exchange->request();
    if (request.target == "/login") exchange->note_admitted();
    if (request.target == "/stream")
      return exchange->begin_stream(
          {}, [] {}, [] {});
    exchange->respond({200, request.body});
  };
  return {handle, [](unsigned status, const std::string& why) { return HttpAnswer{status, why}; }};
}

TEST(HttpApiServer, EndsOnlyConnectionsThatDoNotLogIn) {
  std::atomic<bool> is_required = false;
  HttpServer server(
      test_api(), {.timeout = std::chrono::hours(1), .login_time = std::chrono::milliseconds(20)});
  server.set_entrance({.requires_login = [&] { return is_required.load(); }});
  ASSERT_TRUE(server.start("127.0.0.1:0").ok());
  HttpClient user(server.port());
  EXPECT_EQ(user.get("/login").status, 200U);
  is_required = true;
  EXPECT_EQ(HttpClient(server.port()).read_some(1), 0U);
  HttpClient talker(server.port());
  while (talker.get("/").status != 0) continue;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(user.get("/").status, 200U);
}

TEST(HttpApiServer, AtTheLimitIdleConnectionsGiveWayAndBusyOnesDoNot) {
  HttpServer server(test_api(), {.max_connections = 2, .timeout = std::chrono::hours(1)});
  ASSERT_TRUE(server.start("127.0.0.1:0").ok());
  const auto begin_stream = [](HttpClient& client) {
    client.send("GET /stream HTTP/1.1\r\n\r\n");
    return client.read(true).status;
  };
  HttpClient first(server.port());
  EXPECT_EQ(begin_stream(first), 200U);
  HttpClient idle(server.port());
  EXPECT_EQ(idle.get("/").status, 200U);
  HttpClient second(server.port());
  EXPECT_EQ(begin_stream(second), 200U);
  EXPECT_EQ(idle.read_some(1), 0U);
  EXPECT_EQ(HttpClient(server.port()).read().status, 503U);
}

TEST(RequestParser, TakesRequestsInPiecesOfAnySize) {
  const std::string sent =
      "PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\nX: 1\r\nx: 2\r\n\r\n"
      "2\r\nab\r\n3;n=v\r\ncde\r\n0\r\nX: trailer\r\n\r\n"
      "PUT /b HTTP/1.1\r\nContent-Length: 2\r\n\r\nfgGET /c HTTP/1.1\r\n\r\n";
  using Step = RequestParser::Step;
  for (std::size_t size = 1; size <= sent.size(); ++size) {
    std::optional<RequestParser> parser(std::in_place, 1000, 5);
    std::string incoming;
    std::string found;
    for (std::size_t at = 0; at < sent.size(); at += size) {
      incoming += sent.substr(at, size);
      for (Step step; (step = parser->take(incoming)) != Step::kNeedsMore;) {
        ASSERT_NE(step, Step::kRejected) << size << parser->why();
        if (step != Step::kDone) continue;
        const HttpRequest& request = parser->request();
        found += request.target + "(" + request.header("x") + ")" + request.body;
        parser.emplace(1000, 5);
      }
    }
    EXPECT_EQ(found, "/a(1, 2)abcde/b()fg/c()") << size;
  }
}

}  // namespace
}  // namespace kv::http_server_test

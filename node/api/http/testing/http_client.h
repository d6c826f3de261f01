// A client that can do what a good one does not: for tests. Blocks; not thread-safe.
#pragma once

#include <boost/asio/buffer.hpp>
#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <string>

namespace kv {

class HttpClient {
 public:
  explicit HttpClient(int port) {
    socket_.connect({boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(port)});
  }

  struct Answer {
    unsigned status = 0;  // 0: the connection has ended
    std::string body;
    std::string policy{};  // Content-Security-Policy
  };

  Answer get(const std::string& path) { return ask("GET", path); }
  // `fields`: further lines of the header.
  Answer get_as(const std::string& host, const std::string& path, const std::string& fields = "") {
    send("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + fields + "\r\n");
    return read();
  }
  Answer ask(const std::string& method, const std::string& path) {
    send(method + " " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    return read(method == "HEAD");
  }

  void send(const std::string& bytes) {
    boost::system::error_code ended;
    boost::asio::write(socket_, boost::asio::buffer(bytes), ended);
  }

  Answer read(bool without_body = false) {
    boost::beast::http::response_parser<boost::beast::http::string_body> parser;
    parser.skip(without_body);
    boost::system::error_code error;
    boost::beast::http::read(socket_, buffer_, parser, error);
    if (error) return {};
    return {parser.get().result_int(), parser.get().body(),
            std::string(parser.get()["Content-Security-Policy"])};
  }

  // Up to so many bytes, as they come; 0: the connection has ended.
  std::size_t read_some(std::size_t bytes) {
    std::string out(bytes, '\0');
    boost::system::error_code error;
    return socket_.read_some(boost::asio::buffer(out), error);
  }

 private:
  boost::asio::io_context io_;
  boost::asio::ip::tcp::socket socket_{io_};
  boost::beast::flat_buffer buffer_;
};

}  // namespace kv

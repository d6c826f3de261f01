// TLS for one connection whose owner reads and writes the socket itself: bytes in, bytes out. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct ssl_st;

namespace kv::tls {

class Certificates;

constexpr char kFirstByte = 0x16;  // of every connection with TLS

class Stream {
 public:
  // A node must show a node's certificate. A client may show one of the authority, or none.
  enum class Role : std::uint8_t { kCallsNode, kServesNode, kServesClient };
  enum class Step : std::uint8_t { kWantsToRead, kWantsToWrite, kDone, kFailed };

  Stream(const Certificates& certificates, Role role);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // Goes on with the handshake, without blocking. Only this uses the socket, and it takes nothing that comes behind.
  Step shake_hands(int socket);
  bool has_heard_tls() const;  // what has come, if anything, begins as TLS does

  std::string common_name() const;  // of the other side; empty: it has shown no certificate
  bool is_http2() const;

  // Appends what has come as a whole by now.
  void open(std::string_view sealed, std::string& plain);
  // All that it returns is to be sent, in this order.
  std::string seal(std::string_view plain);
  // Tells the other side that nothing was cut off, if the socket takes it. Not while something sealed waits to be sent.
  void say_goodbye(int socket);

  // Nothing more will be opened.
  bool is_over() const { return !why_over_.empty(); }
  const std::string& why_over() const { return why_over_; }

 private:
  struct Wire;

  const std::unique_ptr<Wire> wire_;
  ssl_st* const ssl_;
  std::string why_over_;
};

}  // namespace kv::tls

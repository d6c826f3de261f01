// One authenticated connection to a Redis port, plaintext or TLS. Blocks, and throws Broken or
// Fatal. Not thread-safe.
#pragma once

#include <absl/status/statusor.h>
#include <chrono>
#include <memory>
#include "client/cli/commands/migrate/resp.h"
#include "client/cli/records/byte_source.h"
#include "kv/credentials.h"

namespace kv::cli::migrate {

using Clock = std::chrono::steady_clock;

// Redis pings its replicas every 10 s, and a node answers within 30 s.
constexpr std::chrono::seconds kLongestSilence{60};

struct Endpoint {
  std::string address{};  // "host:port"
  bool is_tls = false;    // without a CA file, the system's CAs count
  client::Credentials credentials{};
  // The longest wait for the server while connecting and logging in, and the longest afterwards.
  std::chrono::milliseconds login_timeout = std::chrono::seconds(10);
  std::chrono::milliseconds reply_timeout = kLongestSilence;
};

// redis://[USER@]HOST[:PORT], or rediss:// for TLS. An error never repeats the text.
absl::StatusOr<Endpoint> parse_url(const std::string& url);

class Link : public PieceBuffer {
 public:
  explicit Link(const Endpoint& endpoint);
  ~Link() override;

  // Sends commands that add_command has encoded. read_reply reads their replies from this link.
  void write(const std::string& bytes);
  void send(const Words& command);
  Reply ask(const Words& command);
  // `commands`: so many, encoded.
  std::vector<Reply> exchange(const std::string& commands, std::size_t count);

  bool wait_for_bytes(std::chrono::milliseconds most);

 private:
  struct Socket;

  void connect(const std::string& address, std::chrono::milliseconds timeout);
  void start_tls(const Endpoint& endpoint);
  std::string next_piece() override;

  std::unique_ptr<Socket> socket_;
};

}  // namespace kv::cli::migrate

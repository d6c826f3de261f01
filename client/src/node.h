// One endpoint: its address and the channel to it, connected on demand.
// Thread-safety: connect() from any thread. Channels outlive the Node while somebody uses one.
#pragma once

#include <absl/status/statusor.h>
#include <grpcpp/client_context.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "client/src/secure/identity.h"
#include "kv/v1/admin.grpc.pb.h"
#include "kv/v1/kv.grpc.pb.h"

namespace kv::client {

using Clock = std::chrono::steady_clock;

// gRPC takes deadlines on the wall clock; this one is as far away as `at` is.
std::chrono::system_clock::time_point wall_deadline(Clock::time_point at);

// Tells the node how large a failure may be (kv.proto), where that may matter. `sent_bytes`: of the request's token and session.
void announce_metadata_limit(grpc::ClientContext& context, std::size_t sent_bytes);

class Node {
 public:
  struct Stubs {
    Stubs(std::shared_ptr<grpc::Channel> channel_to_node, std::string login);

    // Gives a call what each one needs: its deadline, and the login.
    void prepare(grpc::ClientContext& context, Clock::time_point deadline) const;
    void add_login(grpc::ClientContext& context) const;

    std::string authorization;
    std::shared_ptr<grpc::Channel> channel;
    std::unique_ptr<v1::KeyValue::Stub> key_value;
    std::unique_ptr<v1::Admin::Stub> admin;
  };

  // `lean`: for measuring. Its channel does nothing for a request that the node does not see: it repeats none by itself, and
  // compresses nothing. `is_guess`: nobody has said that there is a node at this address.
  Node(std::string address, std::shared_ptr<Identity> identity, bool lean = false,
       bool is_guess = false)
      : address_(std::move(address)),
        identity_(std::move(identity)),
        lean_(lean),
        is_guess_(is_guess) {}

  const std::string& address() const { return address_; }
  const std::shared_ptr<Identity>& identity() const { return identity_; }
  bool is_guess() const { return is_guess_; }

  // Waits until the channel is connected: at once when it is, else for one fresh attempt that may
  // last until `deadline`, or until it is stopped. Otherwise nothing was sent: kUnavailable, it cannot be connected;
  // kDeadlineExceeded, not in this time; kInvalidArgument, the password may not go there.
  // A request sent on the stubs right after may still meet a broken connection.
  absl::StatusOr<std::shared_ptr<Stubs>> connect(Clock::time_point deadline,
                                                 const std::stop_token& stop = {});

  // Returns the connection if it is ready, and null otherwise. Never waits.
  std::shared_ptr<Stubs> connected();

  // Returns a new, lean channel that shares no connection with others. Its first call connects it.
  // Precondition: connect() has succeeded, which checks that the password may go to this address.
  std::shared_ptr<Stubs> separate_connection() const;

  // The message of a failed connect(), with what TLS has to do with it. Finding that out may take half of the time that is left, so try
  // other nodes first.
  std::string explain(const absl::Status& failed, Clock::time_point deadline);

  // No answer came on the connection of these: the next connect() makes another. It may have died without a word, and gRPC
  // would go on using it until TCP gives up.
  void drop(const std::shared_ptr<Stubs>& unanswered);

 private:
  std::shared_ptr<Stubs> stubs();
  std::string cannot_connect() const;  // with the mutex held

  const std::string address_;
  const std::shared_ptr<Identity> identity_;
  const bool lean_;
  const bool is_guess_;
  std::mutex mutex_;
  std::shared_ptr<Stubs> stubs_;  // null before the first use
  std::string obstacle_;          // why the last connection failed, if that is known
  Clock::duration tried_for_{};   // until it failed
  Clock::time_point next_probe_{};
};

// kInvalidArgument unless `text` is "host:port" with a port from 1 to 65535; an IPv6 host stands in
// brackets.
absl::Status check_address(const std::string& text);

}  // namespace kv::client

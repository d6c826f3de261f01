// Charges the memory that gRPC holds for each client to the budget, and ends connections that do
// not log in. Thread-safe.
//
// gRPC's own quota cannot do that. It does not say who holds what, and when it is used up it resets
// a call of each connection in turn, idle watchers too. It only backs this up.
//
// gRPC shows a request only once it is whole. So what a connection holds of unfinished ones is
// estimated: the bytes that the kernel has received on it, less the requests that were shown.
// Nor does gRPC report a request that is cancelled halfway. So the estimate is cut to what the
// streams that are still open can hold.
#pragma once

#include <grpcpp/server_context.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>

#include "node/api/grpc/listener/open_streams.h"
#include "node/base/limits.h"
#include "node/base/mutex.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/memory/budget.h"

namespace kv {

class ClientConnections {
  enum class Standing : std::uint8_t { kStranger, kProbe, kAdmitted };
  struct Client;

 public:
  struct Options {
    MemoryBudget* memory = nullptr;  // outlives it
    std::function<bool()> requires_login = [] { return false; };
    // A login comes with a request, which may take so long to send.
    std::chrono::milliseconds login_time{kMaxDeadlineMs};
  };

  // What one call tells about its connection. Without attach(), its methods do nothing.
  class Call {
   public:
    Call() = default;
    ~Call();
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    void attach(ClientConnections& all, const grpc::ServerContext& context);

    // A message has arrived, and more may follow. Such a call can always hold an unfinished
    // message, and does not extend the time for the login.
    void note_message(std::size_t bytes);
    // The request of a call that has only one has arrived.
    void note_only_request(std::size_t bytes);
    // The client has logged in, or has asked for something that needs no login.
    void note_admitted() { raise(Standing::kAdmitted); }
    // A health check lifts the deadline for the login, and gives no share of the memory.
    void note_probe() { raise(Standing::kProbe); }
    // Charges unsent responses, until the next call of this or the call's end. One thread at a time.
    void hold_response(std::size_t bytes);

   private:
    void raise(Standing standing);

    std::shared_ptr<Client> client_;
    std::size_t held_ = 0;
    bool has_whole_request_ = false;
  };

  ClientConnections(Options options, std::size_t max_message_bytes);
  ~ClientConnections();

  // Before gRPC gets the socket. `address`: of the client.
  void add(int socket, const std::string& address);

 private:
  using Clock = std::chrono::steady_clock;
  using Clients = std::set<std::shared_ptr<Client>>;

  void run(const std::stop_token& over);
  void add_active(Clients& clients, int timeout_ms);
  bool measure(const std::shared_ptr<Client>& client, bool requires_login);
  void forget_cancelled(Client& client);
  void sweep(bool requires_login, Clients& holders);
  void remove(const std::shared_ptr<Client>& client);

  const Options options_;
  const std::size_t max_message_bytes_;
  const int events_;  // epoll: which sockets have received something
  const int stop_;    // an eventfd among those
  log::Lasting late_;
  OpenStreams streams_;  // of the thread that measures
  SharedMutex mutex_;
  std::map<int, std::shared_ptr<Client>> by_socket_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::shared_ptr<Client>> by_address_ ABSL_GUARDED_BY(mutex_);
  std::jthread thread_;
};

}  // namespace kv

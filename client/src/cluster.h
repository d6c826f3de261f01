// Runs requests against the cluster: which node, how often, for how long. In two ways: ordered_cluster.h asks the addresses that it is
// given, connected/router.h finds the nodes by itself.
// Thread-safety: all of it from any thread; requests of all threads share what they learn about the nodes.
#pragma once

#include <absl/functional/function_ref.h>
#include <absl/strings/string_view.h>
#include <grpcpp/client_context.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/src/failure.h"
#include "client/src/node.h"
#include "client/src/reply.h"
#include "kv/connect.h"
#include "kv/types.h"
#include "kv/v1/kv.pb.h"

namespace kv::client {

class Multiplexer;
struct Exchange;

inline constexpr std::size_t kLargeRequestBytes = 64 * 1024;

// One request of a caller, however often it is sent.
struct Call {
  RequestKind kind = RequestKind::kRead;
  std::chrono::milliseconds timeout{};  // of all attempts, connections and pauses together
  // The one key that it is about, if there is one: its replicas are the best to ask.
  absl::string_view bucket{};
  absl::string_view key{};
  absl::string_view sticky_to{};  // see ReadOptions
  bool can_share_stream = false;  // It is a single get, put, delete or update.
  bool is_prefix = false;         // `key` is the prefix of a scan.
  bool is_large = false;          // It sends more than kLargeRequestBytes.
};

// The node that one attempt goes to.
struct Route {
  std::size_t index = 0;  // The cluster's number for the node.
  std::shared_ptr<Node> node{};
  std::shared_ptr<Node::Stubs> stubs{};
  Clock::time_point sent{};
  Clock::time_point until{};  // The deadline of the attempt.
  // If it is later than `until`, an attempt that moves a large value may take so long.
  Clock::time_point transfer_until{};
  bool is_large = false;
};

class Cluster {
 public:
  // Sends the request once. The context already has its deadline and login.
  using Attempt = absl::FunctionRef<grpc::Status(Node::Stubs&, grpc::ClientContext&)>;

  Cluster(std::shared_ptr<Identity> identity, std::uint64_t seed, bool unary_only);
  virtual ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Nothing: the last attempt succeeded.
  std::optional<Failure> run(const Call& call, Attempt attempt);

  // The same for a single operation, which travels on the node's shared stream where possible.
  std::optional<Failure> execute(Call call, Exchange& exchange);

  // For callers that must not block, and that submit the first attempt to multiplexer() themselves.
  // begin_attempt() returns nothing unless the best node is connected. Every route that it returns
  // must be passed to one of the other two: to cancel_attempt() if it was not used.
  virtual std::optional<Route> begin_attempt(const Call& call) = 0;
  virtual void cancel_attempt(const Route& /*route*/) {}
  // Returns nothing after a success. Otherwise the verdict says whether the caller may retry.
  virtual std::optional<Verdict> end_attempt(const Call& call, const Route& route,
                                             const Reply& reply) = 0;
  Multiplexer* multiplexer() const { return multiplexer_.get(); }  // Null with `unary_only`.
  std::uint64_t streamed() const;                                  // See ClientCounters.

  // Where to begin to look for all of them; the most promising first.
  virtual std::vector<std::shared_ptr<Node>> nodes() const = 0;

  // Makes nodes() and preferred() begin in the client's region. kInvalidArgument: there is no such region.
  virtual absl::Status find_region(std::chrono::milliseconds /*timeout*/) {
    return absl::OkStatus();
  }
  virtual std::string region() const = 0;  // empty: not known, or the cluster has none

  // For a write without one, so that it can be sent again; empty: it stays without.
  virtual std::string new_request_id() { return {}; }

  // Index of the node that the next request is sent to first; lets it start at another one, unless something moved on from `index`.
  virtual std::size_t preferred() const { return 0; }
  virtual void leave(std::size_t /*index*/) {}

  virtual ClientCounters counters() const { return {}; }

  const std::shared_ptr<Identity>& identity() const { return identity_; }

  // Whether the latest response to a batch said that the cluster is busy with other clients.
  bool is_busy() const { return is_busy_; }
  void set_busy(bool is_busy) { is_busy_ = is_busy; }

  // A different number each time, for the jitter of one request.
  std::uint64_t next_seed();

 protected:
  // Sends the request once. A hedged get replaces the route by the one that has answered.
  using Send = absl::FunctionRef<Reply(Route&)>;

  // Chooses nodes and calls `send`, until an attempt succeeds or no more are allowed.
  virtual std::optional<Failure> run_attempts(const Call& call, Send send) = 0;
  // One attempt of execute().
  virtual Reply send_exchange(const Call& call, Route& route, Exchange& exchange);

 private:
  const std::shared_ptr<Identity> identity_;
  std::atomic<std::uint64_t> seed_;
  std::atomic<bool> is_busy_ = false;
  const std::unique_ptr<Multiplexer> multiplexer_;
};

// Runs `attempt` on the route's main connection, with its deadline and the login.
Reply call_unary(const Route& route, Cluster::Attempt attempt);

}  // namespace kv::client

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
#include "kv/connect.h"
#include "kv/types.h"
#include "kv/v1/kv.pb.h"

namespace kv::client {

// One request of a caller, however often it is sent.
struct Call {
  RequestKind kind = RequestKind::kRead;
  std::chrono::milliseconds timeout{};  // of all attempts, connections and pauses together
  // The one key that it is about, if there is one: its replicas are the best to ask.
  absl::string_view bucket{};
  absl::string_view key{};
  absl::string_view sticky_to{};  // see ReadOptions
};

class Cluster {
 public:
  // Sends the request once. The context already has its deadline and login.
  using Attempt = absl::FunctionRef<grpc::Status(Node::Stubs&, grpc::ClientContext&)>;

  Cluster(std::shared_ptr<Identity> identity, std::uint64_t seed)
      : identity_(std::move(identity)), seed_(seed) {}
  virtual ~Cluster() = default;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Nothing: the last attempt succeeded.
  virtual std::optional<Failure> run(const Call& call, Attempt attempt) = 0;

  // The same for a get, which may be sent to two nodes at once.
  virtual std::optional<Failure> get(const Call& call, const v1::GetRequest& request,
                                     v1::GetResponse& response);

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

  // A different number each time, for the jitter of one request.
  std::uint64_t next_seed();

 private:
  const std::shared_ptr<Identity> identity_;
  std::atomic<std::uint64_t> seed_;
};

}  // namespace kv::client

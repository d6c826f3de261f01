// Finds the nodes of a cluster by itself, and chooses among them for each request (kv/connect.h). What it decides by is in fleet.h,
// course.h and places.h; here is what it sends, and a thread that asks the nodes how they are.
#pragma once

#include <absl/status/statusor.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "client/src/cluster.h"
#include "client/src/connected/course.h"
#include "client/src/connected/fleet.h"
#include "client/src/connected/places.h"
#include "client/src/policies/late.h"
#include "client/src/policies/retry_budget.h"

namespace kv::client {

class Router final : public Cluster {
 public:
  static absl::StatusOr<std::unique_ptr<Router>> connect(const std::vector<std::string>& addresses,
                                                         const ConnectOptions& options,
                                                         std::uint64_t seed);
  ~Router() override;

  std::optional<Route> begin_attempt(const Call& call) override;
  std::optional<Verdict> end_attempt(const Call& call, const Route& route,
                                     const Reply& reply) override;
  void cancel_attempt(const Route& route) override { end(route, Fleet::End::kUnused); }
  std::vector<std::shared_ptr<Node>> nodes() const override;
  std::string region() const override;
  std::string new_request_id() override;
  ClientCounters counters() const override;

 private:
  Router(const std::vector<std::string>& addresses, const ConnectOptions& options,
         const std::shared_ptr<Identity>& identity, std::uint64_t seed);

  std::optional<Failure> run_attempts(const Call& call, Send send) override;
  Reply send_exchange(const Call& call, Route& taken, Exchange& exchange) override;
  std::optional<Route> take(const Call& call, absl::Span<const std::size_t> tried);
  void end(const Route& taken, Fleet::End how);
  bool leaves_region(const Route& from, const Route& to) const;
  Failure refuse();
  // Ends a failed attempt, and records what it shows about the node.
  Verdict note_failure(const Call& call, const Route& taken, const Reply& reply);
  // A connected node for the hedge of a late get, if the budget allows one.
  std::optional<Route> take_for_hedge(const Call& call, const Route& first);

  absl::Status find_members(std::chrono::milliseconds timeout);
  // False: it is another cluster's.
  bool learn(const Node& from, const v1::LayoutResponse& layout);
  void choose_region(const v1::LayoutResponse& layout);  // with the mutex held
  // True: all that were asked are well.
  bool look_after(std::chrono::milliseconds timeout, bool only_near = false);
  bool is_who_it_should_be(Fleet::Name name, Node& node, std::chrono::milliseconds timeout);
  void keep_looking();
  void tell_news();

  const std::vector<std::string> addresses_;  // that were given; the first names of the fleet
  const ConnectOptions options_;
  const std::uint64_t name_;  // of this client, in its request ids

  mutable std::mutex mutex_;  // of all down to the thread
  Fleet fleet_;
  std::vector<std::shared_ptr<Node>> nodes_;  // by the fleet's names
  std::vector<Fleet::Name> members_;          // those that are not gone
  std::shared_ptr<const Places> places_ = std::make_shared<const Places>();
  std::set<Fleet::Name> recognized_;  // those that have said who they are
  std::uint64_t version_ = 0;         // of the layout
  std::string first_id_;              // of the first node that has answered
  RetryBudget repetitions_;
  RetryBudget hedges_;
  Late late_;
  ClientCounters counters_;
  std::vector<std::unique_ptr<grpc::CompletionQueue>> queues_;  // that no get uses now

  std::condition_variable stopping_;
  bool is_stopping_ = false;
  std::string cluster_;  // its name; of whoever asks for the layout
  std::thread thread_;
};

}  // namespace kv::client

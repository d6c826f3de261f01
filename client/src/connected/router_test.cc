#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <stdexcept>

#include "client/src/cluster.h"
#include "client/testing/clients.h"
#include "client/testing/fake_cluster.h"
#include "client/testing/sockets.h"
#include "kv/client.h"

namespace kv::client::router_test {
namespace {

using std::chrono::milliseconds;
using testing::FakeCluster;
using testing::FakeNode;
using testing::kPatience;
using testing::RefusingPort;
using testing::Tunnel;

std::unique_ptr<Client> connect(const std::string& address, const ConnectOptions& options = {}) {
  auto client = Client::connect(address, options);
  EXPECT_TRUE(client.ok()) << client.status();
  return *std::move(client);
}

// Until the condition holds.
template <typename Condition>
bool eventually(const Condition& condition) {
  const auto end = std::chrono::steady_clock::now() + kPatience;
  while (!condition() && std::chrono::steady_clock::now() < end) testing::pause_before_next_look();
  return condition();
}

// Client::connect() waits only a moment for the other nodes.
std::unique_ptr<Client> connect_to_all(const std::string& address, const ConnectOptions& options) {
  auto client = connect(address, options);
  EXPECT_TRUE(eventually([&] {
    return std::ranges::all_of(client->counters().nodes, &ClientCounters::Node::is_well);
  }));
  return client;
}

// Shared, because a node may still look at it when the test has ended.
using Switch = std::shared_ptr<std::atomic<bool>>;

FakeNode::Hook hang(const Switch& hangs) {
  return [hangs](const std::string& method,
                 grpc::ServerContext& context) -> std::optional<grpc::Status> {
    if (method == "Layout") return std::nullopt;
    while (*hangs && !context.IsCancelled()) testing::pause_before_next_look();
    return std::nullopt;
  };
}

TEST(Connect, OneAddressIsEnoughToUseAllNodes) {
  FakeCluster cluster;
  const auto client =
      connect_to_all(cluster.node(1).address(), {.balancing = Balancing::kRoundRobin, .hedges = 0});
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(client->get("k").ok());
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(cluster.node(i).calls("Get"), 10) << i;
  EXPECT_EQ(client->counters().calls, 30U);
  EXPECT_EQ(client->counters().nodes.size(), 3U);
}

TEST(Connect, StartsWhileOneOfItsAddressesIsDown) {
  FakeCluster cluster(1);
  const RefusingPort dead;
  const testing::SilentPort stopped;
  const std::string& well = cluster.node(0).address();
  for (const std::string& down : {dead.address(), stopped.address()}) {
    const auto client = Client::connect({down, well}, {.timeout = milliseconds(2400)});
    ASSERT_TRUE(client.ok()) << client.status();
    for (int i = 0; i < 10; ++i) EXPECT_TRUE((*client)->get("k", {.timeout = kPatience}).ok());
    EXPECT_EQ((*client)->counters().repetitions, 0U);
  }
  EXPECT_TRUE(Client::connect(dead.address() + "," + well).ok()) << "as in a setting";
  const auto refused =
      Client::connect({dead.address(), stopped.address()}, {.timeout = milliseconds(1000)});
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kUnavailable);
  for (const std::string& address : {dead.address(), stopped.address()})
    EXPECT_THAT(std::string(refused.status().message()), ::testing::HasSubstr(address));
  EXPECT_EQ(Client::connect(std::vector<std::string>()).status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(Connect, TheNodeThatAnsweredGetsRequestsBeforeItIsFoundToBeWell) {
  FakeCluster cluster(1);
  cluster.node(0).set_well(false);  // or has no time to say so
  const Result<GetResult> got = connect(cluster.node(0).address())->get("k");
  EXPECT_TRUE(got.ok()) << got.failure().message;
}

TEST(Connect, AnAddressOfAnotherClusterGetsNothing) {
  FakeCluster cluster(1);
  FakeNode other;
  v1::LayoutResponse layout = testing::layout_of({other.address()});
  layout.set_cluster("another");
  layout.set_id("n1");
  other.set_layout(layout);
  const auto client = Client::connect({cluster.node(0).address(), other.address()});
  ASSERT_TRUE(client.ok()) << client.status();
  cluster.node(0).set_hook([](const std::string&, grpc::ServerContext&) {
    return std::optional(
        testing::packed(testing::failure(grpc::StatusCode::UNAVAILABLE, "too few replicas")));
  });
  for (int i = 0; i < 3; ++i) EXPECT_FALSE((*client)->get("k").ok());
  EXPECT_EQ(other.calls("Get"), 0);
}

TEST(Connect, KnowsTheMembersOfAnOlderVersionToo) {
  FakeNode one;
  FakeNode two;
  v1::StatusResponse status;
  for (const FakeNode* node : {&one, &two}) {
    auto* member = status.add_members();
    member->set_id(node == &one ? "n1" : "n2");
    member->set_client_address(node->address());
  }
  for (FakeNode* node : {&one, &two}) {
    status.set_id(node == &one ? "n1" : "n2");
    node->set_status(status);
  }
  const auto client =
      connect_to_all(one.address(), {.balancing = Balancing::kRoundRobin, .hedges = 0});
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(client->get("k").ok());
  EXPECT_EQ(two.calls("Get"), 5);
}

TEST(Connect, BehindALoadBalancerAllGoesThere) {
  FakeCluster cluster;
  const RefusingPort away;
  cluster.tell_layout({away.address(), away.address(), away.address()});
  const Tunnel balancer(cluster.node(0).address());
  const auto client = connect(balancer.address(), {.hedges = 0});
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(client->get("k").ok());
  EXPECT_EQ(cluster.node(0).calls("Get"), 10);
}

TEST(Connect, AnotherMachineAtAMembersAddressIsNotAsked) {
  FakeCluster cluster;
  FakeCluster other;
  cluster.tell_layout(
      {cluster.node(0).address(), other.node(0).address(), cluster.node(2).address()});
  const auto client =
      connect(cluster.node(0).address(), {.balancing = Balancing::kRoundRobin, .hedges = 0});
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(client->get("k").ok());
  EXPECT_EQ(other.node(0).calls("Get"), 0) << "it says that it is n1, not n2";
  EXPECT_EQ(cluster.node(2).calls("Get"), 5);
}

TEST(Connect, FollowsANodeToItsNewAddress) {
  FakeCluster cluster(2);
  Tunnel old(cluster.node(1).address());
  cluster.tell_layout({cluster.node(0).address(), old.address()});
  const auto client =
      connect(cluster.node(0).address(), {.balancing = Balancing::kRoundRobin, .hedges = 0});
  v1::LayoutResponse moved = testing::layout_of(cluster.addresses());
  moved.set_version(2);
  moved.set_id("n1");
  cluster.node(0).set_layout(moved);
  moved.set_id("n2");
  cluster.node(1).set_layout(moved);
  old.cut();
  const int before = cluster.node(1).calls("Get");
  EXPECT_TRUE(eventually([&] {
    EXPECT_TRUE(client->get("k", {.timeout = kPatience}).ok());
    return cluster.node(1).calls("Get") > before + 2;
  }));
  EXPECT_EQ(client->counters().nodes.size(), 2U);
}

TEST(Connect, SaysWhoDidNotAnswerOrWhatIsWrong) {
  const RefusingPort nobody;
  const auto refused = Client::connect(nobody.address());
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(refused.status().message()), ::testing::HasSubstr(nobody.address()));
  for (const ConnectOptions& wrong :
       {ConnectOptions{.timeout = milliseconds(0)}, ConnectOptions{.weights = {{"n1", 0}}},
        ConnectOptions{.breaker = {.failures_to_open = 0}}, ConnectOptions{.repetitions = 2},
        ConnectOptions{.hedges = -1}})
    EXPECT_EQ(Client::connect(nobody.address(), wrong).status().code(),
              absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Client::connect("nowhere").status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(Connect, AWriteWhoseConnectionBrokeIsSentAgainUnderItsId) {
  FakeCluster cluster;
  Tunnel tunnel(cluster.node(0).address());
  cluster.tell_layout({tunnel.address(), cluster.node(1).address(), cluster.node(2).address()});
  cluster.node(0).set_hook(testing::cut_on("Put", tunnel));
  const auto client =
      connect_to_all(cluster.node(1).address(), {.balancing = Balancing::kRoundRobin});
  for (int i = 0; i < 3; ++i) {
    const Result<WriteResult> put = client->put("k", "v", {.timeout = kPatience});
    ASSERT_TRUE(put.ok()) << put.failure().message;
  }
  const v1::PutRequest first = cluster.node(0).last_put();
  EXPECT_EQ(first.request_id().size(), 16U);
  EXPECT_TRUE(first.first_attempt());
  EXPECT_EQ(client->counters().repetitions, 1U);
  int with_that_id = 0;
  for (std::size_t i = 1; i < 3; ++i) {
    const v1::PutRequest last = cluster.node(i).last_put();
    if (last.request_id() != first.request_id()) continue;
    ++with_that_id;
    EXPECT_FALSE(last.first_attempt()) << "the nodes have to ask each other";
  }
  EXPECT_LE(with_that_id, 1);
}

TEST(Connect, WithoutRequestIdsAWriteIsSentOnce) {
  FakeCluster cluster(1);
  Tunnel tunnel(cluster.node(0).address());
  cluster.tell_layout({tunnel.address()});
  cluster.node(0).set_hook(testing::reset_on_first("Put", tunnel));
  const auto client = connect(tunnel.address(), {.request_ids = false});
  const Result<WriteResult> put = client->put("k", "v");
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(cluster.node(0).calls("Put"), 1);
  EXPECT_EQ(cluster.node(0).last_put().request_id(), "");
}

TEST(Connect, AGetThatIsLateGoesToASecondNode) {
  FakeCluster cluster(2);
  const Switch hangs = std::make_shared<std::atomic<bool>>(false);
  cluster.node(0).set_hook(hang(hangs));
  const auto client =
      connect_to_all(cluster.node(0).address(), {.balancing = Balancing::kRoundRobin});
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(client->get("k").ok());
  *hangs = true;
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(client->get("k", {.timeout = kPatience}).ok());
  EXPECT_GE(client->counters().hedges_won, 1U);
  EXPECT_EQ(client->counters().repetitions, 0U) << "nobody waited for the first to fail";
  *hangs = false;
}

TEST(Connect, WhenNobodyAnswersRequestsFailAtOnceUntilANodeIsBack) {
  FakeCluster cluster(1);
  Tunnel tunnel(cluster.node(0).address());
  cluster.tell_layout({tunnel.address()});
  std::mutex mutex;
  std::vector<std::string> lines;
  const auto client = connect(
      tunnel.address(), {.breaker = {.failures_to_open = 2}, .log = [&](const std::string& line) {
                           const std::lock_guard lock(mutex);
                           lines.push_back(line);
                         }});
  const Switch hangs = std::make_shared<std::atomic<bool>>(true);
  cluster.node(0).set_hook(hang(hangs));
  cluster.node(0).set_well(false);
  ASSERT_TRUE(eventually([&] {
    EXPECT_FALSE(client->get("k", {.timeout = milliseconds(20)}).ok());
    return client->counters().refused > 0;
  }));
  const Result<GetResult> refused = client->get("k", {.timeout = kPatience});
  if (!refused.ok()) {
    EXPECT_THAT(refused.failure().message, ::testing::HasSubstr("no node takes requests now: n1"));
    EXPECT_FALSE(refused.failure().reached);
  }
  *hangs = false;
  cluster.node(0).set_well(true);
  EXPECT_TRUE(eventually([&] { return client->get("k").ok(); }))
      << "long before the minute is over";
  EXPECT_TRUE(eventually([&] {
    const std::lock_guard lock(mutex);
    return !lines.empty() && lines.back().ends_with("is back");
  }));
}

// If the machine stalls, a health check times out, and the client is right to avoid that node. Such a
// round says nothing about nodes that are well, so it is repeated.
TEST(Connect, CallsThatAreTooShortKeepNobodyFromNodesThatAreWell) {
  for (int round = 0; round < 20; ++round) {
    FakeCluster cluster;
    const Switch hangs = std::make_shared<std::atomic<bool>>(true);
    std::atomic<bool> has_missed_health_check = false;
    const auto log = [&](const std::string& line) {
      if (line.find("does not say that it is well") != std::string::npos)
        has_missed_health_check = true;
    };
    auto client = connect_to_all(cluster.node(0).address(), {.log = log});
    for (std::size_t i = 0; i < 3; ++i) cluster.node(i).set_hook(hang(hangs));
    for (int i = 0; i < 40; ++i) EXPECT_FALSE(client->get("k", {.timeout = milliseconds(20)}).ok());
    *hangs = false;
    const ClientCounters counters = client->counters();
    const bool is_served = client->get("k", {.timeout = kPatience}).ok();
    client.reset();  // waits for the thread that logs
    if (has_missed_health_check) continue;
    for (const ClientCounters::Node& node : counters.nodes)
      EXPECT_EQ(node.breaker, "closed") << node.id;
    EXPECT_EQ(counters.refused, 0U);
    EXPECT_TRUE(is_served);
    return;
  }
  FAIL() << "a health check failed in every round";
}

TEST(Connect, NoCallTakesLongerThanItsTimeout) {
  FakeCluster cluster;
  const Switch hangs = std::make_shared<std::atomic<bool>>(true);
  for (std::size_t i = 0; i < 3; ++i) cluster.node(i).set_hook(hang(hangs));
  for (const int timeout_ms : {50, 300}) {
    // A call that times out drops its connections, and the next may have no time for new ones.
    const auto client = connect_to_all(cluster.node(0).address(), {.hedges = 0});
    const Result<WriteResult> put = client->put("k", "v", {.timeout = milliseconds(timeout_ms)});
    ASSERT_FALSE(put.ok());
    EXPECT_EQ(put.failure().outcome, Outcome::kUnknown);
  }
  *hangs = false;
}

TEST(Connect, ABatchThatMayHaveBeenAppliedSaysSo) {
  FakeCluster cluster(2);
  Tunnel tunnel(cluster.node(0).address());
  cluster.tell_layout({tunnel.address(), cluster.node(1).address()});
  cluster.node(0).set_hook(testing::cut_on("Batch", tunnel));
  // Both nodes reject the retries, because the client returns to the first once it has reconnected.
  for (const std::size_t node : {0, 1})
    cluster.node(node).set_operation_hook([](const v1::BatchRequest::Operation&) {
      return std::optional(testing::failure(grpc::StatusCode::UNAVAILABLE, "too few replicas"));
    });
  const auto client =
      connect_to_all(cluster.node(0).address(), {.balancing = Balancing::kRoundRobin});
  const auto results =
      client->batch({{.key = "a", .value = "1"}, {.kind = Operation::Kind::kGet, .key = "b"}});
  ASSERT_TRUE(results.ok());
  EXPECT_EQ((*results)[0].failure().outcome, Outcome::kUnknown) << "the first node may have it";
  EXPECT_EQ((*results)[1].failure().outcome, Outcome::kNotApplied);
}

TEST(Connect, AFunctionThatThrowsHarmsNothing) {
  FakeCluster cluster(1);
  cluster.store().write("k", "v", "");
  std::atomic<int> lines{0};
  const auto client = connect(cluster.node(0).address(), {.log = [&](const std::string&) {
                                ++lines;
                                throw std::runtime_error("the disk is full");
                              }});
  EXPECT_TRUE(eventually([&] { return lines > 0; }));
  EXPECT_THROW((void)client->scan(
                   {}, [](ScanEntry&&) -> bool { throw std::runtime_error("enough of that"); }),
               std::runtime_error);
  EXPECT_EQ(client->counters().nodes.at(0).under_way, 0U);
  EXPECT_TRUE(client->get("k").ok());
}

TEST(Connect, StickyRequestsStayAtOneNode) {
  FakeCluster cluster;
  const auto client = connect_to_all(cluster.node(0).address(), {.balancing = Balancing::kSticky});
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(client->get("k" + std::to_string(i), {.sticky_to = "192.0.2.7"}).ok());
  std::vector<int> calls;
  calls.reserve(3);
  for (std::size_t i = 0; i < 3; ++i) calls.push_back(cluster.node(i).calls("Get"));
  EXPECT_THAT(calls, ::testing::UnorderedElementsAre(0, 0, 10));
}

TEST(Connect, ALargePutLeavesANodeThatAnswersNoHealthCheck) {
  const testing::SilentPort frozen;
  const auto node =
      std::make_shared<Node>(frozen.address(), Identity::make({}, {frozen.address()}).value());
  const Route route{.node = node,
                    .stubs = node->separate_connection(),
                    .until = Clock::now() + milliseconds(100),
                    .transfer_until = Clock::now() + kPatience,
                    .is_large = true};
  const Reply reply = call_unary(route, [](Node::Stubs& stubs, grpc::ClientContext& context) {
    v1::WriteResponse response;
    context.set_wait_for_ready(true);
    return stubs.key_value->Put(&context, v1::PutRequest(), &response);
  });
  EXPECT_EQ(reply.status.error_code(), grpc::StatusCode::CANCELLED);
  EXPECT_EQ(judge_reply(reply, RequestKind::kRepeatableWrite, "").next, Next::kNextEndpoint);
}

}  // namespace
}  // namespace kv::client::router_test

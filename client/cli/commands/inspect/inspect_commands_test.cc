// explain, wait, converged and conflicts, on two nodes of which one hangs: it takes connections and never says a word.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"

namespace kv::cli::inspect_commands_test {
namespace {

using client::testing::FakeNode;
using client::testing::SilentPort;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

const std::string kDot = "000000000000000a:1";

class InspectCommands : public CliTest {
 protected:
  InspectCommands() {
    set_environment("KV_ENDPOINTS", node_.address());
    set_environment("KV_TIMEOUT", "3s");
    v1::StatusResponse status;
    status.set_id("n1");
    for (const auto& [id, address] :
         {std::pair{"n1", node_.address()}, {"n2", hanging_.address()}}) {
      status.add_members()->set_id(id);
      status.mutable_members()->rbegin()->set_client_address(address);
    }
    node_.set_status(status);

    v1::HoldsResponse holds;
    holds.set_id("n1");
    holds.add_held()->set_applied(true);
    v1::ClocksResponse clocks;
    clocks.set_id("n1");
    clocks.add_replicas();
    v1::ExplainResponse explanation;
    explanation.set_id("n1");
    explanation.set_policy("lww");
    explanation.set_is_replica(true);
    for (const char* id : {"n1", "n2"}) {
      holds.mutable_held(0)->add_replicas(id);
      clocks.mutable_replicas(0)->add_replicas(id);
      explanation.add_replicas(id);
    }
    v1::ExplainResponse::Version* version = explanation.add_versions();
    version->mutable_dot()->set_actor(0xa);
    version->mutable_dot()->set_counter(1);
    version->set_value("Ada");
    *explanation.add_shown() = *version;
    node_.set_holds(holds);
    node_.set_clocks(clocks);
    node_.set_explanation(explanation);
    v1::ConflictsResponse conflicts;
    conflicts.set_id("n1");
    node_.set_conflicts(conflicts);
  }

  FakeNode node_;
  const SilentPort hanging_;
};

TEST_F(InspectCommands, ExplainShowsWhatTheOthersHoldAndWhoIsSilent) {
  const CliResult result = run({"explain", "k"});
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_THAT(result.out, HasSubstr("Ada"));
  EXPECT_THAT(result.out, HasSubstr("n2    unreachable"));
  EXPECT_THAT(result.out, HasSubstr("A reader of all that answered is shown " + kDot));
}

TEST_F(InspectCommands, WaitSaysWhoHasTheWriteAndWhoDidNotAnswer) {
  const CliResult one = run({"wait", kDot, "--level", "one"});
  EXPECT_EQ(one.code, 0) << one.err;
  const CliResult all = run({"wait", kDot});
  EXPECT_EQ(all.code, 9);
  EXPECT_EQ(all.err, "kv: timed out: n1 has it, n2 did not answer\n");
}

TEST_F(InspectCommands, ConvergedNamesWhoIsSilent) {
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"converged", "-o", "json"},
        {"converged", "--wait", "-o", "json"}}) {
    const CliResult result = run(arguments);
    EXPECT_EQ(result.code, 9) << result.err;
    EXPECT_THAT(result.json()["unreachable"], ElementsAre("n2"));
  }
}

TEST_F(InspectCommands, ConflictsNamesWhoIsSilent) {
  const CliResult result = run({"conflicts", "list"});
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_EQ(result.err, "kv: no answer from n2; what only they have noted is missing\n");
}

// What a node says of the question itself is the answer, not that it could not be reached.
TEST_F(InspectCommands, ARefusalIsTold) {
  node_.set_hook(
      [](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
        if (method == "Status") return std::nullopt;
        return client::testing::packed(
            client::testing::failure(grpc::StatusCode::NOT_FOUND, "there is no bucket \"b\""));
      });
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"explain", "k"}, {"conflicts", "list"}}) {
    const CliResult result = run(arguments);
    EXPECT_EQ(result.code, 2) << result.err;
    EXPECT_EQ(result.err, "kv: there is no bucket \"b\"\n");
  }
}

class ClusterCommand : public CliTest {
 protected:
  ClusterCommand() { set_environment("KV_ENDPOINTS", node_.address()); }

  FakeNode node_;
};

TEST_F(ClusterCommand, APlanThatNeverBeganHasNoDuration) {
  v1::ClusterResponse state;
  state.set_plan("aborted");
  state.add_adds("n4");
  state.set_ended_ms(1'797'800'000'000);
  node_.set_cluster(state);
  EXPECT_THAT(run({"cluster", "abort"}).out,
              ::testing::EndsWith("The plan that adds n4 is aborted: it had not begun\n"));
  state.set_copies(48);
  state.set_copies_done(12);
  state.set_began_ms(state.ended_ms() - 3000);
  node_.set_cluster(state);
  EXPECT_THAT(
      run({"cluster", "status"}).out,
      ::testing::EndsWith("The plan that adds n4 is aborted: 12 of 48 replicas copied in 3.0 s\n"));
}

}  // namespace
}  // namespace kv::cli::inspect_commands_test

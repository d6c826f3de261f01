// bench, against fake nodes: what it sends, what it prints, and that it leaves nothing behind.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <csignal>
#include <functional>
#include <set>

#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"

namespace kv::cli::bench_command_test {
namespace {

using client::testing::failure;
using client::testing::FakeNode;
using client::testing::FakeStore;
using client::testing::packed;
using client::testing::RefusingPort;
using testing::Each;
using testing::HasSubstr;
using testing::Pair;
using testing::SizeIs;
using Names = std::vector<std::string>;

class BenchCommand : public CliTest {
 protected:
  static constexpr int kShortestMs = 100;
  static constexpr int kLongestMs = 6400;

  BenchCommand() { set_environment("KV_ENDPOINTS", node_.address()); }

  // A short run over few records.
  CliResult bench(std::vector<std::string> arguments, int ms = kShortestMs) {
    gets_before_ = node_.calls("Get");
    puts_before_ = node_.calls("Put");
    std::vector<std::string> all = {
        "bench", "--records", "50", "--seconds", std::to_string(ms) + "ms", "--warmup", "0"};
    all.insert(all.end(), arguments.begin(), arguments.end());
    return run(all);
  }

  // On a busy machine a short run may end before its first answer. Then a longer one follows.
  CliResult bench_until(std::vector<std::string> arguments,
                        const std::function<bool(const CliResult&)>& has_answers) {
    arguments.insert(arguments.end(), {"-o", "json"});
    for (ms_ = kShortestMs; true; ms_ *= 4) {
      CliResult result = bench(arguments, ms_);
      if (has_answers(result) || ms_ >= kLongestMs) return result;
    }
  }

  // Of a run in which the count at that JSON pointer is above 0.
  nlohmann::json measured(std::vector<std::string> arguments,
                          const std::string& count = "/operations") {
    const auto has_answers = [&](const CliResult& result) {
      EXPECT_EQ(result.code, 0) << result.err;
      EXPECT_EQ(result.err, "");
      return result.json().at(nlohmann::json::json_pointer(count)) > 0;
    };
    return bench_until(std::move(arguments), has_answers).json();
  }

  static Names names(const nlohmann::json& object) {
    Names names;
    for (const auto& [name, value] : object.items()) names.push_back(name);
    return names;
  }

  const std::shared_ptr<FakeStore> store_ = std::make_shared<FakeStore>();
  FakeNode node_{store_};
  // Of the last run.
  int ms_ = 0;
  int gets_before_ = 0;
  int puts_before_ = 0;
};

TEST_F(BenchCommand, SendsRequestIdsUnlessToldNotTo) {
  const auto ids = std::make_shared<std::multiset<std::string>>();
  node_.set_hook([this, ids](const std::string& method, grpc::ServerContext&) {
    const v1::PutRequest put = node_.last_put();
    if (method == "Put" && put.key().starts_with("user")) {
      EXPECT_EQ(put.first_attempt(), !put.request_id().empty());
      ids->insert(put.request_id());
    }
    return std::nullopt;
  });
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(measured({"put", "--callers", "1"}).at("request_ids"), true);
  EXPECT_THAT(*ids, Each(SizeIs(16)));
  for (const std::string& id : *ids) ASSERT_EQ(ids->count(id), 1U);
  ids->clear();
  EXPECT_EQ(measured({"put", "--callers", "1", "--no-request-ids"}).at("request_ids"), false);
  EXPECT_FALSE(ids->empty());
  EXPECT_THAT(*ids, Each(""));
}

TEST_F(BenchCommand, UsesTheStreamUnlessToldNotTo) {
  node_.set_multiplex_hook([this](grpc::ServerContext&, FakeNode::Stream& stream) {
    v1::MultiplexResponse response;
    response.mutable_greeting()->set_window(128);
    for (v1::MultiplexRequest request; stream.Write(response) && stream.Read(&request);) {
      response.Clear();
      for (const auto& operation : request.operations()) {
        auto* result = response.add_results();
        result->set_tag(operation.tag());
        const v1::PutRequest& put = operation.put();
        if (operation.has_get())
          *result->mutable_get() = store_->read(operation.get().key());
        else if (operation.has_put())
          *result->mutable_write() = store_->write(put.key(), put.value(), put.token());
        else
          *result->mutable_write() = store_->write(operation.delete_().key(), std::nullopt, "");
      }
    }
    return grpc::Status::OK;
  });
  EXPECT_GT(measured({"f", "--callers", "4"}, "/streamed").at("streamed"), 0);
  EXPECT_EQ(measured({"f", "--callers", "4", "--unary"}).at("streamed"), 0);
}

TEST_F(BenchCommand, CountsWhatTheNodeAnswers) {
  const nlohmann::json json =
      measured({"put", "--callers", "4", "--level", "one", "--durability", "disk"});
  EXPECT_EQ(json.at("workload"), "put");
  EXPECT_EQ(json.at("records"), 50);
  EXPECT_EQ(json.at("value_size"), 100);
  EXPECT_EQ(json.at("callers"), 4);
  EXPECT_EQ(json.at("pipeline"), 1);
  EXPECT_EQ(json.at("level"), "one");
  EXPECT_EQ(json.at("errors"), 0);
  const double seconds = ms_ / 1000.0;
  EXPECT_NEAR(json.at("seconds").get<double>(), seconds, 1e-9);
  // What is still under way at the end is answered and not counted.
  const int sent = node_.calls("Put") - puts_before_;
  EXPECT_GT(sent, 4);
  EXPECT_LE(json.at("operations"), sent);
  EXPECT_GE(json.at("operations"), sent - 4);
  EXPECT_NEAR(json.at("ops_per_second").get<double>(),
              json.at("operations").get<double>() / seconds, 0.1);
  const nlohmann::json& latency = json.at("latency_us");
  EXPECT_GT(latency.at("p50"), 0);
  EXPECT_LE(latency.at("p50"), latency.at("p99"));
  EXPECT_LE(latency.at("p99"), latency.at("p999"));
  EXPECT_LE(latency.at("p999"), latency.at("max"));
  EXPECT_EQ(json.at("by_operation").at("put").at("operations"), json.at("operations"));
  const v1::PutRequest put = node_.last_put();
  EXPECT_EQ(put.bucket(), "kv_bench");
  EXPECT_EQ(put.level(), v1::LEVEL_ONE);
  EXPECT_EQ(put.durability(), v1::DURABILITY_DISK);
  EXPECT_THAT(put.value(), SizeIs(100));
  EXPECT_EQ(node_.last_bucket().name(), "kv_bench");
}

TEST_F(BenchCommand, SendsNoMoreThanTheRateThatIsAskedFor) {
  const nlohmann::json json = measured({"get", "--rate", "200"});
  EXPECT_LE(node_.calls("Get") - gets_before_, 1 + ms_ / 5) << "the label, and one in 5 ms";
  EXPECT_GT(json.at("operations"), 0);
  EXPECT_EQ(json.at("errors"), 0);
}

TEST_F(BenchCommand, EveryWorkloadDoesWhatItSaysAndLeavesNothing) {
  const std::vector<std::pair<std::string, Names>> workloads = {
      {"put", {"put"}},         {"get", {"get"}},          {"mixed", {"get", "put"}},
      {"a", {"get", "put"}},    {"b", {"get", "put"}},     {"c", {"get"}},
      {"d", {"get", "insert"}}, {"e", {"insert", "scan"}}, {"f", {"get", "read_modify_write"}}};
  for (const auto& [workload, expected] : workloads) {
    SCOPED_TRACE(workload);
    const nlohmann::json json = measured({workload});
    EXPECT_EQ(names(json.at("by_operation")), expected);
    EXPECT_GT(json.at("operations"), 0);
    EXPECT_TRUE(store_->all().empty());
    if (workload == "e") continue;
    const nlohmann::json pipelined = measured({workload, "--pipeline", "8", "--keys", "latest"});
    EXPECT_EQ(names(pipelined.at("by_operation")), expected);
    EXPECT_GT(pipelined.at("operations"), 0);
    EXPECT_TRUE(store_->all().empty());
  }
}

TEST_F(BenchCommand, AModifiedRecordIsWrittenWithTheTokenOfItsRead) {
  measured({"f", "--callers", "1"}, "/by_operation/read_modify_write/operations");
  EXPECT_EQ(node_.last_put().token(), "token of " + node_.last_put().key());
  std::atomic<int> without_token{0};
  std::atomic<int> with_token{0};
  node_.set_operation_hook(
      [&](const v1::BatchRequest::Operation& operation) -> std::optional<v1::Failure> {
        if (operation.has_put())
          ++(operation.put().token() == "token of " + operation.put().key() ? with_token
                                                                            : without_token);
        return std::nullopt;
      });
  EXPECT_EQ(bench({"f", "--pipeline", "8"}).code, 0);
  EXPECT_GT(with_token, 0);
  EXPECT_EQ(without_token, 50) << "only the records that were stored first";
}

TEST_F(BenchCommand, PrintsATable) {
  const CliResult result = bench({"mixed"});
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_EQ(result.err, "");
  EXPECT_EQ(result.out.substr(0, result.out.find('\n')),
            "operation  answered  per second  p50 ms  p99 ms  p99.9 ms  max ms  errors");
  for (const char* line : {"\nget ", "\nput ", "\nall "}) EXPECT_THAT(result.out, HasSubstr(line));
}

TEST_F(BenchCommand, KeepsTheRecordsForTheNextRun) {
  measured({"get", "--keep"});
  EXPECT_THAT(store_->all(), SizeIs(51)) << "the records, and a label";
  const std::uint64_t writes = store_->writes();
  measured({"d", "--keep"});
  EXPECT_THAT(store_->all(), SizeIs(51)) << "what was inserted is gone";
  const std::uint64_t inserted_and_removed =
      store_->writes() - writes - 2;  // 2: the label is taken off, and put back
  EXPECT_EQ(inserted_and_removed % 2, 0U) << "nothing was stored again";
  measured({"get", "--keep", "--value-size", "7"});
  std::size_t bytes = 0;
  for (const auto& [key, value] : store_->all()) bytes += key == "data-set" ? 0 : value.size();
  EXPECT_EQ(bytes, 50U * 7);
  measured({"get", "--value-size", "7"});
  EXPECT_TRUE(store_->all().empty());
}

TEST_F(BenchCommand, RemovesWhatAKilledRunHasLeft) {
  store_->write("user999999999999", "v", "");
  measured({"get"});
  EXPECT_TRUE(store_->all().empty());
}

TEST_F(BenchCommand, CountsErrorsAndSaysWhy) {
  node_.set_hook(
      [](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
        if (method != "Get") return std::nullopt;
        return packed(failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive"));
      });
  // The first get asks for the label, before anything is measured.
  EXPECT_EQ(bench({"mixed"}).code, 5);
  std::atomic<int> gets{0};
  node_.set_hook(
      [&](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
        if (method != "Get" || gets++ == 0) return std::nullopt;
        return packed(failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive"));
      });
  const CliResult result = bench_until({"mixed"}, [&](const CliResult& each) {
    gets = 0;
    return each.json().at("errors") > 0 && each.json().at("operations") > 0;
  });
  EXPECT_EQ(result.code, 5);
  EXPECT_GT(result.json().at("by_operation").at("get").at("errors"), 0);
  EXPECT_EQ(result.json().at("by_operation").at("get").at("operations"), 0);
  EXPECT_EQ(result.json().at("by_operation").at("put").at("errors"), 0);
  EXPECT_GT(result.json().at("operations"), 0);
  EXPECT_EQ(result.error().at("error"), "1 of 3 replicas alive");
  EXPECT_TRUE(store_->all().empty());
}

TEST_F(BenchCommand, TidiesUpAfterCtrlC) {
  for (const std::string phase : {"Batch", "Put"}) {  // while it stores, and while it measures
    SCOPED_TRACE(phase);
    std::atomic<bool> interrupted{false};
    node_.set_hook(
        [&](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
          if (method == phase && !interrupted.exchange(true)) std::raise(SIGINT);
          return std::nullopt;
        });
    const CliResult result = run({"bench", "put", "--records", "5000", "--seconds", "1h"});
    EXPECT_EQ(result.code, 130) << result.err;
    EXPECT_TRUE(interrupted);
    EXPECT_TRUE(store_->all().empty());
  }
}

TEST(InterruptDeathTest, TheSecondCtrlCEndsTheProcess) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        const Interrupt interrupt;
        std::raise(SIGINT);
        if (!interrupt.seen()) std::abort();
        std::raise(SIGINT);
      },
      testing::KilledBySignal(SIGINT), "");
}

TEST_F(BenchCommand, SpreadsTheCallersOverTheEndpoints) {
  FakeNode other(store_);
  measured({"put", "--endpoints", node_.address() + "," + other.address()});
  EXPECT_GT(node_.calls("Put"), 0);
  EXPECT_GT(other.calls("Put"), 0);
}

TEST_F(BenchCommand, RefusesWhatCannotBeMeasured) {
  const RefusingPort nobody;
  const CliResult unreachable =
      bench({"get", "--endpoints", node_.address() + "," + nobody.address()});
  EXPECT_EQ(unreachable.code, 3);
  EXPECT_THAT(unreachable.err, HasSubstr(nobody.address() + ": cannot connect"));
  EXPECT_TRUE(store_->all().empty());

  const int calls = node_.calls();
  EXPECT_THAT(bench({"e", "--pipeline", "2"}).err,
              HasSubstr("--pipeline: a scan takes a request of its own"));
  EXPECT_THAT(bench({"put", "--pipeline", "5", "--value-size", "1000000"}).err,
              HasSubstr("do not fit"));
  EXPECT_THAT(run({"bench", "put", "--seconds", "0"}).err,
              HasSubstr("--seconds must be more than 0"));
  EXPECT_THAT(run({"bench", "put", "--seconds", "1x"}).err, HasSubstr("--seconds"));
  EXPECT_THAT(bench({"g"}).err, HasSubstr("\"g\" is not one of put|get|mixed|a|b|c|d|e|f"));
  EXPECT_EQ(bench({}).code, 2);
  EXPECT_EQ(node_.calls(), calls);
}

}  // namespace
}  // namespace kv::cli::bench_command_test

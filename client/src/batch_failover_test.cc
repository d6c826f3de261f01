#include <gtest/gtest.h>

#include "client/testing/clients.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"
#include "kv/client.h"

namespace kv::client::batch_failover_test {
namespace {

class BatchAtTwoNodes : public ::testing::Test {
 protected:
  // The first node fails each put as its value says.
  BatchAtTwoNodes() {
    first_.set_operation_hook([](const auto& operation) -> std::optional<v1::Failure> {
      const std::string& value = operation.put().value();
      if (value == "rejected") return testing::failure(grpc::UNAVAILABLE, "too few replicas");
      if (value == "invalid") return testing::failure(grpc::INVALID_ARGUMENT, "bad");
      if (value == "unknown")
        return testing::failure(grpc::DEADLINE_EXCEEDED, "1 of 2 acks", v1::Failure::UNKNOWN);
      return std::nullopt;
    });
  }

  // A character for each operation: + applied, - not applied, ? unknown.
  std::string outcomes(const std::vector<Operation>& operations) {
    const auto results = testing::client_of({first_.address(), to_second_.address()})
                             ->batch(operations, {.timeout = testing::kPatience});
    if (!results.ok()) return results.failure().message;
    std::string all;
    for (const OperationResult& result : *results)
      all += result.ok() ? '+' : result.failure().outcome == Outcome::kUnknown ? '?' : '-';
    return all;
  }

  testing::FakeNode first_;
  testing::FakeNode second_;
  testing::Tunnel to_second_{second_.address()};
};

TEST_F(BatchAtTwoNodes, OnlyWhatWasCertainlyNotAppliedMovesOn) {
  EXPECT_EQ(outcomes({{.key = "a"},
                      {.key = "b", .value = "unknown"},
                      {.key = "c", .value = "rejected"},
                      {.key = "d", .value = "invalid"}}),
            "+?+-");
  EXPECT_EQ(second_.store().writes(), 1U);
  EXPECT_EQ(second_.store().value("c"), "rejected");
}

TEST_F(BatchAtTwoNodes, AWriteWithARequestIdMovesOnAndARejectionLeavesItUnknown) {
  second_.set_operation_hook([](const auto& operation) -> std::optional<v1::Failure> {
    EXPECT_FALSE(operation.put().first_attempt());
    if (operation.put().key() == "a") return std::nullopt;
    return testing::failure(grpc::UNAVAILABLE, "too few replicas");
  });
  EXPECT_EQ(outcomes({{.key = "a", .value = "unknown", .request_id = "1", .first_attempt = true},
                      {.key = "b", .value = "unknown", .request_id = "2", .first_attempt = true},
                      {.key = "c", .value = "rejected", .request_id = "3"}}),
            "+?-");
}

TEST_F(BatchAtTwoNodes, ALostAnswerOfTheSecondLeavesOnlyItsOperationsUnknown) {
  second_.set_hook(testing::cut_on("Batch", to_second_));
  EXPECT_EQ(
      outcomes({{.key = "a"}, {.key = "b", .value = "rejected"}, {.key = "c", .value = "invalid"}}),
      "+?-");
  EXPECT_EQ(first_.calls("Batch"), 1);
}

TEST_F(BatchAtTwoNodes, NoWriteIsAppliedAfterALaterOneOfItsKey) {
  EXPECT_EQ(outcomes({{.key = "a", .value = "rejected"}, {.key = "a"}}), "-+");
  EXPECT_EQ(second_.calls("Batch"), 0);
  EXPECT_EQ(outcomes({{.key = "a", .value = "rejected", .request_id = "1"},
                      {.key = "a", .value = "unknown", .request_id = "2"}}),
            "-+");
}

}  // namespace
}  // namespace kv::client::batch_failover_test

#include "node/api/grpc/calls.h"

#include <gtest/gtest.h>

#include "kv/v1/status.pb.h"

namespace kv::grpc_calls_test {
namespace {

TEST(Calls, AStatusCarriesItsFailureWhereGrpcToolsLook) {
  v1::Failure failure = not_applied(absl::ResourceExhaustedError("too much"));
  const grpc::Status status = to_grpc(failure);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_EQ(status.error_message(), "too much");
  v1::RpcStatus details;
  ASSERT_TRUE(details.ParseFromString(status.error_details()));
  EXPECT_EQ(details.code(), 8);
  EXPECT_EQ(details.message(), "too much");
  ASSERT_EQ(details.details_size(), 1);
  EXPECT_EQ(details.details(0).type_url(), "type.googleapis.com/kv.v1.Failure");
  v1::Failure found;
  ASSERT_TRUE(found.ParseFromString(details.details(0).value()));
  EXPECT_EQ(found.SerializeAsString(), failure.SerializeAsString());
  EXPECT_EQ(found.outcome(), v1::Failure::NOT_APPLIED);
}

// With gRPC's defaults a client takes 8 KiB of metadata. Of more it gets nothing: neither the text nor the dot.
TEST(Calls, AFailureFitsWhatItsClientTakes) {
  v1::Failure failure = not_applied(absl::DeadlineExceededError(std::string(5000, '\n')));
  failure.mutable_dot()->set_counter(7);
  failure.set_session(std::string(60'000, 's'));
  const auto sent = [&](std::size_t max_bytes) {
    const grpc::Status status = to_grpc(failure, max_bytes);
    EXPECT_LT(status.error_details().size() * 4 / 3 + status.error_message().size() * 3, max_bytes);
    v1::RpcStatus details;
    v1::Failure found;
    EXPECT_TRUE(details.ParseFromString(status.error_details()));
    EXPECT_TRUE(found.ParseFromString(details.details(0).value()));
    EXPECT_EQ(found.dot().counter(), 7U) << max_bytes;
    return found;
  };
  failure.set_token("short");
  EXPECT_EQ(sent(kMetadataBytes).session(), "");
  EXPECT_EQ(sent(kMetadataBytes).token(), "short") << "the session makes room first";
  failure.set_token(std::string(60'000, 't'));
  EXPECT_EQ(sent(kMetadataBytes).token(), "");
  EXPECT_EQ(sent(kMaxMetadataBytes).token(), failure.token());
  EXPECT_EQ(sent(kMaxMetadataBytes).session(), failure.session());
}

}  // namespace
}  // namespace kv::grpc_calls_test

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <grpcpp/support/sync_stream.h>
#include <gtest/gtest.h>

#include <deque>
#include <latch>
#include <set>

#include "absl/strings/escaping.h"
#include "node/api/grpc/testing/service_in_process.h"
#include "node/service/auth/testing/users.h"

namespace kv::grpc_rights_test {
namespace {

namespace pb = google::protobuf;

struct RpcEntry {
  const char* method;
  const char* request;
  const char* enough;      // rights
  const char* too_little;  // null: any user may
};

constexpr char kOtherKeys[] = "w=default/ab w=default/b w=other";
constexpr char kOnlyReads[] = "r=* w=default/b w=other";

constexpr RpcEntry kRpcEntries[] = {
    {"KeyValue.Get", "key: 'a1'", "r=default/a", kOtherKeys},
    {"KeyValue.Get", "bucket: 'x' key: 'a1'", "w=*/a", "w=default"},
    {"KeyValue.Put", "key: 'a1'", "w=default/a", kOnlyReads},
    {"KeyValue.Delete", "key: 'a1'", "w=default/a", kOnlyReads},
    {"KeyValue.Update", "key: 'a1' add: 1", "w=default/a", kOnlyReads},
    {"KeyValue.Leaves", "key: 'a1'", "r=default/a", kOtherKeys},
    {"KeyValue.CountLeaves", "key: 'a1'", "r=default/a", kOtherKeys},
    {"KeyValue.DeleteLeaves", "key: 'a1'", "w=default/a", kOnlyReads},
    {"KeyValue.Batch", "", "", nullptr},
    {"KeyValue.Scan", "prefix: 'a'", "r=default/a", kOtherKeys},
    {"KeyValue.Scan", "start: 'ab' end: 'b'", "r=default/a", kOtherKeys},
    {"KeyValue.Scan", "start: 'a'", "r=default", "r=default/a"},
    {"KeyValue.TakeSnapshot", "prefix: 'a'", "r=default/a", kOtherKeys},
    {"KeyValue.ReleaseSnapshot", "", "", nullptr},
    {"KeyValue.RaiseFenceFloor", "bucket: 'x' floor: 1", "admin", "w=*"},
    {"KeyValue.Watch", "key: 'a1'", "r=default/a", kOtherKeys},
    {"KeyValue.Watch", "prefix: 'a'", "r=default/a", kOtherKeys},
    {"Admin.Explain", "key: 'a1'", "r=default/a", kOtherKeys},
    {"Admin.Status", "", "", nullptr},
    {"Admin.ListBuckets", "", "", nullptr},
    {"Admin.Clocks", "", "", nullptr},
    {"Admin.Holds", "", "", nullptr},
    {"Admin.Layout", "", "", nullptr},
    {"Admin.Cluster", "", "", nullptr},
    {"Admin.SafeToStop", "", "", nullptr},
    {"Admin.WhoAmI", "", "", nullptr},
    {"Admin.CreateBucket", "name: 'x' policy: 'lww'", "admin", "w=*"},
    {"Admin.DropBucket", "name: 'x'", "admin", "w=*"},
    {"Admin.DeleteBucket", "name: 'default'", "admin", "w=*"},
    {"Admin.SetBucketTtl", "name: 'default'", "admin", "w=*"},
    {"Admin.SetBucketLimit", "name: 'x'", "admin", "w=*"},
    {"Admin.Conflicts", "", "admin", "w=*"},
    {"Admin.ChangeCluster", "", "admin", "w=*"},
    {"Admin.SetUser", "name: 'ada' admin: true", "admin", "w=*"},
    {"Admin.ListUsers", "", "admin", "w=*"},
    {"Admin.RemoveUser", "name: 'bo'", "admin", "w=*"},
    {"Admin.SetLogin", "required: true", "admin", "w=*"},
};

// One call of any method, and its answers as text.
class AnyCall {
 public:
  AnyCall(grpc::Channel& channel, const std::string& login, const std::string& method,
          const std::string& text)
      : method_(*pb::DescriptorPool::generated_pool()->FindMethodByName("kv.v1." + method)),
        path_("/" + method_.service()->full_name() + "/" + method_.name()) {
    const auto request = message_of(method_.input_type());
    EXPECT_TRUE(pb::TextFormat::ParseFromString(text, request.get()));
    if (!login.empty()) context_.AddMetadata("authorization", "Basic " + absl::Base64Escape(login));
    context_.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
    reader_.reset(grpc::internal::ClientReaderFactory<pb::Message>::Create(
        &channel, {path_.c_str(), grpc::internal::RpcMethod::SERVER_STREAMING}, &context_,
        *request));
  }

  std::optional<std::string> next() {
    const auto answer = message_of(method_.output_type());
    return reader_->Read(answer.get()) ? std::optional(answer->ShortDebugString()) : std::nullopt;
  }
  grpc::Status end() { return reader_->Finish(); }
  grpc::Status first() { return next().has_value() ? grpc::Status::OK : end(); }

 private:
  static std::unique_ptr<pb::Message> message_of(const pb::Descriptor* type) {
    return std::unique_ptr<pb::Message>(
        pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
  }

  const pb::MethodDescriptor& method_;
  const std::string path_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientReader<pb::Message>> reader_;
};

class RpcRights : public testing::Test {
 protected:
  void set(const std::string& name, const std::string& rights) {
    ASSERT_EQ(as_admin(node_.authorizer(), auth::set_user, auth::user_with(name, rights)),
              absl::StatusCode::kOk);
  }
  AnyCall call(const std::string& login, const std::string& method, const std::string& request) {
    return {*channel_, login, method, request};
  }

  ServiceInProcess node_{1, {}, {}, auth::Authorizer::Options{.has_tls = true}};
  const std::shared_ptr<grpc::Channel> channel_ =
      grpc::CreateChannel(node_.address(), grpc::InsecureChannelCredentials());
};

TEST_F(RpcRights, EveryRpcHasAnEntryAndNeedsWhatItSays) {
  set("root", "admin");
  EXPECT_EQ(call("", "Admin.SetLogin", "required: true").first().error_code(),
            grpc::UNAUTHENTICATED);
  ASSERT_TRUE(call("root:secret", "Admin.SetLogin", "required: true").first().ok());
  // Its operations are checked one by one: see multiplex/multiplex_test.cc.
  std::set<std::string> listed{"kv.v1.KeyValue.Multiplex"};
  for (const RpcEntry& entry : kRpcEntries) {
    SCOPED_TRACE(std::string(entry.method) + " " + entry.request);
    listed.insert(std::string("kv.v1.") + entry.method);
    const auto by = [&](const char* who) { return call(who, entry.method, entry.request).first(); };
    set("ada", entry.enough);
    EXPECT_EQ(by("").error_code(), grpc::UNAUTHENTICATED);
    EXPECT_EQ(by("ada:wrong").error_code(), grpc::UNAUTHENTICATED);
    EXPECT_THAT(by("ada:secret").error_code(),
                testing::AnyOf(grpc::OK, grpc::NOT_FOUND, grpc::INVALID_ARGUMENT));
    if (entry.too_little == nullptr) continue;
    set("ada", entry.too_little);
    const grpc::Status denied = by("ada:secret");
    EXPECT_EQ(denied.error_code(), grpc::PERMISSION_DENIED);
    EXPECT_EQ(failure_of(denied).outcome(), v1::Failure::NOT_APPLIED);
  }
  for (const auto* file : {v1::GetRequest::descriptor()->file(), v1::User::descriptor()->file()})
    for (int s = 0; s < file->service_count(); ++s)
      for (int m = 0; m < file->service(s)->method_count(); ++m)
        EXPECT_THAT(listed, testing::Contains(file->service(s)->method(m)->full_name()));
}

TEST_F(RpcRights, EachOperationOfABatchIsCheckedByItself) {
  set("ada", "w=default/a r=default/b");
  EXPECT_THAT(call("ada:secret", "KeyValue.Batch",
                   "operations: [{put {key: 'a'}}, {put {key: 'b'}}, {get {key: 'c'}}, "
                   "{delete {key: 'b'}}, {update {key: 'b' add: 1}}, {get {key: 'b'}}]")
                  .next()
                  .value(),
              testing::MatchesRegex("results . write (.*failure . code: 7 ){4}.*results . get .*"));
  EXPECT_THAT(call("", "KeyValue.Get", "key: 'b'").next().value(),
              testing::Not(testing::HasSubstr("dots")));
}

TEST_F(RpcRights, CallsOfManyUsersWaitForTheirPasswordsToBeChecked) {
  constexpr int kUsers = 30;
  for (int i = 0; i < kUsers; ++i) set("app" + std::to_string(i), "");
  std::latch may_begin(1);
  node_.authorizer().passwords().hash("holds the thread", "",
                                      [&](const std::string&) { may_begin.wait(); });
  std::deque<AnyCall> calls;
  for (int i = 0; i < kUsers; ++i)
    calls.emplace_back(*channel_, "app" + std::to_string(i) + ":secret", "Admin.WhoAmI", "");
  EXPECT_TRUE(call("", "Admin.WhoAmI", "").first().ok()) << "behind them, on the same connection";
  may_begin.count_down();
  for (AnyCall& each : calls) EXPECT_EQ(each.first().error_code(), grpc::OK);
}

TEST_F(RpcRights, AWatchEndsWithItsRight) {
  set("ada", "r=default");
  set("root", "admin");
  AnyCall of_ada = call("ada:secret", "KeyValue.Watch", "prefix: ''");
  AnyCall of_nobody = call("", "KeyValue.Watch", "prefix: ''");
  ASSERT_TRUE(of_ada.first().ok() && of_nobody.first().ok());
  set("ada", "r=default/a");
  ASSERT_EQ(require_login(node_.authorizer()), absl::StatusCode::kOk);
  ASSERT_TRUE(call("root:secret", "KeyValue.Put", "key: 'hidden'").first().ok());
  for (AnyCall* watch : {&of_ada, &of_nobody})
    while (const auto message = watch->next())
      ASSERT_THAT(*message, testing::Not(testing::HasSubstr("hidden")));
  EXPECT_EQ(of_ada.end().error_code(), grpc::PERMISSION_DENIED);
  EXPECT_EQ(of_nobody.end().error_code(), grpc::UNAUTHENTICATED);
}

TEST_F(RpcRights, AScanEndsWithItsRight) {
  v1::PutRequest large;
  large.set_value(std::string(1 << 20, 'x'));
  for (int i = 0; i < 16; ++i) {
    large.set_key(std::to_string(i));
    ASSERT_TRUE(node_.put(large).first.ok());
  }
  grpc::ChannelArguments arguments;  // so that the node cannot send far ahead
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  const auto channel =
      grpc::CreateCustomChannel(node_.address(), grpc::InsecureChannelCredentials(), arguments);
  set("ada", "r=default");
  AnyCall scan(*channel, "ada:secret", "KeyValue.Scan", "");
  ASSERT_TRUE(scan.first().ok());
  set("ada", "");
  while (scan.next().has_value()) continue;
  EXPECT_EQ(scan.end().error_code(), grpc::PERMISSION_DENIED);
}

TEST_F(RpcRights, OverItsRateAUserGetsRetryInfo) {
  set("ada", "r=* rate=1");
  std::string gets;
  for (int i = 0; i < 600; ++i) gets += "operations {get {key: 'a'}} ";
  ASSERT_TRUE(call("ada:secret", "KeyValue.Batch", gets).first().ok());
  const grpc::Status refused = call("ada:secret", "KeyValue.Get", "key: 'a'").first();
  EXPECT_EQ(refused.error_code(), grpc::RESOURCE_EXHAUSTED);
  v1::RpcStatus status;
  v1::RpcRetryInfo retry;
  ASSERT_TRUE(status.ParseFromString(refused.error_details()) && status.details_size() == 2);
  EXPECT_EQ(status.details(1).type_url(), "type.googleapis.com/google.rpc.RetryInfo");
  ASSERT_TRUE(retry.ParseFromString(status.details(1).value()));
  EXPECT_GT(retry.retry_delay().seconds(), 0);
  EXPECT_EQ(retry.retry_delay().seconds() * 1000 + retry.retry_delay().nanos() / 1'000'000,
            static_cast<std::int64_t>(failure_of(refused).retry_after_ms()));
}

TEST_F(RpcRights, HashesAreShownOnlyToWhoAsksForThem) {
  const auto has_hash = [&](const char* method, const char* request) {
    return call("", method, request).next().value().find("scrypt") != std::string::npos;
  };
  EXPECT_FALSE(has_hash("Admin.SetUser", "name: 'ada' password: 'with:colon'"));
  EXPECT_FALSE(has_hash("Admin.ListUsers", ""));
  EXPECT_TRUE(has_hash("Admin.ListUsers", "with_hashes: true"));
  EXPECT_EQ(call("ada:with:colon", "Admin.WhoAmI", "").next(), "name: \"ada\" permissions { }");
}

}  // namespace
}  // namespace kv::grpc_rights_test

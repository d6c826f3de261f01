// The floor under a node's requests: a server that speaks its client API and stores nothing. Every answer is as large as a node's.
//
//   floor_grpc HOST:PORT [BYTES]    BYTES: size of the value that every key has [100]
//
// It answers the unary calls of `kv bench`, and offers no shared stream; a scan finds no keys. SIGTERM and SIGINT end it.
#include <pthread.h>

#include <csignal>
#include <iostream>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "kv/v1/admin.grpc.pb.h"
#include "kv/v1/kv.grpc.pb.h"
#include "node/api/grpc/listener/listener.h"
#include "node/api/grpc/queue/server_queue.h"
#include "node/causality/token_codec.h"

namespace kv {
namespace {

constexpr int kMaxMessageBytes = 16 << 20;

// gRPC answers the methods that are not named here with UNIMPLEMENTED.
using KeyValueMethods = v1::KeyValue::WithAsyncMethod_Get<
    v1::KeyValue::WithAsyncMethod_Put<v1::KeyValue::WithAsyncMethod_Delete<
        v1::KeyValue::WithAsyncMethod_Batch<v1::KeyValue::Service>>>>;
using AdminMethods = v1::Admin::WithAsyncMethod_Status<
    v1::Admin::WithAsyncMethod_Clocks<v1::Admin::WithAsyncMethod_CreateBucket<v1::Admin::Service>>>;

class KeyValue final : public GrpcService, public KeyValueMethods {
 public:
  explicit KeyValue(std::size_t value_bytes) {
    const Dot dot{{0x0123456789abcdef}, 100'000};
    const std::string token = encode_token({Clock{dot}, Hlc{1ULL << 62}}, 1);
    write_.mutable_dot()->set_actor(dot.actor.id);
    write_.mutable_dot()->set_counter(dot.counter);
    write_.set_token(token);
    write_.set_acks(1);
    write_.set_coordinator("n1");
    *read_.add_dots() = write_.dot();
    read_.add_values(std::string(value_bytes, 'v'));
    read_.set_token(token);
    read_.add_replicas("n1");
    read_.set_agreed(true);
  }

  grpc::Service& generated() override { return *this; }
  void serve(ServerQueue& queue) override {
    const auto write = [this](auto& call) { call.finish(write_); };
    queue.serve_unary(*this, &KeyValue::RequestGet, [this](auto& call) { call.finish(read_); });
    queue.serve_unary(*this, &KeyValue::RequestPut, write);
    queue.serve_unary(*this, &KeyValue::RequestDelete, write);
    queue.serve_unary(*this, &KeyValue::RequestBatch, [this](auto& call) {
      v1::BatchResponse response;
      for (const v1::BatchRequest::Operation& operation : call.request().operations()) {
        v1::BatchResponse::Result* result = response.add_results();
        if (operation.has_get())
          *result->mutable_get() = read_;
        else
          *result->mutable_write() = write_;
      }
      call.finish(response);
    });
  }
  grpc::Status Scan(grpc::ServerContext*, const v1::ScanRequest*,
                    grpc::ServerWriter<v1::ScanResponse>*) override {
    return grpc::Status::OK;
  }

 private:
  v1::WriteResponse write_;
  v1::GetResponse read_;
};

// A cluster of one, whose replicas are always equal.
class Admin final : public GrpcService, public AdminMethods {
 public:
  explicit Admin(std::string address) : address_(std::move(address)) {}

  grpc::Service& generated() override { return *this; }
  void serve(ServerQueue& queue) override {
    queue.serve_unary(*this, &Admin::RequestStatus, [this](auto& call) {
      v1::StatusResponse response;
      response.set_id("n1");
      v1::StatusResponse::Member* member = response.add_members();
      member->set_id("n1");
      member->set_client_address(address_);
      call.finish(response);
    });
    queue.serve_unary(*this, &Admin::RequestClocks, [](auto& call) {
      v1::ClocksResponse response;
      response.set_id("n1");
      call.finish(response);
    });
    queue.serve_unary(*this, &Admin::RequestCreateBucket,
                      [](auto& call) { call.finish(call.request()); });
  }

 private:
  const std::string address_;
};

int serve(const std::string& address, std::size_t value_bytes) {
  // Blocked before any thread starts, so that they are left to sigwait().
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  KeyValue key_value(value_bytes);
  Admin admin(address);
  Listener listener;
  const absl::Status listening =
      listener.start({address, "", kMaxMessageBytes, false}, {&key_value, &admin});
  if (!listening.ok()) {
    std::cerr << "floor_grpc: " << listening.message() << "\n";
    return 1;
  }
  int signal = 0;
  sigwait(&signals, &signal);
  return 0;
}

}  // namespace
}  // namespace kv

int main(int argc, char** argv) {
  std::size_t value_bytes = 100;
  const bool is_right = argc == 2 || (argc == 3 && absl::SimpleAtoi(argv[2], &value_bytes));
  if (!is_right) {
    std::cerr << "Usage: floor_grpc HOST:PORT [BYTES]\n";
    return 2;
  }
  return kv::serve(argv[1], value_bytes);
}

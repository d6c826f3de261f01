// Clients that `kv bench` cannot play, over gRPC. TLS and login come from the environment, as for kv.
//
//   other_clients connect HOST:PORT,... N    N callers make a new connection for each get
//   other_clients wait HOST:PORT,... N       one holds a lock in the bucket "locks", and N wait for it
//   other_clients guess HOST:PORT,... N      N logins a second as KV_USER, each with another wrong password
//
// Prints "ready", goes on until SIGTERM, and prints how often it has done its thing, and in how many microseconds.
#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <csignal>
#include <fstream>
#include <iostream>
#include <iterator>
#include <latch>
#include <thread>

#include "kv/client.h"
#include "kv/lock.h"
#include "kv/v1/kv.grpc.pb.h"

namespace {

namespace client = kv::client;
using Clock = std::chrono::steady_clock;

[[noreturn]] void fail(const std::string& why) {
  std::cerr << "other_clients: " << why << "\n";
  std::_Exit(1);
}

class OtherClients {
 public:
  OtherClients(std::vector<std::string> addresses, client::Credentials credentials)
      : addresses_(std::move(addresses)), credentials_(std::move(credentials)) {
    sigemptyset(&ending_);
    sigaddset(&ending_, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &ending_, nullptr);
  }

  void connect(std::size_t count) {
    std::vector<std::jthread> callers(count);
    for (std::size_t i = 0; i < count; ++i)
      callers[i] = std::jthread([this, i](const std::stop_token& stop) {
        for (; !stop.stop_requested(); ++done_)
          if (const auto got = client_of(i)->get("k", {.level = client::Level::kOne}); !got.ok())
            fail(got.failure().message);
      });
    go_on_until_told();
  }

  void wait(std::size_t count) {
    static constexpr std::chrono::seconds kTtl{30};
    const auto holder = client_of(0);
    const auto held = client::Lock::take(*holder, "wanted", kTtl);
    if (!held.ok()) fail(held.failure().message);
    std::latch all_wait(static_cast<std::ptrdiff_t>(count));
    std::vector<std::jthread> waiters(count);
    for (std::size_t i = 0; i < count; ++i)
      waiters[i] = std::jthread([&, i](const std::stop_token& stop) {
        const auto waiter = client_of(i);
        const auto on_wait = [&](const std::string&) {
          ++done_;
          all_wait.count_down();
        };
        const auto taken = client::Lock::take(
            *waiter, "wanted", kTtl,
            {.wait = client::kWaitForever, .timeout = kTtl, .stop = stop, .on_wait = on_wait});
        if (taken.ok()) fail("a second client has got the lock");
        if (!stop.stop_requested()) fail(taken.failure().message);
      });
    all_wait.wait();
    go_on_until_told();
  }

  // Without waiting for answers: a node that is slow to refuse must not get fewer for that.
  void guess(std::size_t per_second) {
    std::ifstream authority(credentials_.authority_file);
    grpc::SslCredentialsOptions tls;
    tls.pem_root_certs.assign(std::istreambuf_iterator<char>(authority), {});
    if (tls.pem_root_certs.empty()) fail("guess needs KV_TLS_AUTHORITY");
    std::vector<std::unique_ptr<kv::v1::KeyValue::Stub>> stubs(addresses_.size());
    for (std::size_t i = 0; i < stubs.size(); ++i)
      stubs[i] =
          kv::v1::KeyValue::NewStub(grpc::CreateChannel(addresses_[i], grpc::SslCredentials(tls)));
    const std::jthread sender([&](const std::stop_token& stop) {
      const Clock::time_point began = Clock::now();
      grpc::CompletionQueue queue;
      for (std::size_t i = 0; !stop.stop_requested(); ++i) {
        send_guess(*stubs[i % stubs.size()], i, queue);
        const auto due = began + std::chrono::microseconds((i + 1) * 1'000'000 / per_second);
        count_refusals(queue, due - Clock::now());
      }
      queue.Shutdown();
      count_refusals(queue, 2 * kPatience);
    });
    go_on_until_told();
  }

 private:
  static constexpr std::chrono::seconds kPatience{5};

  struct Guess {
    grpc::ClientContext context;
    kv::v1::GetResponse response;
    grpc::Status status;
  };

  void send_guess(kv::v1::KeyValue::Stub& stub, std::size_t number,
                  grpc::CompletionQueue& queue) const {
    auto* const call = new Guess;  // the queue hands it back
    call->context.set_deadline(std::chrono::system_clock::now() + kPatience);
    call->context.AddMetadata(
        "authorization",
        "Basic " + absl::Base64Escape(absl::StrCat(credentials_.user, ":wrong-", number)));
    kv::v1::GetRequest request;
    request.set_key("k");
    stub.AsyncGet(&call->context, request, &queue)->Finish(&call->response, &call->status, call);
  }

  void count_refusals(grpc::CompletionQueue& queue, Clock::duration lasting) {
    const auto end = std::chrono::system_clock::now() + lasting;
    void* tag = nullptr;
    for (bool ok = false; queue.AsyncNext(&tag, &ok, end) == grpc::CompletionQueue::GOT_EVENT;) {
      const std::unique_ptr<Guess> call(static_cast<Guess*>(tag));
      if (call->status.ok()) fail("a wrong password was taken");
      if (!call->status.error_details().empty()) ++done_;  // a node has said so
    }
  }

  std::unique_ptr<client::Client> client_of(std::size_t number) const {
    auto made = client::Client::create(
        {.endpoints = {addresses_[number % addresses_.size()]}, .credentials = credentials_});
    if (!made.ok()) fail(std::string(made.status().message()));
    return *std::move(made);
  }

  void go_on_until_told() const {
    std::cout << "ready" << std::endl;
    const Clock::time_point began = Clock::now();
    int signal = 0;
    sigwait(&ending_, &signal);
    std::cout << done_ << " " << (Clock::now() - began) / std::chrono::microseconds(1) << std::endl;
  }

  const std::vector<std::string> addresses_;
  const client::Credentials credentials_;
  sigset_t ending_{};
  std::atomic<std::uint64_t> done_{0};
};

}  // namespace

int main(int argc, char** argv) {
  const std::string what = argc == 4 && std::atoi(argv[3]) > 0 ? argv[1] : "";
  if (what != "connect" && what != "wait" && what != "guess") {
    std::cerr << "Usage: other_clients connect|wait|guess HOST:PORT,... N\n";
    return 2;
  }
  const auto credentials = client::credentials_from_environment();
  if (!credentials.ok()) fail(std::string(credentials.status().message()));
  OtherClients others(absl::StrSplit(argv[2], ','), *credentials);
  const std::size_t count = std::stoul(argv[3]);
  if (what == "connect") others.connect(count);
  if (what == "wait") others.wait(count);
  if (what == "guess") others.guess(count);
  return 0;
}

#include "node/api/grpc/legacy/peer_service.h"

#include <atomic>
#include <optional>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/queue/server_queue.h"
#include "node/base/mutex.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

class PeerStream final : public BidiServerCall<v1::PeerFrame, v1::PeerFrame> {
 public:
  PeerStream(PeerGate* gate, const PeerService::Receive* receive)
      : gate_(*gate), receive_(*receive) {}

 private:
  void start() override { read(&incoming_); }

  void cut() {
    is_cut_ = true;
    context().TryCancel();
  }

  void on_read(bool ok) override {
    if (!ok || is_cut_) return end();
    if (!peer_.has_value()) {
      if (!accept()) return;
    } else {
      for (const std::string& message : incoming_.messages()) receive_(*peer_, message);
      if (incoming_.has_heartbeat()) answer_heartbeat();
    }
    read(&incoming_);
  }

  void on_written(bool ok) override {
    const MutexLock lock(mutex_);
    is_writing_ = false;
    if (is_ending_) return finish(grpc::Status::OK);
    if (ok) write_next();
  }

  bool accept() {
    const v1::Hello& said = incoming_.hello();
    const auto peer = gate_.check({.cluster = said.cluster(),
                                   .node = said.node(),
                                   .incarnation = said.incarnation(),
                                   .ring_digest = said.ring(),
                                   .protocol = said.protocol()});
    if (!peer.ok()) {
      gate_.log_refusal(said.node(),
                        {peer.status().message().data(), peer.status().message().size()});
      finish(grpc::Status(grpc::StatusCode::FAILED_PRECONDITION,
                          std::string(peer.status().message())));
      return false;
    }
    peer_ = *peer;
    gate_.enter(*peer_, this, [this] { cut(); });
    const MutexLock lock(mutex_);
    auto* hello = writing_.mutable_hello();
    const PeerIdentity self = gate_.self();
    hello->set_cluster(self.cluster);
    hello->set_node(self.node);
    hello->set_incarnation(self.incarnation);
    hello->set_ring(self.ring_digest);
    is_writing_ = true;
    write(writing_);
    return true;
  }

  void answer_heartbeat() {
    const MutexLock lock(mutex_);
    heartbeat_ = incoming_.heartbeat().sent_us();
    write_next();
  }

  // Of several heartbeats that wait only the latest needs an answer.
  void write_next() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (is_writing_ || !heartbeat_.has_value()) return;
    writing_.Clear();
    writing_.mutable_heartbeat()->set_sent_us(*heartbeat_);
    writing_.mutable_heartbeat()->set_wall_ms(machine_wall().ms);
    heartbeat_.reset();
    is_writing_ = true;
    write(writing_);
  }

  void end() {
    if (peer_.has_value()) gate_.leave(*peer_, this);
    const MutexLock lock(mutex_);
    is_ending_ = true;
    if (!is_writing_) finish(grpc::Status::OK);
  }

  PeerGate& gate_;
  const PeerService::Receive& receive_;
  v1::PeerFrame incoming_;
  std::optional<NodeIndex> peer_;
  std::atomic<bool> is_cut_ = false;

  Mutex mutex_;
  v1::PeerFrame writing_ ABSL_GUARDED_BY(mutex_);
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<std::uint64_t> heartbeat_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void PeerService::serve(ServerQueue& queue) {
  queue.serve<PeerStream>(generated_, &Generated::RequestConnect, &gate_, &receive_);
}

}  // namespace kv

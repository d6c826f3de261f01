#include "node/api/grpc/legacy/peer_link.h"

#include <grpcpp/grpcpp.h>

#include <optional>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/v1/peer.grpc.pb.h"
#include "node/api/grpc/queue/completion.h"
#include "node/api/grpc/queue/outgoing_queue.h"
#include "node/api/peer/limits.h"
#include "node/base/mutex.h"
#include "node/messages/frames.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

std::shared_ptr<grpc::Channel> make_channel(const std::string& address, std::int64_t silence_ms) {
  grpc::ChannelArguments arguments;
  // A connection of its own each time: one that a partition has silenced must not be picked up again.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectTimeoutMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kConnectTimeoutMs);
  arguments.SetInt(GRPC_ARG_MAX_SEND_MESSAGE_LENGTH, kMaxFrameBytes);
  arguments.SetInt(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, kMaxFrameBytes);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // By itself this sends no ping. It is what gRPC gives to TCP as the longest time that bytes may stay unacknowledged. A call
  // ends only when the kernel has taken its last bytes: into a full buffer, and a partition, not for as long as TCP goes on
  // trying, at ever longer intervals.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 3'600'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, static_cast<int>(silence_ms));
  return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
}

// Nodes that speak gRPC know nothing of versions of the cluster, and would log that they are refused.
bool is_about_topology(std::string_view message) {
  v1::PeerMessage parsed;
  return parsed.ParseFromArray(message.data(), static_cast<int>(message.size())) &&
         (parsed.has_vote_request() || parsed.has_vote_reply() || parsed.has_topology_news() ||
          parsed.has_move_report());
}

class OpenSession final : public PeerLink, public std::enable_shared_from_this<OpenSession> {
 public:
  OpenSession(const std::string& address, std::string peer_id, std::int64_t silence_ms,
              Handlers handlers)
      : channel_(make_channel(address, silence_ms)),
        stub_(v1::Peer::NewStub(channel_)),
        peer_id_(std::move(peer_id)),
        handlers_(std::move(handlers)) {}

  void start(const PeerIdentity& self) {
    const MutexLock lock(mutex_);
    auto* hello = writing_.mutable_hello();
    hello->set_cluster(self.cluster);
    hello->set_node(self.node);
    hello->set_incarnation(self.incarnation);
    hello->set_ring(self.ring_digest);
    stream_ = stub_->PrepareAsyncConnect(&context_, outgoing_queue());
    stream_->StartCall(started_.tag(shared_from_this()));
  }

  void send(const std::string& frames) override {
    const MutexLock lock(mutex_);
    std::string_view left(frames);
    while (const auto frame = take_frame(left)) {
      if (is_about_topology(frame->bytes)) continue;
      waiting_bytes_ += frame->bytes.size();
      waiting_.emplace_back(frame->bytes);
    }
    if (waiting_bytes_ > kMaxWaitingBytes) context_.TryCancel();
    write_next();
  }

  void send_heartbeat(std::uint64_t sent_us) override {
    const MutexLock lock(mutex_);
    heartbeat_ = sent_us;
    write_next();
  }

  void close() override { context_.TryCancel(); }

 private:
  void on_started(bool ok) {
    const MutexLock lock(mutex_);
    is_broken_ = !ok;
    if (is_broken_) return finish();
    stream_->Read(&incoming_, read_.tag(shared_from_this()));
    stream_->Write(writing_, written_.tag(shared_from_this()));
  }

  void on_written(bool ok) {
    const MutexLock lock(mutex_);
    is_writing_ = false;
    if (is_broken_) return finish();
    if (ok) write_next();
  }

  void on_read(bool ok) {
    if (!ok) {
      const MutexLock lock(mutex_);
      is_broken_ = true;
      if (!is_writing_) finish();
      return;
    }
    if (!is_accepted_) {
      if (incoming_.hello().node() != peer_id_) {
        wrong_peer_ = incoming_.hello().node();
        context_.TryCancel();
      } else {
        is_accepted_ = true;
        handlers_.on_accepted();
      }
    } else if (incoming_.has_heartbeat()) {
      handlers_.on_heartbeat(incoming_.heartbeat().sent_us(),
                             WallMs{incoming_.heartbeat().wall_ms()}, 0);
    }
    stream_->Read(&incoming_, read_.tag(shared_from_this()));
  }

  void finish() { stream_->Finish(&status_, finished_.tag(shared_from_this())); }

  void on_finished() {
    handlers_.on_closed(wrong_peer_.has_value() ? absl::StrCat("node \"", *wrong_peer_,
                                                               "\" answers there, not ", peer_id_)
                                                : status_.error_message());
  }

  void write_next() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (is_writing_ || is_broken_ || (waiting_.empty() && !heartbeat_.has_value())) return;
    writing_.Clear();
    if (heartbeat_.has_value()) {
      writing_.mutable_heartbeat()->set_sent_us(*heartbeat_);
      writing_.mutable_heartbeat()->set_wall_ms(machine_wall().ms);
      heartbeat_.reset();
    }
    std::size_t bytes = 0;
    std::size_t taken = 0;
    while (taken < waiting_.size() &&
           (taken == 0 || bytes + waiting_[taken].size() <= kFrameBytes)) {
      bytes += waiting_[taken].size();
      writing_.add_messages(std::move(waiting_[taken]));
      ++taken;
    }
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(taken));
    waiting_bytes_ -= bytes;
    is_writing_ = true;
    stream_->Write(writing_, written_.tag(shared_from_this()));
  }

  grpc::ClientContext context_;
  const std::shared_ptr<grpc::Channel> channel_;
  const std::unique_ptr<v1::Peer::Stub> stub_;
  const std::string peer_id_;
  const Handlers handlers_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::PeerFrame, v1::PeerFrame>> stream_;
  Completion started_{[this](bool ok) { on_started(ok); }};
  Completion read_{[this](bool ok) { on_read(ok); }};
  Completion written_{[this](bool ok) { on_written(ok); }};
  Completion finished_{[this](bool) { on_finished(); }};

  // Only the thread of the completion queue uses these.
  v1::PeerFrame incoming_;
  grpc::Status status_;
  bool is_accepted_ = false;
  std::optional<std::string> wrong_peer_;

  Mutex mutex_;
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = true;  // the hello
  bool is_broken_ ABSL_GUARDED_BY(mutex_) = false;
  v1::PeerFrame writing_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> waiting_ ABSL_GUARDED_BY(mutex_);
  std::size_t waiting_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<std::uint64_t> heartbeat_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<PeerLink> open_over_grpc(const std::string& address, const std::string& peer_id,
                                         const PeerIdentity& self, std::int64_t silence_ms,
                                         PeerLink::Handlers handlers) {
  auto session = std::make_shared<OpenSession>(address, peer_id, silence_ms, std::move(handlers));
  session->start(self);
  return session;
}

}  // namespace kv

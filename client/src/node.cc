#include "client/src/node.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/string_view.h>
#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace kv::client {
namespace {

// gRPC's own resolver asks the DNS server also for names that /etc/hosts has, and waits for it. The system's resolves all that
// the system resolves. gRPC reads the variable when it starts; here it is set before main(), while there is one thread.
[[maybe_unused]] const bool kUsesSystemResolver = ::setenv("GRPC_DNS_RESOLVER", "native", 0) == 0;

// Above all that a node answers with: the siblings of a key that all of its replicas took at the same time.
constexpr int kMaxMessageBytes = 64 * 1024 * 1024;
// Of an answer's metadata, where a failure brings back the token and the session.
constexpr int kMaxMetadataBytes = 256 * 1024;
// A sender may have this much under way. With the default of 64 KiB a value of 4 MiB takes many
// round trips.
constexpr int kLookaheadBytes = 4 * 1024 * 1024;
// After so long without a sign that bytes arrive a connection is given up, and the next request makes another. TCP has then sent
// them five times.
constexpr int kSilenceMs = 4000;

// gRPC looks up names on threads of its own; an address needs none of that.
std::string target_of(const std::string& address) {
  in_addr unused{};
  const std::string host = address.substr(0, address.rfind(':'));
  if (::inet_pton(AF_INET, host.c_str(), &unused) == 1) return absl::StrCat("ipv4:", address);
  return absl::StrCat(host.front() == '[' ? "ipv6:" : "dns:///", address);
}

std::shared_ptr<grpc::Channel> open_channel(const std::string& address, Identity& identity,
                                            bool lean) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxSendMessageSize(kMaxMessageBytes);
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetInt(GRPC_ARG_MAX_METADATA_SIZE, kMaxMetadataBytes);
  arguments.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kLookaheadBytes);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  // How long one connection attempt may take, whatever its name says.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 5000);
  // A new channel then makes a new attempt, instead of inheriting the pause after somebody else's.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // By itself this sends no ping. It is what gRPC gives to TCP as the longest time that bytes may stay unacknowledged. A connection
  // that something on the way has forgotten would otherwise be kept, and fail every request, for a quarter of an hour.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 3'600'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kSilenceMs);
  // Nodes are named by their addresses; a proxy from the environment is for the web.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  if (lean) {
    arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
    arguments.SetInt(GRPC_ARG_MINIMAL_STACK, 1);
#ifdef GRPC_ARG_ENABLE_DEADLINE_CHECKS  // newer versions of gRPC always check
    arguments.SetInt(GRPC_ARG_ENABLE_DEADLINE_CHECKS, 1);
#endif
  }
  return grpc::CreateCustomChannel(target_of(address), identity.for_channel(), arguments);
}

bool is_failed(grpc_connectivity_state state) {
  return state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN;
}

}  // namespace

std::chrono::system_clock::time_point wall_deadline(Clock::time_point at) {
  const auto left =
      std::chrono::duration_cast<std::chrono::system_clock::duration>(at - Clock::now());
  return std::chrono::system_clock::now() + left;
}

void announce_metadata_limit(grpc::ClientContext& context, std::size_t sent_bytes) {
  constexpr std::size_t kSmallBytes = 1024;  // any client takes a failure that brings back so much
  if (sent_bytes > kSmallBytes)
    context.AddMetadata("kv-max-metadata-bytes", absl::StrCat(kMaxMetadataBytes));
}

Node::Stubs::Stubs(std::shared_ptr<grpc::Channel> channel_to_node, std::string login)
    : authorization(std::move(login)),
      channel(std::move(channel_to_node)),
      key_value(v1::KeyValue::NewStub(channel)),
      admin(v1::Admin::NewStub(channel)) {}

void Node::Stubs::prepare(grpc::ClientContext& context, Clock::time_point deadline) const {
  context.set_deadline(wall_deadline(deadline));
  add_login(context);
}

void Node::Stubs::add_login(grpc::ClientContext& context) const {
  // Not as gRPC's call credentials, which it leaves out on plain connections.
  if (!authorization.empty()) context.AddMetadata("authorization", authorization);
}

std::shared_ptr<Node::Stubs> Node::stubs() {
  const std::lock_guard lock(mutex_);
  // A channel that failed waits before it tries again, and does not say whether it has; a new one
  // tries at once.
  if (stubs_ == nullptr || is_failed(stubs_->channel->GetState(false))) {
    stubs_ = std::make_shared<Stubs>(open_channel(address_, *identity_, lean_),
                                     identity_->authorization());
  }
  return stubs_;
}

std::shared_ptr<Node::Stubs> Node::connected() {
  const std::lock_guard lock(mutex_);
  const bool is_ready = stubs_ != nullptr && stubs_->channel->GetState(true) == GRPC_CHANNEL_READY;
  return is_ready ? stubs_ : nullptr;
}

std::shared_ptr<Node::Stubs> Node::separate_connection() const {
  return std::make_shared<Stubs>(open_channel(address_, *identity_, /*lean=*/true),
                                 identity_->authorization());
}

void Node::drop(const std::shared_ptr<Stubs>& unanswered) {
  const std::lock_guard lock(mutex_);
  if (stubs_ == unanswered) stubs_ = nullptr;
}

absl::StatusOr<std::shared_ptr<Node::Stubs>> Node::connect(Clock::time_point deadline,
                                                           const std::stop_token& stop) {
  // gRPC's wait cannot be stopped.
  constexpr std::chrono::milliseconds kLookForStopEvery{50};
  if (absl::Status status = identity_->check_way_to(address_); !status.ok()) return status;
  const Clock::time_point began = Clock::now();
  std::shared_ptr<Stubs> stubs = this->stubs();
  while (true) {
    const grpc_connectivity_state state = stubs->channel->GetState(true);
    if (state == GRPC_CHANNEL_READY) return stubs;
    if (is_failed(state)) {
      const std::lock_guard lock(mutex_);
      tried_for_ = Clock::now() - began;
      return absl::UnavailableError(cannot_connect());
    }
    const Clock::time_point until =
        stop.stop_possible() ? std::min(deadline, Clock::now() + kLookForStopEvery) : deadline;
    if (stubs->channel->WaitForStateChange(state, wall_deadline(until))) continue;
    // The message has no number, because this may be only the last part of a call's time, or one node's share of it.
    if (stop.stop_requested() || Clock::now() >= deadline)
      return absl::DeadlineExceededError(absl::StrCat(address_, ": no connection in time"));
  }
}

std::string Node::cannot_connect() const {
  const bool is_known = !obstacle_.empty() && Clock::now() < next_probe_;
  return absl::StrCat(address_, ": cannot connect", is_known ? ": " + obstacle_ : "");
}

// Looks now and then, and only if there is time to do again what has failed: looking up a name cannot be cut short.
std::string Node::explain(const absl::Status& failed, Clock::time_point deadline) {
  constexpr Clock::duration kProbeEvery = std::chrono::seconds(2);
  constexpr Clock::duration kConnectsWithin = std::chrono::milliseconds(200);
  const Clock::time_point now = Clock::now();
  const Clock::duration time = std::min((deadline - now) / 2, kProbeEvery);
  std::unique_lock lock(mutex_);
  if (!absl::IsUnavailable(failed) || now < next_probe_ || tried_for_ >= time)
    return std::string(failed.message());
  next_probe_ = now + kProbeEvery;
  lock.unlock();
  std::string found =
      identity_->obstacle(address_, now + std::min(time, kConnectsWithin), now + time);
  lock.lock();
  obstacle_ = std::move(found);
  return cannot_connect();
}

absl::Status check_address(const std::string& text) {
  const auto malformed = [&text](absl::string_view why) {
    return absl::InvalidArgumentError(
        absl::StrCat("endpoint \"", text, "\" ", why, "; expected host:port"));
  };
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos) return malformed("has no port");
  const absl::string_view host = absl::string_view(text).substr(0, colon);
  if (host.empty()) return malformed("has no host");
  const bool bracketed = host.size() > 2 && host.front() == '[' && host.back() == ']';
  if (!bracketed && host.find_first_of(":[]") != absl::string_view::npos) {
    return malformed("has an IPv6 address without brackets");
  }
  if (host.find_first_of(" \t\r\n,/") != absl::string_view::npos)
    return malformed("has a host that is not a name or an address");
  const absl::string_view digits = absl::string_view(text).substr(colon + 1);
  int port = 0;
  const bool is_number = digits.find_first_not_of("0123456789") == absl::string_view::npos;
  if (!is_number || !absl::SimpleAtoi(digits, &port) || port < 1 || port > 65535) {
    return malformed("has a port that is not a number from 1 to 65535");
  }
  return absl::OkStatus();
}

}  // namespace kv::client

#include "client/src/cluster.h"

#include <utility>

#include "client/src/connected/health.h"
#include "client/src/stream/blocking_attempt.h"
#include "client/src/stream/multiplexer.h"

namespace kv::client {

Reply call_unary(const Route& route, Cluster::Attempt attempt) {
  grpc::ClientContext context;
  const bool is_extended = route.is_large && route.transfer_until > route.until;
  route.stubs->prepare(context, is_extended ? route.transfer_until : route.until);
  const std::jthread guard =
      is_extended ? cancel_if_silent(*route.node, context, route.until) : std::jthread();
  Reply reply{.status = attempt(*route.stubs, context)};
  const auto& trailers = context.GetServerTrailingMetadata();
  if (const auto region = trailers.find("kv-region"); region != trailers.end())
    reply.region.assign(region->second.data(), region->second.size());
  return reply;
}

Cluster::Cluster(std::shared_ptr<Identity> identity, std::uint64_t seed, bool unary_only)
    : identity_(std::move(identity)),
      seed_(seed),
      multiplexer_(unary_only ? nullptr : std::make_unique<Multiplexer>()) {}

Cluster::~Cluster() = default;

std::optional<Failure> Cluster::run(const Call& call, Attempt attempt) {
  return run_attempts(call, [&](Route& route) { return call_unary(route, attempt); });
}

std::optional<Failure> Cluster::execute(Call call, Exchange& exchange) {
  call.can_share_stream = true;
  call.is_large = exchange.request.put().value().size() + exchange.request.update().put().size() >
                  kLargeRequestBytes;
  return run_attempts(call, [&](Route& route) {
    Reply reply = send_exchange(call, route, exchange);
    // After an attempt that was certainly not applied, the next one still counts as the first.
    if (!reply.status.ok() &&
        judge_reply(reply, call.kind, "").failure.outcome == Outcome::kUnknown) {
      v1::MultiplexRequest::Operation& request = exchange.request;
      if (request.has_put()) request.mutable_put()->clear_first_attempt();
      if (request.has_delete_()) request.mutable_delete_()->clear_first_attempt();
      if (request.has_update()) request.mutable_update()->clear_first_attempt();
    }
    return reply;
  });
}

Reply Cluster::send_exchange(const Call& /*call*/, Route& route, Exchange& exchange) {
  return BlockingAttempt(multiplexer(), route, exchange).finish();
}

std::uint64_t Cluster::streamed() const {
  return multiplexer_ == nullptr ? 0 : multiplexer_->accepted();
}

std::uint64_t Cluster::next_seed() {
  // Weyl sequence: distinct for 2^64 calls, and far apart for neighbours.
  return seed_.fetch_add(0x9e3779b97f4a7c15, std::memory_order_relaxed);
}

}  // namespace kv::client

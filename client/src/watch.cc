// A watch: one stream after another, each from the token of the last. They are of the same node,
// unless the watch is cluster-wide.
#include "client/src/watch.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "client/src/backoff.h"
#include "client/src/callback.h"
#include "client/src/cluster.h"
#include "client/src/messages.h"
#include "kv/client.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

// A node that has fallen silent is noticed when a stream's time is over: its signs of life come far more often. A stream from
// a node that is well goes on with the next one, on the same connection.
constexpr std::chrono::seconds kStreamTime{30};
// A cluster-wide watch has other nodes to go to, so it leaves a silent one earlier.
constexpr int kMaxSilentSeconds = 10;

// Cancels a stream whose next message is overdue. Time spent on a message does not count.
class SilenceGuard {
 public:
  SilenceGuard(grpc::ClientContext& context, bool is_on) {
    if (!is_on) return;
    thread_ = std::jthread([this, &context](const std::stop_token& stop) {
      while (pause(stop, std::chrono::seconds(1)))
        if (is_reading_ && ++silent_seconds_ >= kMaxSilentSeconds) return context.TryCancel();
    });
  }

  bool read(grpc::ClientReader<v1::WatchResponse>& reader, v1::WatchResponse& message) {
    is_reading_ = true;
    if (!reader.Read(&message)) return false;
    is_reading_ = false;
    silent_seconds_ = 0;
    return true;
  }
  bool has_cancelled() const { return silent_seconds_ >= kMaxSilentSeconds; }

 private:
  std::atomic<bool> is_reading_ = true;
  std::atomic<int> silent_seconds_ = 0;
  std::jthread thread_;
};

class Watching {
 public:
  Watching(Cluster& cluster, const WatchOptions& options, Visitor<WatchUpdate>& visit)
      : cluster_(cluster),
        options_(options),
        visit_(visit),
        request_(watch_request(options)),
        backoff_(cluster.next_seed()) {}

  Result<std::uint64_t> run() {
    std::optional<End> end = begin();
    if (!end.has_value() && !is_over()) return failure_;
    while (!is_over()) {
      if (*end != End::kTimeOver) {
        if (!may_pass(*end) || Clock::now() - heard_ > options_.patience) return failure_;
        pause(options_.stop, failure_.retry_after + backoff_.next());
      }
      end = follow(node_, Clock::now() + options_.timeout);
    }
    return events_;
  }

  // Goes round the nodes. A new watch fails if none of them takes it within its timeout.
  Result<std::uint64_t> run_anywhere() {
    std::optional<Failure> refusal;  // says more than that some node is down
    std::size_t older_in_a_row = 0;
    std::size_t at = cluster_.preferred();
    for (std::size_t failures = 0; !is_over();) {
      const std::vector<std::shared_ptr<Node>> nodes = cluster_.nodes();
      const Clock::time_point heard_before = heard_;
      const End end = follow(nodes[at % nodes.size()], Clock::now() + options_.timeout);
      if (heard_ != heard_before) {
        failures = older_in_a_row = 0;
        refusal.reset();
      }
      if (is_over() || end == End::kTimeOver) continue;
      // A node of an earlier version takes the token for invalid.
      const bool may_be_older =
          failure_.code == absl::StatusCode::kUnimplemented ||
          (failure_.code == absl::StatusCode::kInvalidArgument && !request_.token().empty());
      if (!may_pass(end) && !may_be_older) return failure_;
      if (end == End::kRefused) refusal = failure_;
      older_in_a_row = may_be_older ? older_in_a_row + 1 : 0;
      if (older_in_a_row >= nodes.size()) return failure_;
      const bool is_unproven = node_ == nullptr && (request_.token().empty() || may_be_older);
      const auto limit = is_unproven ? options_.timeout : options_.patience;
      const bool has_tried_all = ++failures >= nodes.size();
      if (has_tried_all && Clock::now() - heard_ > limit) return refusal.value_or(failure_);
      pause(options_.stop, failure_.retry_after + backoff_.next());
      ++at;
    }
    return events_;
  }

 private:
  enum class End { kStopped, kTimeOver, kRefused, kBroken };

  // What stops or is overloaded may be back; any other answer is the node's last word.
  bool may_pass(End end) const {
    return end == End::kBroken || failure_.code == absl::StatusCode::kUnavailable ||
           failure_.code == absl::StatusCode::kResourceExhausted;
  }

  bool is_over() const { return stopped_ || options_.stop.stop_requested(); }

  // At the first endpoint that takes it, which is `node_` then: how its first stream ended. None: no endpoint took it. A token
  // that one calls too old may be of another, which may be away.
  std::optional<End> begin() {
    const Clock::time_point end =
        Clock::now() +
        (options_.token.empty() ? options_.timeout : std::max(options_.timeout, options_.patience));
    std::optional<Failure> refusal;
    while (true) {
      bool some_away = false;
      const std::vector<std::shared_ptr<Node>> nodes = cluster_.nodes();
      for (std::size_t i = 0; i < nodes.size() && node_ == nullptr; ++i) {
        const std::shared_ptr<Node>& node = nodes[(cluster_.preferred() + i) % nodes.size()];
        const auto share = options_.timeout / static_cast<int>(nodes.size());
        End ended = follow(node, Clock::now() + share);
        if (broke_off_) ended = follow(node, Clock::now() + share);
        while (node_ == nullptr && waited_as_asked(end)) ended = follow(node, Clock::now() + share);
        if (node_ != nullptr) return ended;
        if (is_over()) return std::nullopt;
        some_away |= ended != End::kRefused;
        if (ended != End::kRefused) continue;
        refusal = failure_;
        if (!is_of_this_node_only(failure_)) return std::nullopt;
      }
      const bool try_again = some_away && !options_.token.empty() && Clock::now() < end;
      if (!try_again || !pause(options_.stop, backoff_.next())) break;
    }
    if (refusal.has_value()) failure_ = *std::move(refusal);
    return std::nullopt;
  }

  bool waited_as_asked(Clock::time_point end) const {
    const std::chrono::milliseconds wait = failure_.retry_after;
    return wait.count() > 0 && Clock::now() + wait < end && pause(options_.stop, wait);
  }

  static bool is_of_this_node_only(const Failure& failure) {
    return failure.code == absl::StatusCode::kOutOfRange ||
           failure.code == absl::StatusCode::kUnavailable ||
           (failure.code == absl::StatusCode::kResourceExhausted &&
            failure.retry_after.count() == 0);
  }

  // One stream, to its end.
  End follow(const std::shared_ptr<Node>& node, Clock::time_point connect_by) {
    broke_off_ = false;
    const absl::StatusOr<std::shared_ptr<Node::Stubs>> stubs =
        node->connect(connect_by, options_.stop);
    if (!stubs.ok()) {
      failure_ = {
          .code = absl::StatusCode::kUnavailable,
          .message = absl::StrCat("no node could be reached: ",
                                  node_ == nullptr ? node->explain(stubs.status(), connect_by)
                                                   : std::string(stubs.status().message())),
          .reached = false};
      return End::kBroken;
    }
    grpc::ClientContext context;
    (*stubs)->prepare(context, Clock::now() + kStreamTime);
    const std::stop_callback cancel(options_.stop, [&context] { context.TryCancel(); });
    return read(node, *stubs, context);
  }

  End read(const std::shared_ptr<Node>& node, const std::shared_ptr<Node::Stubs>& stubs,
           grpc::ClientContext& context) {
    SilenceGuard guard(context, options_.cluster);
    const auto reader = stubs->key_value->Watch(&context, request_);
    v1::WatchResponse message;
    bool any = false;
    while (guard.read(*reader, message)) {
      const bool is_first = !std::exchange(any, true);
      if (!is_first || message.cluster() == options_.cluster) {
        node_ = node;
        stopped_ = !take(message, is_first);
        heard_ = Clock::now();
        if (!stopped_) continue;
      }
      context.TryCancel();
      reader->Finish();
      if (stopped_) return End::kStopped;
      failure_ = {.code = absl::StatusCode::kUnimplemented,
                  .message = absl::StrCat(
                      node->address(), " runs a version without cluster-wide watches; upgrade it")};
      return End::kRefused;
    }
    grpc::Status status = reader->Finish();
    if (guard.has_cancelled()) status = {grpc::StatusCode::UNAVAILABLE, "the node is silent"};
    if (is_over()) return End::kStopped;
    if (any) backoff_ = Backoff(cluster_.next_seed());
    if (any && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) return End::kTimeOver;
    if (status.ok()) {
      failure_ = {.code = absl::StatusCode::kUnavailable,
                  .message = absl::StrCat(node->address(), " ended the watch")};
      return End::kBroken;
    }
    Verdict verdict = judge(status, RequestKind::kRead, node->address());
    failure_ = std::move(verdict.failure);
    if (verdict.answered) return End::kRefused;
    failure_.reached = false;
    node->drop(stubs);
    broke_off_ = !any && verdict.broke_off;
    return End::kBroken;
  }

  // False: nothing more is wanted. That a stream has taken up where the last one ended is nobody's business.
  bool take(v1::WatchResponse& message, bool is_first) {
    if (message.partitions_total() > 0) {
      partitions_ = message.partitions();
      partitions_total_ = message.partitions_total();
    }
    for (v1::WatchResponse::Event& event : *message.mutable_events()) {
      std::string token = event.token();
      if (token.empty())
        token = &event == &*message.events().rbegin() ? message.token() : request_.token();
      ++events_;
      if (!tell(to_event(std::move(event)), std::move(token))) return false;
    }
    const bool says_nothing = is_first && message.token() == request_.token();
    if (!message.events().empty() || says_nothing) return true;
    return tell(std::nullopt, std::move(*message.mutable_token()));
  }

  bool tell(std::optional<WatchEvent> event, std::string token) {
    request_.set_token(token);
    return visit_({.event = std::move(event),
                   .token = std::move(token),
                   .partitions = partitions_,
                   .partitions_total = partitions_total_});
  }

  Cluster& cluster_;
  const WatchOptions& options_;
  Visitor<WatchUpdate>& visit_;
  v1::WatchRequest request_;  // its token is where to go on
  Backoff backoff_;
  std::shared_ptr<Node> node_;  // once it has begun
  Clock::time_point heard_ = Clock::now();
  std::uint32_t partitions_ = 0;
  std::uint32_t partitions_total_ = 0;
  Failure failure_{};
  bool broke_off_ = false;  // the last stream's connection, before anything came
  std::uint64_t events_ = 0;
  bool stopped_ = false;
};

}  // namespace

bool pause(const std::stop_token& stop, std::chrono::milliseconds time) {
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock lock(mutex);
  never.wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

Result<std::uint64_t> watch(Cluster& cluster, const WatchOptions& options,
                            const std::function<bool(WatchUpdate&&)>& visit) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return to_failure(status);
  if (absl::Status status = check_watch(options); !status.ok()) return to_failure(status);
  if (absl::Status status = cluster.find_region(options.timeout); !status.ok())
    return to_failure(status);
  Visitor<WatchUpdate> visitor(visit);
  Watching watching(cluster, options, visitor);
  Result<std::uint64_t> ended = options.cluster ? watching.run_anywhere() : watching.run();
  visitor.rethrow();
  return ended;
}

Result<std::uint64_t> Client::watch(const WatchOptions& options,
                                    const std::function<bool(WatchUpdate&&)>& visit) {
  return client::watch(*cluster_, options, visit);
}

}  // namespace kv::client

#include "client/src/connected/router.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <utility>

#include "client/src/callback.h"
#include "client/src/connected/health.h"
#include "client/src/connected/hedged_get.h"
#include "client/src/regions.h"
#include "client/src/stream/blocking_attempt.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

using std::chrono::duration_cast;
using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr milliseconds kAskEvery{200};
constexpr milliseconds kHealthTimeout{500};
constexpr std::chrono::seconds kLayoutEvery{10};
constexpr std::chrono::seconds kLayoutEveryInTrouble{
    1};  // a node that is gone may be somewhere else now
// A node that reaches too few others, or whose clock is off, is asked last for so long.
constexpr milliseconds kAvoidedFor{1000};
constexpr double kRepetitionsAtOnce = 10;
constexpr std::uint32_t kMostWeight = 1000;

absl::Status check_options(const ConnectOptions& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return status;
  for (const auto& [id, weight] : options.weights)
    if (weight < 1 || weight > kMostWeight)
      return absl::InvalidArgumentError(
          absl::StrCat("the weight of ", id, " is ", weight, "; it must be 1 to ", kMostWeight));
  for (const auto& [name, share] :
       {std::pair{"repetitions", options.repetitions}, {"hedges", options.hedges}})
    if (!(share >= 0 && share <= 1))
      return absl::InvalidArgumentError(absl::StrCat(name, " is ", share, "; it must be 0 to 1"));
  const BreakerOptions& breaker = options.breaker;
  if (breaker.failures_to_open < 1 || breaker.successes_to_close < 1 ||
      breaker.open_for.count() < 0)
    return absl::InvalidArgumentError(
        "the breaker needs at least 1 failure to open and 1 success to close, and a time that is "
        "not "
        "negative");
  return absl::OkStatus();
}

RetryBudget budget_of(double share) {
  return RetryBudget(share, share > 0 ? kRepetitionsAtOnce : 0);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Router>> Router::connect(const std::vector<std::string>& addresses,
                                                        const ConnectOptions& options,
                                                        std::uint64_t seed) {
  if (addresses.empty())
    return absl::InvalidArgumentError("no address given; at least one host:port is needed");
  for (const std::string& address : addresses)
    if (absl::Status status = check_address(address); !status.ok()) return status;
  if (absl::Status status = check_options(options); !status.ok()) return status;
  const auto identity = Identity::make(options.credentials, addresses);
  if (!identity.ok()) return identity.status();
  std::unique_ptr<Router> router(new Router(addresses, options, *identity, seed));
  if (absl::Status found = router->find_members(options.timeout); !found.ok()) return found;
  // Other regions are waited for only if they may be needed at once.
  const milliseconds patience = std::min(options.timeout, kHealthTimeout);
  if (!router->look_after(patience, true) && !router->region().empty())
    router->look_after(patience);
  router->thread_ = std::thread([router = router.get()] { router->keep_looking(); });
  return router;
}

Router::Router(const std::vector<std::string>& addresses, const ConnectOptions& options,
               const std::shared_ptr<Identity>& identity, std::uint64_t seed)
    : Cluster(identity, seed, options.unary_only),
      addresses_(addresses),
      options_(options),
      name_(next_seed() * 0xff51afd7ed558ccd),
      fleet_(options, next_seed()),
      repetitions_(budget_of(options.repetitions)),
      hedges_(budget_of(options.hedges)) {
  for (const std::string& address : addresses) {
    members_.push_back(fleet_.add({.address = address}));
    nodes_.push_back(std::make_shared<Node>(address, identity));
  }
}

Router::~Router() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  stopping_.notify_all();
  if (thread_.joinable()) thread_.join();
}

// ---- Requests ---------------------------------------------------------------------------------------------------------

std::optional<Route> Router::take(const Call& call, absl::Span<const std::size_t> tried) {
  const std::lock_guard lock(mutex_);
  const absl::Span<const std::size_t> holders =
      call.is_prefix ? places_->of_prefix(call.bucket, call.key)
                     : places_->of(call.bucket.empty() ? "default" : call.bucket, call.key);
  const std::string_view sticky_to(call.sticky_to.data(), call.sticky_to.size());
  const Clock::time_point now = Clock::now();
  const std::optional<Fleet::Name> name =
      fleet_.take(holders, tried, sticky_to, now, call.can_share_stream && streamed() > 0);
  if (!name.has_value()) return std::nullopt;
  return Route{.index = *name, .node = nodes_[*name], .sent = now};
}

void Router::end(const Route& taken, Fleet::End how) {
  const Clock::time_point now = Clock::now();
  const std::lock_guard lock(mutex_);
  fleet_.end(taken.index, how, duration_cast<microseconds>(now - taken.sent), now);
}

bool Router::leaves_region(const Route& from, const Route& to) const {
  const std::lock_guard lock(mutex_);
  return fleet_.is_far(to.index) && !fleet_.is_far(from.index);
}

Failure Router::refuse() {
  const std::lock_guard lock(mutex_);
  ++counters_.refused;
  return {.code = absl::StatusCode::kUnavailable,
          .message = absl::StrCat("no node takes requests now: ", fleet_.why_none(Clock::now())),
          .reached = false};
}

std::optional<Failure> Router::run_attempts(const Call& call, Send send) {
  Course course(call.kind, Clock::now(), call.timeout, next_seed());
  const auto fail = [&](Failure failure) {
    const std::lock_guard lock(mutex_);
    ++counters_.failures;
    return failure;
  };
  {
    const std::lock_guard lock(mutex_);
    ++counters_.calls;
    repetitions_.called();
  }
  for (bool is_first = true; true;) {
    std::optional<Route> taken = take(call, course.tried());
    if (!taken.has_value()) {
      if (course.tried().empty()) return fail(is_first ? refuse() : course.failure());
      const auto until = course.pause(Clock::now());
      if (!until.has_value()) return fail(course.failure());
      std::this_thread::sleep_until(*until);
      continue;
    }
    const Clock::time_point now = Clock::now();
    auto stubs = taken->node->connect(now + (course.deadline() - now) / 2);
    if (!stubs.ok()) {
      const bool is_late = stubs.status().code() == absl::StatusCode::kDeadlineExceeded;
      end(*taken, is_late ? Fleet::End::kLate : Fleet::End::kSilent);
      course.could_not_connect(taken->index, std::string(stubs.status().message()));
      if (Clock::now() >= course.deadline()) return fail(course.failure());
      continue;
    }
    if (!is_first) {
      const std::unique_lock lock(mutex_);
      const bool may_send = course.may_send(repetitions_);
      ++(may_send ? counters_.repetitions : counters_.held_back);
      if (!may_send) {
        ++counters_.failures;
        fleet_.end(taken->index, Fleet::End::kUnused, microseconds(0), now);
        return course.failure();
      }
    }
    is_first = false;
    taken->stubs = *std::move(stubs);
    taken->sent = Clock::now();
    taken->until = course.attempt_until(taken->sent);
    taken->transfer_until = course.deadline();
    taken->is_large = call.is_large;
    const Reply reply = send(*taken);
    if (reply.status.ok()) {
      end(*taken, Fleet::End::kAnswered);
      return std::nullopt;
    }
    Verdict verdict = note_failure(call, *taken, reply);
    const Course::Then then = course.after(taken->index, std::move(verdict), Clock::now());
    if (then == Course::Then::kEnd) return fail(course.failure());
    if (then == Course::Then::kElsewhere) continue;
    const auto until = course.pause(Clock::now());
    if (!until.has_value()) return fail(course.failure());
    std::this_thread::sleep_until(*until);
  }
}

Verdict Router::note_failure(const Call& call, const Route& taken, const Reply& reply) {
  Verdict verdict = judge_reply(reply, call.kind, taken.node->address());
  if (options_.repetitions == 0) verdict.is_shared_failure = false;  // No retry is free then.
  const bool is_late = reply.status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
  const bool counts_against_node = !reply.is_node_alive && !reply.is_shared_failure;
  end(taken, verdict.answered       ? Fleet::End::kAnswered
             : !counts_against_node ? Fleet::End::kOutrun
             : is_late              ? Fleet::End::kLate
                                    : Fleet::End::kSilent);
  if (!verdict.answered && !reply.is_node_alive) taken.node->drop(taken.stubs);
  const bool lacks_peers = verdict.failure.code == absl::StatusCode::kUnavailable ||
                           verdict.failure.code == absl::StatusCode::kDeadlineExceeded;
  if (verdict.answered && lacks_peers) {
    const std::lock_guard lock(mutex_);
    fleet_.avoid(taken.index, Clock::now() + kAvoidedFor);
  }
  return verdict;
}

std::optional<Route> Router::begin_attempt(const Call& call) {
  std::optional<Route> route = take(call, {});
  if (!route.has_value()) return std::nullopt;
  route->stubs = route->node->connected();
  route->until = route->sent + Course::attempt_time(call.kind, call.timeout);
  if (route->stubs != nullptr) return route;
  cancel_attempt(*route);
  return std::nullopt;
}

std::optional<Verdict> Router::end_attempt(const Call& call, const Route& route,
                                           const Reply& reply) {
  if (reply.status.ok()) {
    end(route, Fleet::End::kAnswered);
    const std::lock_guard lock(mutex_);
    ++counters_.calls;
    repetitions_.called();
    return std::nullopt;
  }
  Verdict verdict = note_failure(call, route, reply);
  const Clock::time_point now = Clock::now();
  Course course(call.kind, route.sent, call.timeout, next_seed());
  const Course::Then then = course.after(route.index, verdict, now);
  const std::lock_guard lock(mutex_);
  if (then != Course::Then::kEnd && course.may_send(repetitions_)) {
    // The retry is counted as the call. It does not know which node has been tried.
    ++counters_.repetitions;
    if (!verdict.answered) fleet_.avoid(route.index, now + kAvoidedFor);
    verdict.next = then == Course::Then::kPause ? Next::kBackoff : Next::kNextEndpoint;
    return verdict;
  }
  ++counters_.calls;
  ++counters_.failures;
  repetitions_.called();
  if (then != Course::Then::kEnd) ++counters_.held_back;
  return Verdict{.failure = course.failure()};
}

std::optional<Route> Router::take_for_hedge(const Call& call, const Route& first) {
  {
    const std::lock_guard lock(mutex_);
    if (!hedges_.take()) return std::nullopt;
  }
  const std::size_t tried[] = {first.index};
  std::optional<Route> other = take(call, tried);
  if (!other.has_value()) return std::nullopt;
  auto stubs = other->node->connect(Clock::now());  // no time for a new connection
  if (!stubs.ok() || leaves_region(first, *other)) {
    cancel_attempt(*other);
    return std::nullopt;
  }
  other->stubs = *std::move(stubs);
  const std::lock_guard lock(mutex_);
  ++counters_.hedges;
  return other;
}

Reply Router::send_exchange(const Call& call, Route& taken, Exchange& exchange) {
  if (!exchange.request.has_get()) return Cluster::send_exchange(call, taken, exchange);
  BlockingAttempt first(multiplexer(), taken, exchange);
  const Clock::time_point until = taken.until;
  std::unique_ptr<grpc::CompletionQueue> queue;
  Clock::time_point late_at = until;
  {
    const std::lock_guard lock(mutex_);
    hedges_.called();
    if (const auto after = late_.after(); after.has_value() && options_.hedges > 0)
      late_at = std::min(until, taken.sent + *after);
    if (!first.is_streamed() && !queues_.empty()) {
      queue = std::move(queues_.back());
      queues_.pop_back();
    }
  }
  if (!first.is_streamed() && queue == nullptr) queue = std::make_unique<grpc::CompletionQueue>();
  std::optional<Route> other;
  const auto second = [&]() -> std::shared_ptr<Node::Stubs> {
    other = take_for_hedge(call, taken);
    return other.has_value() ? other->stubs : nullptr;
  };
  const HedgedGet::Answer answer =
      first.is_streamed() ? hedge_streamed_get(first, exchange, late_at, second)
                          : HedgedGet(*queue, exchange.request.get(), until, taken.transfer_until)
                                .run(taken.stubs, late_at, second, *exchange.result.mutable_get());
  if (answer.is_second) std::swap(taken, *other);
  if (other.has_value()) end(*other, Fleet::End::kOutrun);
  const auto took = duration_cast<microseconds>(Clock::now() - taken.sent);
  const std::lock_guard lock(mutex_);
  if (answer.is_second) ++counters_.hedges_won;
  if (answer.reply.status.ok()) late_.note(took);
  if (queue != nullptr) queues_.push_back(std::move(queue));
  return answer.reply;
}

std::string Router::new_request_id() {
  if (!options_.request_ids) return {};
  const std::uint64_t id[] = {name_, next_seed()};
  return {reinterpret_cast<const char*>(id), sizeof id};
}

// ---- The nodes --------------------------------------------------------------------------------------------------------

std::vector<std::shared_ptr<Node>> Router::nodes() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::shared_ptr<Node>> well;
  std::vector<std::shared_ptr<Node>> far;
  std::vector<std::shared_ptr<Node>> others;
  for (const Fleet::Name name : members_) {
    auto& if_well = fleet_.is_far(name) ? far : well;
    (fleet_.is_well(name) ? if_well : others).push_back(nodes_[name]);
  }
  well.insert(well.end(), far.begin(), far.end());
  well.insert(well.end(), others.begin(), others.end());
  return well;
}

std::string Router::region() const {
  const std::lock_guard lock(mutex_);
  return fleet_.home();
}

absl::Status Router::find_members(milliseconds timeout) {
  std::vector<std::string> reasons;
  absl::Status denial;
  const Clock::time_point deadline = Clock::now() + timeout;
  const std::vector<std::shared_ptr<Node>> nodes = this->nodes();
  auto untried = static_cast<int>(nodes.size());
  for (const std::shared_ptr<Node>& node : nodes) {
    const auto left = duration_cast<milliseconds>(deadline - Clock::now());
    if (left.count() <= 0) break;
    // A node that hangs must leave time for the others.
    const milliseconds share = std::max(left / untried--, std::min(left, kHealthTimeout));
    std::uint64_t known = 0;
    {
      const std::lock_guard lock(mutex_);
      known = version_;
    }
    const auto layout = ask_layout(*node, known, share);
    if (!layout.ok()) {
      if (!absl::IsUnavailable(layout.status())) denial = layout.status();
      reasons.emplace_back(layout.status().message());
      continue;
    }
    if (cluster_.empty())  // later the region may be given up, and its clients go on elsewhere
      if (absl::Status status = check_region(*layout, options_.region); !status.ok()) return status;
    if (layout->members_size() == 0 || learn(*node, *layout)) return absl::OkStatus();
    reasons.push_back(
        absl::StrCat(node->address(), ": belongs to another cluster, ", layout->cluster()));
  }
  if (!denial.ok()) return denial;
  if (reasons.empty()) reasons.emplace_back("there was no time to ask anybody");
  return absl::UnavailableError(absl::StrJoin(reasons, "; "));
}

bool Router::learn(const Node& from, const v1::LayoutResponse& layout) {
  const std::lock_guard lock(mutex_);
  if (!cluster_.empty() && layout.cluster() != cluster_) return false;
  std::vector<Fleet::Name> members;
  std::set<Fleet::Name> given;  // at no member's address
  for (Fleet::Name name = 0; name < addresses_.size(); ++name) given.insert(name);
  for (const auto& member : layout.members()) {
    const std::string& address = member.client_address();
    const auto as_given = static_cast<Fleet::Name>(
        std::find(addresses_.begin(), addresses_.end(), address) - addresses_.begin());
    given.erase(as_given);
    const auto same = std::find_if(members_.begin(), members_.end(), [&](Fleet::Name name) {
      return fleet_.node(name).id == member.id() && fleet_.node(name).address == address;
    });
    if (same != members_.end()) {
      members.push_back(*same);
      continue;
    }
    const auto weight = options_.weights.find(member.id());
    members.push_back(
        fleet_.add({.id = member.id(),
                    .address = address,
                    .weight = weight == options_.weights.end() ? 1 : weight->second}));
    nodes_.push_back(as_given < addresses_.size() ? nodes_[as_given]
                                                  : std::make_shared<Node>(address, identity()));
  }
  for (int i = 0; i < layout.members_size(); ++i)
    fleet_.set_region(members[static_cast<std::size_t>(i)], layout.members(i).region());
  choose_region(layout);
  places_ = std::make_shared<const Places>(layout, members);
  version_ = layout.version();
  cluster_ = layout.cluster();
  members.insert(members.end(), given.begin(), given.end());
  // This one has just said who it is. The others have to, before they get requests.
  for (const Fleet::Name name : members) {
    const std::string& id = fleet_.node(name).id;
    if (nodes_[name].get() != &from || (!id.empty() && id != layout.id())) continue;
    fleet_.trust(name);
    fleet_.set_region(name, region_of(layout, layout.id()));
    recognized_.insert(name);
  }
  for (const Fleet::Name name : members_)
    if (std::find(members.begin(), members.end(), name) == members.end()) fleet_.remove(name);
  members_ = std::move(members);
  return true;
}

// A running cluster may get regions, or lose one.
void Router::choose_region(const v1::LayoutResponse& layout) {
  if (first_id_.empty()) first_id_ = layout.id();
  for (const std::string& region : {options_.region, fleet_.home(), region_of(layout, first_id_)})
    if (has_region(layout, region)) return fleet_.set_home(region);
  fleet_.set_home(region_of(layout, layout.id()));
}

bool Router::look_after(milliseconds timeout, bool only_near) {
  std::vector<Fleet::Name> names;
  std::vector<std::shared_ptr<Node>> asked;
  {
    const std::lock_guard lock(mutex_);
    names = fleet_.in_question(Clock::now());
    if (only_near) std::erase_if(names, [this](Fleet::Name name) { return fleet_.is_far(name); });
    for (const Fleet::Name name : names) asked.push_back(nodes_[name]);
  }
  std::vector<bool> are_well = ask_health(asked, timeout);
  for (std::size_t i = 0; i < names.size(); ++i)
    are_well[i] = are_well[i] && is_who_it_should_be(names[i], *asked[i], timeout);
  const std::lock_guard lock(mutex_);
  for (std::size_t i = 0; i < names.size(); ++i)
    fleet_.note_health(names[i], are_well[i], Clock::now());
  return std::find(are_well.begin(), are_well.end(), false) == are_well.end();
}

// A member's address may be another machine's where this client runs, and one that was given may be of another cluster.
bool Router::is_who_it_should_be(Fleet::Name name, Node& node, milliseconds timeout) {
  std::string id;
  std::uint64_t known = 0;
  {
    const std::lock_guard lock(mutex_);
    id = fleet_.node(name).id;
    known = version_;
    if (recognized_.contains(name)) return true;
  }
  const auto answer = ask_layout(node, known, timeout);
  if (!answer.ok() || answer->cluster() != cluster_) return false;
  if (!id.empty() && answer->id() != id) return false;
  const std::lock_guard lock(mutex_);
  recognized_.insert(name);
  return true;
}

void Router::keep_looking() {
  Clock::time_point asked = Clock::now();
  while (true) {
    {
      std::unique_lock lock(mutex_);
      if (stopping_.wait_for(lock, kAskEvery, [this] { return is_stopping_; })) return;
    }
    const auto every = look_after(kHealthTimeout) ? kLayoutEvery : kLayoutEveryInTrouble;
    if (Clock::now() >= asked + every) {
      find_members(kHealthTimeout).IgnoreError();
      asked = Clock::now();
    }
    tell_news();
  }
}

void Router::tell_news() {
  std::vector<std::string> news;
  {
    const std::lock_guard lock(mutex_);
    news = fleet_.take_news();
  }
  if (options_.log)
    for (const std::string& line : news) call_back("log", options_.log, line);
}

ClientCounters Router::counters() const {
  const std::lock_guard lock(mutex_);
  ClientCounters counters = counters_;
  counters.nodes = fleet_.nodes(Clock::now());
  return counters;
}

}  // namespace kv::client

#include "client/src/stream/multiplex_call.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "client/src/failure.h"

namespace kv::client {
namespace {

constexpr int kOperationsPerMessage = 128;

// Proxies limit the size and the idle time of a call. By default, nginx allows 1 MiB and 60 s.
constexpr std::size_t kRenewAfterBytes = 512 * 1024;
constexpr std::size_t kMaxStreamBytes = 960 * 1024;
constexpr std::chrono::seconds kRenewAfter{30};
constexpr std::chrono::seconds kMaxStreamAge{45};
// An upper bound for what an operation adds to its request: tag, timeout, framing and cancellation.
constexpr std::size_t kOperationOverhead = 32;

constexpr std::chrono::seconds kGreetingTimeout{5};
constexpr std::chrono::seconds kStreamSilence{1};

}  // namespace

MultiplexCall::MultiplexCall(const Node::Stubs& connection, grpc::CompletionQueue& queue,
                             Completions& completions)
    : queue_(queue), completions_(completions) {
  connection.add_login(context_);
  rpc_ = connection.key_value->AsyncMultiplex(&context_, &queue_, expect(read_due_));
  set_alarm(opened_ + kStreamSilence);
}

QueueEvent MultiplexCall::event_for(void (MultiplexCall::*handler)(bool)) {
  return [this, handler](bool ok) {
    --pending_events_;
    (this->*handler)(ok);
    flush();
  };
}

void* MultiplexCall::expect(QueueEvent& event) {
  ++pending_events_;
  return &event;
}

bool MultiplexCall::needs_successor(Clock::time_point now) const {
  return accepted_bytes_ >= kRenewAfterBytes || now - opened_ >= kRenewAfter;
}

bool MultiplexCall::submit(Exchange& exchange, std::size_t bytes, Clock::time_point now) {
  const std::size_t total = accepted_bytes_ + bytes + kOperationOverhead;
  if (!is_open() || total > kMaxStreamBytes || now - opened_ >= kMaxStreamAge) return false;
  accepted_bytes_ = total;
  exchange.request.set_tag(++last_tag_);
  exchange.result.Clear();
  entries_.emplace_hint(entries_.end(), last_tag_, Entry{&exchange, now, exchange.deadline});
  if (exchange.deadline < alarm_at_) {
    alarm_at_ = {};
    alarm_.Cancel();  // This delivers its event at once, and on_alarm() sets it again.
  }
  return true;
}

void MultiplexCall::flush() {
  if (is_writing_ || state_ == State::kOpening || state_ == State::kClosed) return;
  const Clock::time_point now = Clock::now();
  // The message borrows the requests until Write() has serialized it.
  auto& operations = *outgoing_.mutable_operations();
  auto next = entries_.upper_bound(last_sent_);
  while (next != entries_.end() && in_flight_ < window_ &&
         operations.size() < kOperationsPerMessage) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next->second.deadline - now);
    // Under overload, sending each operation just before its deadline would make every outcome unknown.
    if (left.count() <= 0 || 4 * left < now - next->second.submitted) {
      next = time_out(next, now);
      continue;
    }
    v1::MultiplexRequest::Operation& request = next->second.exchange->request;
    request.set_timeout_ms(static_cast<std::uint32_t>(left.count()));
    operations.UnsafeArenaAddAllocated(&request);
    last_sent_ = next->first;
    ++in_flight_;
    ++next;
  }
  if (!operations.empty() || !outgoing_.cancel().empty()) {
    is_writing_ = true;
    last_written_ = now;
    rpc_->Write(outgoing_, expect(written_));
    operations.UnsafeArenaExtractSubrange(0, operations.size(), nullptr);
    outgoing_.clear_cancel();
  } else if (state_ == State::kRetired && entries_.empty()) {
    state_ = State::kClosed;
    last_written_ = now;
    rpc_->WritesDone(expect(written_));
  }
}

bool MultiplexCall::abandon(const Exchange& exchange) {
  const auto found = entries_.find(exchange.request.tag());
  if (found == entries_.end() || found->second.exchange != &exchange) return false;
  give_up(found);
  flush();
  return true;
}

void MultiplexCall::retire() {
  if (is_opening()) return reset("the stream is no longer needed");
  if (is_open()) state_ = State::kRetired;
  flush();
}

void MultiplexCall::reset(const std::string& reason) {
  state_ = State::kClosed;
  context_.TryCancel();
  fail_above(0, last_sent_, reason);
}

void MultiplexCall::read_next(bool ok) {
  if (ok) return rpc_->Read(&incoming_, expect(read_));
  state_ = State::kClosed;
  rpc_->Finish(&status_, expect(finished_));
}

void MultiplexCall::on_read(bool ok) {
  if (!ok) return read_next(false);
  last_heard_ = Clock::now();
  if (is_opening() && incoming_.has_greeting()) {
    state_ = State::kOpen;
    window_ = incoming_.greeting().window();
    region_ = incoming_.greeting().region();
  }
  for (v1::MultiplexResponse::Result& result : *incoming_.mutable_results()) take_result(result);
  if (incoming_.has_drain()) {
    const std::uint32_t last = std::min(incoming_.drain().last_tag(), last_sent_);
    fail_above(last, last, "the node is shutting down");
    retire();
  }
  // A read makes gRPC send a window update, which would wake the node for nothing. So the callers may
  // send their next operations first, and the node receives both together.
  read_alarm_.Set(&queue_, gpr_inf_past(GPR_CLOCK_MONOTONIC), expect(read_due_));
}

// After a failed write, results may still be waiting to be read. The read that follows them fails.
void MultiplexCall::on_written(bool ok) {
  is_writing_ = false;
  if (!ok) state_ = State::kClosed;
}

// The status is about the stream. Whatever it says, the node may have applied what was sent.
void MultiplexCall::on_finished(bool /*ok*/) {
  is_over_ = true;
  alarm_.Cancel();
  fail_above(0, last_sent_,
             status_.error_message().empty() ? "the stream has ended" : status_.error_message());
}

void MultiplexCall::on_alarm(bool /*ok*/) {
  if (is_over_) return;
  const Clock::time_point now = Clock::now();
  const Clock::time_point long_ago = now - kStreamSilence;
  Clock::time_point next = now + kStreamSilence;
  bool is_overdue = false;
  for (auto entry = entries_.begin(); entry != entries_.end();) {
    const Clock::time_point deadline = entry->second.deadline;
    is_overdue |= deadline <= long_ago;
    if (deadline > now) next = std::min(next, deadline);
    const bool has_expired = deadline <= now && entry->second.exchange != nullptr;
    entry = has_expired ? time_out(entry, now) : std::next(entry);
  }
  // Flow control can hold cancellations back, but it does not hold back a reset.
  const bool cannot_cancel = is_writing_ && !outgoing_.cancel().empty();
  is_overdue |= (cannot_cancel || state_ == State::kClosed) && last_written_ <= long_ago;
  is_overdue |= is_opening() && now - opened_ >= kGreetingTimeout;
  if (is_overdue && last_heard_ <= long_ago) reset("the node has stopped answering");
  if (now - opened_ >= kMaxStreamAge) retire();
  set_alarm(next);
}

void MultiplexCall::set_alarm(Clock::time_point at) {
  alarm_at_ = at;
  alarm_.Set(&queue_, wall_deadline(at), expect(alarmed_));
}

void MultiplexCall::take_result(v1::MultiplexResponse::Result& result) {
  const auto found = entries_.find(result.tag());
  if (found == entries_.end() || result.tag() > last_sent_) return;
  Exchange* const exchange = found->second.exchange;
  entries_.erase(found);
  --in_flight_;
  if (exchange == nullptr) return;
  Reply reply{.region = region_};
  if (result.failure().code() != 0)
    reply.status = to_status(result.failure());
  else if (exchange->request.has_get() ? !result.has_get() : !result.has_write())
    reply.status = {grpc::StatusCode::INTERNAL, "the result does not fit the operation"};
  exchange->result.Swap(&result);
  complete(*exchange, std::move(reply));
}

void MultiplexCall::complete(Exchange& exchange, Reply reply) {
  exchange.reply = std::move(reply);
  completions_.push_back(&exchange);
}

// An operation that was sent keeps its place in the window until its result arrives.
MultiplexCall::Entries::iterator MultiplexCall::give_up(Entries::iterator entry) {
  if (entry->first > last_sent_) return entries_.erase(entry);
  if (!entry->second.exchange->request.has_get()) outgoing_.add_cancel(entry->first);
  entry->second.exchange = nullptr;
  return std::next(entry);
}

MultiplexCall::Entries::iterator MultiplexCall::time_out(Entries::iterator entry,
                                                         Clock::time_point now) {
  const Entry& late = entry->second;
  // Results that arrived just after it was submitted may have been the node's last ones.
  const bool is_alive = last_heard_ > late.submitted + (now - late.submitted) / 2;
  const bool is_shared = !is_alive && late.submitted < silence_reported_;
  if (!is_alive && !is_shared) silence_reported_ = now;
  complete(*late.exchange,
           {.status = {grpc::StatusCode::DEADLINE_EXCEEDED, "it timed out in the client"},
            .is_unsent = entry->first > last_sent_,
            .is_node_alive = is_alive,
            .is_shared_failure = is_shared});
  return give_up(entry);
}

void MultiplexCall::fail_above(std::uint32_t tag, std::uint32_t last_received,
                               const std::string& reason) {
  bool is_reported = false;
  for (auto entry = entries_.upper_bound(tag); entry != entries_.end();
       entry = entries_.erase(entry)) {
    if (entry->first <= last_sent_) --in_flight_;
    if (entry->second.exchange == nullptr) continue;
    complete(*entry->second.exchange, {.status = {grpc::StatusCode::UNAVAILABLE, reason},
                                       .is_unsent = entry->first > last_received,
                                       .is_shared_failure = std::exchange(is_reported, true)});
  }
}

}  // namespace kv::client

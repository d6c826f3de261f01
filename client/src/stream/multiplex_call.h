// The client's side of one Multiplex call, whose rules are in kv.proto. It sends operations within
// the node's window, matches results by tag, and cancels writes that time out. Every exchange that
// it accepts is complete by its deadline.
//
// Not thread-safe: calls of its methods and of its queue events must not overlap.
#pragma once

#include <grpcpp/alarm.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/async_stream.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "client/src/node.h"
#include "client/src/stream/exchange.h"

namespace kv::client {

class MultiplexCall {
 public:
  // Starts the call. `queue` and `completions` must outlive it. Destroy it only once is_finished().
  MultiplexCall(const Node::Stubs& connection, grpc::CompletionQueue& queue,
                Completions& completions);
  MultiplexCall(const MultiplexCall&) = delete;
  MultiplexCall& operator=(const MultiplexCall&) = delete;

  bool is_opening() const { return state_ == State::kOpening; }
  bool is_open() const { return state_ == State::kOpen; }
  bool is_finished() const { return pending_events_ == 0; }
  // Whether it is so old, or has carried so much, that a successor should be opened.
  bool needs_successor(Clock::time_point now) const;

  // Queues an exchange whose request has `bytes`. Returns false if the call is not open, or has
  // reached its limit of size or age.
  bool submit(Exchange& exchange, std::size_t bytes, Clock::time_point now);
  // Sends what is queued. If a message is being written, the next one follows by itself.
  void flush();
  // Gives an exchange up without completing it. Returns false if this call does not hold it.
  bool abandon(const Exchange& exchange);

  // Accepts nothing more, and ends the call once all operations have their results.
  void retire();
  // Cancels the call, and fails all of its exchanges.
  void reset(const std::string& reason);

 private:
  enum class State : std::uint8_t { kOpening, kOpen, kRetired, kClosed };
  struct Entry {
    Exchange* exchange = nullptr;  // Null once the caller has given up.
    Clock::time_point submitted{};
    Clock::time_point deadline{};
  };
  using Entries = std::map<std::uint32_t, Entry>;

  QueueEvent event_for(void (MultiplexCall::*handler)(bool));
  void* expect(QueueEvent& event);
  void read_next(bool ok);
  void on_read(bool ok);
  void on_written(bool ok);
  void on_finished(bool ok);
  void on_alarm(bool ok);

  void take_result(v1::MultiplexResponse::Result& result);
  void complete(Exchange& exchange, Reply reply);
  // Both return the next entry.
  Entries::iterator give_up(Entries::iterator entry);
  Entries::iterator time_out(Entries::iterator entry, Clock::time_point now);
  // Fails the operations above `tag`. Those above `last_received` are certainly not applied.
  void fail_above(std::uint32_t tag, std::uint32_t last_received, const std::string& reason);
  void set_alarm(Clock::time_point at);

  grpc::CompletionQueue& queue_;
  Completions& completions_;
  const Clock::time_point opened_ = Clock::now();
  State state_ = State::kOpening;
  std::string region_;

  Entries entries_;  // Operations without a result, by tag. Those above `last_sent_` are queued.
  std::uint32_t last_tag_ = 0;
  std::uint32_t last_sent_ = 0;
  std::size_t window_ = 0;
  std::size_t in_flight_ = 0;
  std::size_t accepted_bytes_ = 0;
  Clock::time_point last_heard_ = opened_;
  Clock::time_point last_written_ = opened_;
  Clock::time_point silence_reported_{};

  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::MultiplexRequest, v1::MultiplexResponse>> rpc_;
  v1::MultiplexRequest outgoing_;  // Collects cancellations between two messages.
  v1::MultiplexResponse incoming_;
  grpc::Status status_;
  bool is_writing_ = false;
  bool is_over_ = false;  // gRPC has delivered the status.
  grpc::Alarm read_alarm_;
  grpc::Alarm alarm_;
  Clock::time_point alarm_at_{};

  int pending_events_ = 0;
  QueueEvent read_due_ = event_for(&MultiplexCall::read_next);
  QueueEvent read_ = event_for(&MultiplexCall::on_read);
  QueueEvent written_ = event_for(&MultiplexCall::on_written);
  QueueEvent finished_ = event_for(&MultiplexCall::on_finished);
  QueueEvent alarmed_ = event_for(&MultiplexCall::on_alarm);
};

}  // namespace kv::client

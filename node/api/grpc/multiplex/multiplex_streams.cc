#include "node/api/grpc/multiplex/multiplex_streams.h"

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/calls.h"
#include "node/api/grpc/multiplex/paused_writes.h"
#include "node/api/grpc/multiplex/result_queue.h"
#include "node/api/grpc/multiplex/window_updates.h"
#include "node/base/limits.h"

namespace kv {
namespace {

using OperationRequest = v1::MultiplexRequest::Operation;

// How many operations of a stream may be without a result.
constexpr std::size_t kStreamWindow = 1024;
// Rejections wait to be read, too. A stream with so many unsent results is cancelled.
constexpr std::size_t kMaxOwedResults = 4 * kStreamWindow;
constexpr int kMaxOperationsInMessage = 128;
constexpr int kMaxOperationBytes = 64 * 1024;
// Clients need not count tag, timeout and framing exactly.
constexpr int kOperationSlackBytes = 1024;
constexpr std::int64_t kCheckPausedWritesMs = 2;
// Window updates wait for the next results only while they stand for at most this many bytes. The
// client's window is at least 64 KiB, and gRPC announces more at once while a larger message arrives.
constexpr std::size_t kMaxUnannouncedBytes = 16 * 1024;

// Why a message ends its stream, if it does. `last_tag` is that of the previous operation.
grpc::Status check_message(const v1::MultiplexRequest& message, std::uint32_t last_tag) {
  if (message.operations_size() > kMaxOperationsInMessage)
    return {grpc::StatusCode::INVALID_ARGUMENT,
            absl::StrCat("message of ", message.operations_size(), " operations; the limit is ",
                         kMaxOperationsInMessage)};
  for (const OperationRequest& operation : message.operations()) {
    if (operation.tag() <= last_tag)
      return {grpc::StatusCode::INVALID_ARGUMENT,
              absl::StrCat("tag ", operation.tag(), " must be greater than ", last_tag,
                           ": the tags of a stream start at 1 and ascend")};
    last_tag = operation.tag();
  }
  return grpc::Status::OK;
}

// Why the stream itself rejects an operation, if it does. Its size must have been computed.
absl::Status check_operation(const OperationRequest& operation, bool is_in_window) {
  if (!is_in_window)
    return absl::ResourceExhaustedError(absl::StrCat(
        kStreamWindow, " operations of this stream have no result yet; wait for results first"));
  if (operation.GetCachedSize() > kMaxOperationBytes + kOperationSlackBytes)
    return absl::InvalidArgumentError(absl::StrCat("operation of ", operation.GetCachedSize(),
                                                   " bytes; the limit on a shared stream is ",
                                                   kMaxOperationBytes, ": use a unary call"));
  if (operation.kind_case() == OperationRequest::KIND_NOT_SET)
    return absl::InvalidArgumentError("the operation is of no kind that this node knows");
  return absl::OkStatus();
}

}  // namespace

// One call. Messages are handled one at a time, while results come from any thread. The mutex is
// never held while an operation starts, since that may be answered at once.
class MultiplexStreams::Stream final
    : public BidiServerCall<v1::MultiplexRequest, v1::MultiplexResponse> {
 public:
  explicit Stream(MultiplexStreams* all) : all_(*all) {}
  ~Stream() override { all_.remove(this); }

  std::string_view authorization() const { return authorization_; }
  const tls::Origin& origin() const { return origin_; }

  void add_result(std::unique_ptr<ResultQueue::Result> result);
  void hold(std::uint32_t tag, Instant deadline, PausedWrites::Resume resume);
  // Meters a write that ends before admission does.
  void count_rejected(const OperationRequest& write, Instant arrived,
                      const v1::Failure& failure) const;
  void drain();

 private:
  void start() override;
  void on_read(bool ok) override;
  void on_written(bool ok) override;

  std::shared_ptr<Stream> self() { return std::static_pointer_cast<Stream>(shared_from_this()); }
  std::optional<std::size_t> accept_operations() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void start_operations(std::size_t room);
  void start_operation(std::unique_ptr<OperationRequest> request, Instant arrived);
  void cancel_operations();
  void release_held();
  void schedule_release() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void send() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  MultiplexStreams& all_;
  std::string_view authorization_;
  tls::Origin origin_;
  v1::MultiplexRequest incoming_;
  bool is_backlog_ = false;  // That message may have been sent during a process pause.

  Mutex mutex_;
  std::uint32_t last_tag_ ABSL_GUARDED_BY(mutex_) = 0;
  // Accepted operations whose results have not been handed to gRPC.
  std::size_t owed_ ABSL_GUARDED_BY(mutex_) = 0;
  ResultQueue results_ ABSL_GUARDED_BY(mutex_);
  PausedWrites held_ ABSL_GUARDED_BY(mutex_){kStreamWindow, PauseDetector::kWaitMs};
  // Once this is set, no operation is accepted, and the call ends with it when nothing is owed.
  std::optional<grpc::Status> end_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::size_t> writing_bytes_ ABSL_GUARDED_BY(mutex_);  // while a write is pending
  // The bytes of requests that were read since anything was sent.
  std::size_t unannounced_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_send_scheduled_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_release_scheduled_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_broken_ ABSL_GUARDED_BY(mutex_) = false;  // Results are dropped.
  bool is_finished_ ABSL_GUARDED_BY(mutex_) = false;
};

// One operation, which admission treats like a unary call. It deletes itself when it responds.
template <typename Response>
class MultiplexStreams::Operation final : public UnaryCall<Response> {
 public:
  Operation(std::shared_ptr<Stream> stream, std::unique_ptr<OperationRequest> request,
            Instant arrived)
      : stream_(std::move(stream)), request_(std::move(request)), arrived_(arrived) {}

  std::string_view authorization() const override { return stream_->authorization(); }
  tls::Origin origin() const override { return stream_->origin(); }
  std::optional<std::int64_t> time_left_us() const override {
    const std::int64_t ms = request_->timeout_ms() == 0
                                ? kDefaultDeadlineMs
                                : std::min<std::int64_t>(request_->timeout_ms(), kMaxDeadlineMs);
    return std::max<std::int64_t>(ms * 1000 - elapsed_us(arrived_, monotonic_now()), 0);
  }

  // Calls `start` when the stream knows that the client still wants the write. Otherwise it responds.
  void hold(std::function<void()> start) {
    was_held_ = true;
    stream_->hold(request_->tag(), deadline_of(*this),
                  [this, start = std::move(start)](PausedWrites::Verdict verdict) {
                    if (verdict == PausedWrites::Verdict::kStart) return start();
                    const v1::Failure failure = not_applied(
                        verdict == PausedWrites::Verdict::kCancelled
                            ? absl::CancelledError("the client had given the request up")
                            : absl::UnavailableError("the node has just been paused, and could not "
                                                     "start the write in time; try again"));
                    stream_->count_rejected(*request_, arrived_, failure);
                    send_result({}, failure);
                  });
  }

 private:
  void respond(Response&& response, const v1::Failure& failure) override {
    if (was_admitted(failure)) stream_->connection().note_admitted();
    send_result(std::move(response), failure);
  }

  void send_result(Response&& response, const v1::Failure& failure) {
    const std::unique_ptr<Operation> me(this);
    auto result = std::make_unique<ResultQueue::Result>();
    result->set_tag(request_->tag());
    if (failure.code() != 0)
      *result->mutable_failure() = with_short_message(failure);
    else if constexpr (std::is_same_v<Response, v1::GetResponse>)
      *result->mutable_get() = std::move(response);
    else
      *result->mutable_write() = std::move(response);
    stream_->add_result(std::move(result));
  }

  // Only writes wait, and PausedWrites knows for how long.
  void wait(std::int64_t /*ms*/, std::function<void(bool)> then) override {
    if (was_held_) return then(false);
    hold([then = std::move(then)] { then(false); });
  }

  const std::shared_ptr<Stream> stream_;
  const std::unique_ptr<OperationRequest> request_;
  const Instant arrived_;
  bool was_held_ = false;
};

// ---- Receiving ----------------------------------------------------------------------------------

void MultiplexStreams::Stream::start() {
  authorization_ = authorization_of(context());
  origin_ = origin_of(context());
  MutexLock lock(mutex_);
  v1::MultiplexResponse::Greeting& greeting = *results_.next_message().mutable_greeting();
  greeting.set_window(kStreamWindow);
  greeting.set_region(all_.operations_.region());
  read(&incoming_);
  if (all_.add(self())) return send();
  lock.unlock();
  drain();
}

void MultiplexStreams::Stream::on_read(bool ok) {
  MutexLock lock(mutex_);
  held_.begin_message(static_cast<std::size_t>(incoming_.operations_size()));
  is_backlog_ = held_.is_behind();
  if (ok) {
    const std::optional<std::size_t> room = accept_operations();
    lock.unlock();
    const std::size_t bytes = incoming_.ByteSizeLong();
    connection().note_message(bytes);
    if (room.has_value()) start_operations(*room);
    cancel_operations();
    incoming_ = {};  // An idle stream keeps no buffers.
    lock.lock();
    unannounced_bytes_ += bytes;
    std::optional<DeferWindowUpdates> defer;
    if (room.has_value() && owed_ > 0 && unannounced_bytes_ <= kMaxUnannouncedBytes)
      defer.emplace();
    else
      unannounced_bytes_ = 0;
    if (!is_finished_) read(&incoming_);
  } else if (!end_.has_value()) {
    end_ = grpc::Status::OK;
  }
  held_.end_message();
  send();
}

// Returns how many of the message's operations fit into the window, or nothing if all are ignored.
std::optional<std::size_t> MultiplexStreams::Stream::accept_operations() {
  if (end_.has_value() || incoming_.operations().empty() || is_cancelled()) return std::nullopt;
  if (grpc::Status status = check_message(incoming_, last_tag_); !status.ok()) {
    end_ = std::move(status);
    return std::nullopt;
  }
  if (owed_ >= kMaxOwedResults) {
    end_ = grpc::Status::CANCELLED;
    context().TryCancel();
    return std::nullopt;
  }
  const std::size_t room = kStreamWindow - std::min(owed_, kStreamWindow);
  owed_ += static_cast<std::size_t>(incoming_.operations_size());
  last_tag_ = incoming_.operations().rbegin()->tag();
  return room;
}

// Each operation owns its request, so that a slow one does not keep the whole message in memory.
void MultiplexStreams::Stream::start_operations(std::size_t room) {
  const auto count = static_cast<std::size_t>(incoming_.operations_size());
  all_.admission_.meter().count_stream_message(count);
  std::array<OperationRequest*, kMaxOperationsInMessage> requests{};
  incoming_.mutable_operations()->ExtractSubrange(0, incoming_.operations_size(), requests.data());
  const Instant arrived = monotonic_now();
  for (std::size_t i = 0; i < count; ++i) {
    std::unique_ptr<OperationRequest> request(requests[i]);
    if (const absl::Status status = check_operation(*request, i < room); status.ok()) {
      start_operation(std::move(request), arrived);
    } else {
      auto result = std::make_unique<ResultQueue::Result>();
      result->set_tag(request->tag());
      *result->mutable_failure() = not_applied(status);
      add_result(std::move(result));
    }
  }
}

void MultiplexStreams::Stream::start_operation(std::unique_ptr<OperationRequest> request,
                                               Instant arrived) {
  OperationRequest& asked = *request;
  const auto run = [this](auto* typed, auto* operation) {
    all_.admission_.run_operation(*typed, *operation, all_.operations_);
  };
  if (asked.has_get())
    return run(asked.mutable_get(),
               new Operation<v1::GetResponse>(self(), std::move(request), arrived));
  auto* const operation = new Operation<v1::WriteResponse>(self(), std::move(request), arrived);
  const auto start_write = [run, &asked, operation] {
    if (asked.has_put()) return run(asked.mutable_put(), operation);
    if (asked.has_delete_()) return run(asked.mutable_delete_(), operation);
    run(asked.mutable_update(), operation);
  };
  is_backlog_ ? operation->hold(start_write) : start_write();
}

// ---- After a process pause ----------------------------------------------------------------------

void MultiplexStreams::Stream::cancel_operations() {
  for (const std::uint32_t tag : incoming_.cancel()) {
    MutexLock lock(mutex_);
    if (held_.is_idle()) return;
    const PausedWrites::Resume resume = held_.take(tag);
    lock.unlock();
    if (resume != nullptr) resume(PausedWrites::Verdict::kCancelled);
  }
}

void MultiplexStreams::Stream::hold(std::uint32_t tag, Instant deadline,
                                    PausedWrites::Resume resume) {
  const MutexLock lock(mutex_);
  held_.hold(tag, monotonic_now(), deadline, std::move(resume));
  schedule_release();
}

void MultiplexStreams::Stream::count_rejected(const OperationRequest& write, Instant arrived,
                                              const v1::Failure& failure) const {
  Metered metered = all_.admission_.metered(write.has_put()      ? rule_for(write.put())
                                            : write.has_update() ? rule_for(write.update())
                                                                 : rule_for(write.delete_()));
  metered.began = arrived;
  metered.count(failure.code());
}

void MultiplexStreams::Stream::schedule_release() {
  if (!held_.is_idle() && !std::exchange(is_release_scheduled_, true))
    call_after(kCheckPausedWritesMs, [this] { release_held(); });
}

void MultiplexStreams::Stream::release_held() {
  MutexLock lock(mutex_);
  const std::vector<PausedWrites::Released> released = held_.release(monotonic_now());
  is_release_scheduled_ = false;
  schedule_release();
  lock.unlock();
  for (const auto& [resume, verdict] : released)
    resume(is_cancelled() ? PausedWrites::Verdict::kCancelled : verdict);
}

// ---- Sending ------------------------------------------------------------------------------------

// The results of one group commit share a message.
void MultiplexStreams::Stream::add_result(std::unique_ptr<ResultQueue::Result> result) {
  {
    const MutexLock lock(mutex_);
    results_.add(std::move(result));
    if (std::exchange(is_send_scheduled_, true)) return;
  }
  Shard::after_answers([this, alive = shared_from_this()] {
    const MutexLock lock(mutex_);
    is_send_scheduled_ = false;
    send();
  });
}

void MultiplexStreams::Stream::on_written(bool ok) {
  const MutexLock lock(mutex_);
  writing_bytes_.reset();
  is_broken_ |= !ok;
  send();
}

// The stream goes on reading, because cancellations may still come.
void MultiplexStreams::Stream::drain() {
  const MutexLock lock(mutex_);
  if (end_.has_value()) return;
  end_ = grpc::Status::OK;
  results_.next_message().mutable_drain()->set_last_tag(last_tag_);
  send();
}

// Writes the next message or finishes the call, if it is time for either.
void MultiplexStreams::Stream::send() {
  if (is_finished_ || is_send_scheduled_) return;
  while (!writing_bytes_.has_value() && !results_.empty()) {
    const ResultQueue::Message message = results_.pop();
    owed_ -= static_cast<std::size_t>(message.response.results_size());
    if (is_broken_) continue;
    writing_bytes_ = message.bytes;
    unannounced_bytes_ = 0;
    if (const std::optional<bool> ok = write_now(message.response); ok.has_value()) {
      writing_bytes_.reset();
      is_broken_ |= !*ok;
    }
  }
  connection().hold_response(results_.bytes() + writing_bytes_.value_or(0));
  is_finished_ = end_.has_value() && owed_ == 0 && !writing_bytes_.has_value();
  if (is_finished_) finish(*end_);
}

// ---- All streams --------------------------------------------------------------------------------

void MultiplexStreams::serve(ServerQueue& queue, v1::KeyValue::AsyncService& service) {
  queue.serve<Stream>(service, &v1::KeyValue::AsyncService::RequestMultiplex, this);
}

bool MultiplexStreams::add(const std::shared_ptr<Stream>& stream) {
  const MutexLock lock(mutex_);
  open_.emplace(stream.get(), stream);
  admission_.meter().set_open_streams(open_.size());
  return !is_draining_;
}

void MultiplexStreams::remove(const Stream* stream) {
  const MutexLock lock(mutex_);
  open_.erase(stream);
  admission_.meter().set_open_streams(open_.size());
}

void MultiplexStreams::drain() {
  MutexLock lock(mutex_);
  is_draining_ = true;
  const auto streams = open_;
  lock.unlock();
  for (const auto& [address, weak] : streams)
    if (const std::shared_ptr<Stream> stream = weak.lock()) stream->drain();
}

}  // namespace kv

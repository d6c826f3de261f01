// The base classes of incoming gRPC calls, one for each kind of method.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/async_unary_call.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/api/grpc/listener/client_connections.h"
#include "node/api/grpc/queue/completion.h"

namespace kv {

// A call is created before a client makes it (server_queue.h). Once it has started, it keeps itself
// alive until it is finished. Every call must be finished exactly once, also a cancelled one, and
// may be destroyed on another thread as soon as that has begun.
//
// The virtual methods run on the queue's threads, and different ones may run concurrently.
class ServerCall : public std::enable_shared_from_this<ServerCall> {
 public:
  // What the calls of one method share.
  struct Method {
    grpc::ServerCompletionQueue* queue = nullptr;
    ClientConnections* clients = nullptr;  // null if memory is not charged
    // Creates the object for a further call.
    std::function<void(const std::shared_ptr<const Method>&)> expect_call;
  };

  ServerCall();
  virtual ~ServerCall() = default;

  // Returns the tag with which gRPC is to report the call's arrival.
  void* arrival_tag(std::shared_ptr<const Method> method);

  grpc::ServerContext& context() { return context_; }
  ClientConnections::Call& connection() { return connection_; }
  // Whether the client has given up, the deadline has passed, or the connection is lost.
  bool is_cancelled() const { return is_cancelled_; }
  // Runs `then` after `ms` on a thread of the queue, and keeps the call alive until then.
  void call_after(std::int64_t ms, std::function<void()> then);

 protected:
  virtual void start() = 0;
  // Runs at most once, after start() has returned, and possibly after the call was finished.
  virtual void on_cancelled() {}

  void* finish_tag() { return finished_.publish(); }

  // Calls `start`, which starts an operation with the tag of `completion`. If gRPC ends the operation
  // within that call, this returns its verdict, and the completion's handler does not run. That saves
  // waking a thread of the queue. The caller must keep the call alive by itself.
  std::optional<bool> try_at_once(Completion& completion, absl::FunctionRef<void()> start);

 private:
  // Tells connection() what has arrived with the call.
  virtual void note_arrival() {}
  void on_arrived(bool ok);
  void report_cancellation();
  void call_at(gpr_timespec time, std::function<void()> then);

  std::shared_ptr<const Method> method_;  // Released last, because the server waits for that.
  grpc::ServerContext context_;
  ClientConnections::Call connection_;
  Completion arrived_;
  Completion closed_;
  Completion finished_;
  std::atomic<bool> is_cancelled_ = false;
  std::atomic<int> events_before_report_ = 2;  // the return of start(), and the cancellation
};

// A call with one request and one response.
template <typename Request, typename Response>
class UnaryServerCall final : public ServerCall {
 public:
  // Must see to it that finish() or fail() is called, at any time and on any thread.
  using Handler = std::function<void(UnaryServerCall&)>;

  explicit UnaryServerCall(const Handler& handler) : handler_(handler) {}

  template <typename Ask>
  void expect(const Ask& ask) {
    ask(&request_, &responder_);
  }

  Request& request() { return request_; }
  void finish(const Response& response) {
    connection().hold_response(response.ByteSizeLong());
    responder_.Finish(response, grpc::Status::OK, finish_tag());
  }
  void fail(const grpc::Status& status) { responder_.FinishWithError(status, finish_tag()); }

 private:
  void note_arrival() override { connection().note_only_request(request_.ByteSizeLong()); }
  void start() override { handler_(*this); }

  const Handler& handler_;
  Request request_;
  grpc::ServerAsyncResponseWriter<Response> responder_{&context()};
};

// A call with one request and a stream of responses. After write(), neither write() nor finish()
// may be called before on_written().
template <typename Request, typename Response>
class WritingServerCall : public ServerCall {
 public:
  template <typename Ask>
  void expect(const Ask& ask) {
    ask(&request_, &writer_);
  }

 protected:
  virtual void on_written(bool ok) = 0;  // Without `ok`, the call is broken.

  Request& request() { return request_; }
  void write(const Response& message) { writer_.Write(message, written_.tag(shared_from_this())); }
  // Ends the call with OK, in the same packet. on_written() is not called.
  void write_last(const Response& message) {
    writer_.WriteAndFinish(message, {}, grpc::Status::OK, finish_tag());
  }
  void finish(const grpc::Status& status) { writer_.Finish(status, finish_tag()); }

 private:
  void note_arrival() override { connection().note_only_request(request_.ByteSizeLong()); }

  Request request_;
  grpc::ServerAsyncWriter<Response> writer_{&context()};
  Completion written_{[this](bool ok) { on_written(ok); }};
};

// A call with streams in both directions. Writing is as in WritingServerCall. One read may be
// pending beside that, and fails when the call is finished.
template <typename Request, typename Response>
class BidiServerCall : public ServerCall {
 public:
  template <typename Ask>
  void expect(const Ask& ask) {
    ask(&stream_);
  }

 protected:
  virtual void on_read(bool ok) = 0;     // Without `ok`, no more messages will come.
  virtual void on_written(bool ok) = 0;  // Without `ok`, the call is broken.

  void read(Request* message) { stream_.Read(message, read_.tag(shared_from_this())); }
  void write(const Response& message) { stream_.Write(message, written_.tag(shared_from_this())); }
  // Like write(), but if the message leaves at once, this returns what on_written() would have got.
  std::optional<bool> write_now(const Response& message) {
    return try_at_once(written_, [&] { write(message); });
  }
  void finish(const grpc::Status& status) { stream_.Finish(status, finish_tag()); }

 private:
  grpc::ServerAsyncReaderWriter<Response, Request> stream_{&context()};
  Completion read_{[this](bool ok) { on_read(ok); }};
  Completion written_{[this](bool ok) { on_written(ok); }};
};

}  // namespace kv

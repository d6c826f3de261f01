#include "kv/async.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/src/backoff.h"
#include "client/src/callback.h"
#include "client/src/cluster.h"
#include "client/src/failure.h"
#include "client/src/messages.h"
#include "client/src/node.h"
#include "client/src/single.h"
#include "client/src/stream/multiplexer.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kMostTogether = 128;

// One of a caller's.
struct Waiting {
  Operation operation{};
  BatchOptions options{};
  SingleOptions single{};
  std::function<void(OperationResult)> done{};
  Clock::time_point deadline{};
  bool alone = false;                // It cannot go in a batch, or has been rejected in one.
  std::optional<Failure> earlier{};  // What the attempts so far amount to.
  Clock::time_point not_before{};    // The end of the pause before a retry.
};

// A call whose first attempt is on a stream.
struct Streamed {
  Waiting call{};
  Route route{};
  Exchange exchange{};
};

Call routing_of(const Waiting& call) {
  const Operation& operation = call.operation;
  return {.kind = operation.kind == Operation::Kind::kGet ? RequestKind::kRead
                  : operation.request_id.empty()          ? RequestKind::kWrite
                                                          : RequestKind::kRepeatableWrite,
          .timeout = call.options.timeout,
          .bucket = operation.bucket,
          .key = operation.key,
          .sticky_to = call.single.sticky_to,
          .can_share_stream = true};
}

// A later rejection says nothing about an earlier attempt of unknown outcome.
Failure overall_failure(const Waiting& call, Failure latest) {
  if (!call.earlier.has_value() || call.earlier->outcome != Outcome::kUnknown) return latest;
  return after_unknown(std::move(latest), *call.earlier);
}

void update_session(const Waiting& call, const std::string& bytes) {
  if (call.single.session != nullptr && !bytes.empty()) call.single.session->bytes = bytes;
}

void answer_call(const Waiting& call, OperationResult result) {
  if (result.ok()) return call.done(std::move(result));
  Failure failure = overall_failure(call, std::move(result.failure()));
  update_session(call, failure.session);
  call.done(std::move(failure));
}

// Each by itself: what is wrong with one is nothing to those that go with it.
absl::Status check(const Waiting& call) {
  const Operation& operation = call.operation;
  if (absl::Status status = check_timeout(call.options.timeout); !status.ok()) return status;
  if (absl::Status status = check_text("bucket name", operation.bucket); !status.ok())
    return status;
  if (absl::Status status = check_session(call.single.session); !status.ok()) return status;
  return check_operation(operation);
}

std::size_t size_of(const Operation& operation) {
  return operation.key.size() + operation.value.size() + operation.token.size();
}

milliseconds left_of(const Waiting& call) {
  return std::chrono::duration_cast<milliseconds>(call.deadline - Clock::now());
}

// A batch has as much time as the call that has least: none is to lose more than half of its own.
bool go_together(const Waiting& a, const Waiting& b) {
  const bool can = !a.alone && !b.alone && b.not_before <= Clock::now();
  return can && a.options.level == b.options.level &&
         a.options.durability == b.options.durability && left_of(a) <= 2 * left_of(b) &&
         left_of(b) <= 2 * left_of(a);
}

OperationResult too_late(const Waiting& call) {
  if (call.earlier.has_value()) return *call.earlier;
  return Failure{.code = absl::StatusCode::kDeadlineExceeded,
                 .message = absl::StrCat("not sent within ", call.options.timeout.count(),
                                         " ms: the requests before it are not answered yet")};
}

}  // namespace

class Async::Impl {
 public:
  Impl(Client& client, const AsyncOptions& options)
      : client_(client), cluster_(client.transport()), options_(options) {
    if (options_.requests < 1 || options_.requests > 64) std::abort();
    for (std::size_t i = 0; i < options_.requests; ++i) {
      threads_.emplace_back([this] { work(); });
      if (cluster_.multiplexer() != nullptr) threads_.emplace_back([this] { deliver(); });
    }
    threads_.emplace_back([this] { expire(); });
  }

  ~Impl() {
    {
      std::unique_lock lock(mutex_);
      idle_.wait(lock, [this] { return unanswered_ == 0; });
      is_closed_ = true;
    }
    arrived_.notify_all();
    changed_.notify_all();
    expiring_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  void submit(Waiting call) {
    if (absl::Status status = check(call); !status.ok()) return call.done(to_failure(status));
    call.deadline = Clock::now() + call.options.timeout;
    std::unique_lock lock(mutex_);
    if (unanswered_ >= options_.max_calls) {
      lock.unlock();
      return call.done(Failure{
          .code = absl::StatusCode::kResourceExhausted,
          .message = absl::StrCat(options_.max_calls, " calls of this client wait for answers")});
    }
    ++unanswered_;
    lock.unlock();
    const auto streamed = std::make_shared<Streamed>();
    streamed->call = std::move(call);
    if (!stream(streamed)) enqueue(std::move(streamed->call));
  }

 private:
  using Calls = std::list<Waiting>;

  // Puts the first attempt on a stream. Returns false if none takes it.
  bool stream(const std::shared_ptr<Streamed>& streamed) {
    if (cluster_.multiplexer() == nullptr) return false;
    Waiting& call = streamed->call;
    if (routing_of(call).kind == RequestKind::kWrite) {
      call.operation.request_id = cluster_.new_request_id();
      call.operation.first_attempt = !call.operation.request_id.empty();
    }
    const std::optional<Route> route = cluster_.begin_attempt(routing_of(call));
    if (!route.has_value()) return false;
    streamed->route = *route;
    Exchange& exchange = streamed->exchange;
    exchange.request = stream_request(call.operation, call.options, call.single);
    exchange.deadline = route->until;
    exchange.on_complete = [this, owner = streamed]() mutable {
      const std::lock_guard lock(mutex_);
      arrivals_.push_back(std::move(owner));
      arrived_.notify_one();
    };
    if (cluster_.multiplexer()->submit(route->node, route->stubs, exchange)) return true;
    exchange.on_complete = nullptr;
    cluster_.cancel_attempt(*route);
    return false;
  }

  // A thread that takes the streams' results, so that the program's functions never hold up a stream.
  void deliver() {
    std::unique_lock lock(mutex_);
    while (true) {
      arrived_.wait(lock, [this] { return is_closed_ || !arrivals_.empty(); });
      if (arrivals_.empty()) return;
      std::shared_ptr<Streamed> streamed = std::move(arrivals_.front());
      arrivals_.pop_front();
      lock.unlock();
      const bool is_answered = conclude(streamed->call, streamed->route, streamed->exchange);
      if (!is_answered) enqueue(std::move(streamed->call));
      streamed = nullptr;
      lock.lock();
      if (is_answered) note_answered(1);
    }
  }

  // Answers the call and returns true, or prepares it for a unary request.
  bool conclude(Waiting& call, const Route& route, Exchange& exchange) {
    if (exchange.is_left_out()) {
      cluster_.cancel_attempt(route);
      call.alone = true;  // Only a single get is given the time for a slow transfer.
      return false;
    }
    std::optional<Verdict> verdict = cluster_.end_attempt(routing_of(call), route, exchange.reply);
    if (!verdict.has_value()) {
      v1::MultiplexResponse::Result& result = exchange.result;
      update_session(call, result.has_get() ? result.get().session() : result.write().session());
      call.done(result.has_get() ? OperationAnswer(to_result(std::move(*result.mutable_get())))
                                 : OperationAnswer(to_result(std::move(*result.mutable_write()))));
      return true;
    }
    Failure& failure = verdict->failure;
    Clock::time_point resume = Clock::now();
    if (verdict->next == Next::kBackoff) resume += Backoff(cluster_.next_seed()).next();
    if (verdict->next == Next::kReturn ||
        resume + time_to_obey(failure.retry_after) >= call.deadline) {
      answer_call(call, std::move(failure));
      return true;
    }
    if (failure.outcome == Outcome::kUnknown) call.operation.first_attempt = false;
    call.not_before = resume + failure.retry_after;
    call.earlier = std::move(failure);
    return false;
  }

  void enqueue(Waiting call) {
    const std::lock_guard lock(mutex_);
    if (call.deadline < next_deadline_) {
      next_deadline_ = call.deadline;
      expiring_.notify_one();
    }
    queue_.push_back(std::move(call));
    changed_.notify_one();
  }

  // With the mutex held.
  void note_answered(std::size_t count) {
    unanswered_ -= count;
    if (unanswered_ == 0) idle_.notify_all();
  }

  // A thread that sends what has gathered as unary requests.
  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return is_closed_ || !queue_.empty(); });
      if (queue_.empty()) return;
      if (const Clock::time_point due = move_due_call_to_front(); due > Clock::now()) {
        changed_.wait_until(lock, due);
        continue;
      }
      Calls together = take();
      if (!queue_.empty()) changed_.notify_one();
      lock.unlock();
      const std::size_t count = together.size();
      Calls again = send(std::move(together));
      lock.lock();
      note_answered(count - again.size());
      for (const Waiting& call : again) next_deadline_ = std::min(next_deadline_, call.deadline);
      if (!again.empty()) expiring_.notify_one();
      queue_.splice(queue_.begin(), again);
    }
  }

  // With the mutex held: finds the oldest call that is not pausing, or else the one whose pause ends
  // first. Returns when it may be sent.
  Clock::time_point move_due_call_to_front() {
    const Clock::time_point now = Clock::now();
    auto first = queue_.begin();
    for (auto it = first; it != queue_.end() && first->not_before > now; ++it)
      if (it->not_before < first->not_before) first = it;
    queue_.splice(queue_.begin(), queue_, first);
    return first->not_before;
  }

  // With the mutex held: the oldest, and those that can go with it.
  Calls take() {
    Calls together;
    std::size_t bytes = size_of(queue_.front().operation);
    together.splice(together.end(), queue_, queue_.begin());
    for (auto it = queue_.begin(); it != queue_.end() && together.size() < kMostTogether;) {
      const auto next = std::next(it);
      const std::size_t more = size_of(it->operation);
      if (go_together(together.front(), *it) && bytes + more <= kMaxBatchBytes / 2) {
        bytes += more;
        together.splice(together.end(), queue_, it);
      } else if (together.front().alone) {
        break;
      }
      it = next;
    }
    return together;
  }

  // Answers them. Returns those that are to be sent again.
  Calls send(Calls calls) {
    Calls again;
    if (calls.size() == 1) {
      answer_alone(calls.front());
      return again;
    }
    std::vector<Operation> operations;
    operations.reserve(calls.size());
    BatchOptions options = calls.front().options;
    options.timeout = left_of(calls.front());
    for (const Waiting& call : calls) {
      operations.push_back(call.operation);
      options.timeout = std::min(options.timeout, left_of(call));
    }
    // For one of them it is too late; the others need not wait for that.
    if (options.timeout.count() <= 0) {
      std::erase_if(calls, [](Waiting& call) {
        const bool is_late = left_of(call).count() <= 0;
        if (is_late) answer_call(call, too_late(call));
        return is_late;
      });
      return calls;
    }
    Result<std::vector<OperationResult>> results = client_.batch(operations, options);
    std::size_t i = 0;
    for (auto it = calls.begin(); it != calls.end();) {
      const auto next = std::next(it);
      OperationResult result =
          results.ok() ? std::move(results.value()[i++]) : OperationResult(results.failure());
      if (!result.ok() && is_certainly_passing(result.failure())) {
        // What one node could not do, another may; the others need not wait for it.
        it->earlier = overall_failure(*it, std::move(result.failure()));
        it->alone = true;
        again.splice(again.end(), calls, it);
      } else {
        answer_call(*it, std::move(result));
      }
      it = next;
    }
    return again;
  }

  // Nothing of it was applied, and time may change that. A wait that the node asked for has not fitted into the batch's time.
  static bool is_certainly_passing(const Failure& failure) {
    return failure.outcome == Outcome::kNotApplied && failure.retry_after.count() == 0 &&
           (failure.code == absl::StatusCode::kUnavailable ||
            failure.code == absl::StatusCode::kResourceExhausted);
  }

  void answer_alone(Waiting& call) {
    const milliseconds left = left_of(call);
    if (left.count() <= 0) return answer_call(call, too_late(call));
    BatchOptions options = call.options;
    options.timeout = left;
    answer_call(call, send_single(client_, call.operation, options, call.single));
  }

  // Another thread: answers what has not been sent in time.
  void expire() {
    std::unique_lock lock(mutex_);
    while (true) {
      if (is_closed_ && queue_.empty()) return;
      if (next_deadline_ == Clock::time_point::max())
        expiring_.wait(lock);
      else
        expiring_.wait_until(lock, next_deadline_);
      const Clock::time_point now = Clock::now();
      if (now < next_deadline_) continue;
      Calls late;
      next_deadline_ = Clock::time_point::max();
      for (auto it = queue_.begin(); it != queue_.end();) {
        const auto next = std::next(it);
        if (it->deadline <= now)
          late.splice(late.end(), queue_, it);
        else
          next_deadline_ = std::min(next_deadline_, it->deadline);
        it = next;
      }
      lock.unlock();
      for (Waiting& call : late) answer_call(call, too_late(call));
      lock.lock();
      note_answered(late.size());
    }
  }

  Client& client_;
  Cluster& cluster_;
  const AsyncOptions options_;
  std::mutex mutex_;  // of all that follows but the threads
  std::condition_variable changed_;
  std::condition_variable expiring_;
  std::condition_variable arrived_;
  std::condition_variable idle_;
  Calls queue_;                                     // Waiting for a unary request.
  std::deque<std::shared_ptr<Streamed>> arrivals_;  // Completed by a stream.
  std::size_t unanswered_ = 0;
  Clock::time_point next_deadline_ = Clock::time_point::max();  // of what is queued
  bool is_closed_ = false;
  std::vector<std::thread> threads_;
};

namespace {

// A call whose answer goes into a future.
template <typename T, typename Start>
std::future<Result<T>> as_future(const Start& start) {
  const auto promise = std::make_shared<std::promise<Result<T>>>();
  start([promise](Result<T> result) { promise->set_value(std::move(result)); });
  return promise->get_future();
}

template <typename T>
std::function<void(OperationResult)> answer_as(std::function<void(Result<T>)> done) {
  return [done = std::move(done)](OperationResult result) {
    constexpr const char* kName = "a function that gets an answer";
    if (result.ok())
      call_back(kName, done, std::get<T>(std::move(result).value()));
    else
      call_back(kName, done, std::move(result.failure()));
  };
}

// What several calls together cannot say.
bool goes_alone(const ReadOptions& options) {
  return options.session != nullptr || !options.sticky_to.empty();
}
bool goes_alone(const WriteOptions& options) {
  return options.session != nullptr || options.condition != Condition::kNone ||
         !options.sticky_to.empty();
}

Waiting write_call(absl::string_view key, const WriteOptions& options, Async::WriteDone done) {
  Waiting call;
  call.operation.key = std::string(key);
  call.operation.token = options.token;
  call.operation.condition = options.condition;
  call.operation.restored = options.restored;
  call.operation.lasting = options.lasting;
  call.operation.ttl = options.ttl;
  call.operation.expires_ms = options.expires_ms;
  call.operation.request_id = options.request_id;
  call.operation.first_attempt = options.first_attempt;
  call.operation.bucket = options.bucket;
  call.options = {
      .level = options.level, .timeout = options.timeout, .durability = options.durability};
  call.single = {options.session, options.sticky_to};
  call.alone = goes_alone(options);
  call.done = answer_as<WriteResult>(std::move(done));
  return call;
}

}  // namespace

Async::Async(Client& client, const AsyncOptions& options)
    : impl_(std::make_unique<Impl>(client, options)) {}
Async::~Async() = default;

void Async::get(absl::string_view key, const ReadOptions& options, GetDone done) {
  Waiting call;
  call.operation.kind = Operation::Kind::kGet;
  call.operation.key = std::string(key);
  call.operation.bucket = options.bucket;
  call.options = {.level = options.level, .timeout = options.timeout};
  call.single = {options.session, options.sticky_to};
  call.alone = goes_alone(options);
  call.done = answer_as<GetResult>(std::move(done));
  impl_->submit(std::move(call));
}

void Async::put(absl::string_view key, absl::string_view value, const WriteOptions& options,
                WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kPut;
  call.operation.value = std::string(value);
  impl_->submit(std::move(call));
}

void Async::del(absl::string_view key, const WriteOptions& options, WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kDelete;
  impl_->submit(std::move(call));
}

void Async::add(absl::string_view key, std::int64_t amount, const WriteOptions& options,
                WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kUpdate;
  call.operation.change = {.kind = LeafChange::Kind::kAdd, .amount = amount};
  impl_->submit(std::move(call));
}

void Async::touch(absl::string_view key, const WriteOptions& options, WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kTouch;
  impl_->submit(std::move(call));
}

void Async::delete_if_exists(absl::string_view key, const WriteOptions& options, WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kDeleteIfExists;
  impl_->submit(std::move(call));
}

std::future<Result<GetResult>> Async::get(absl::string_view key, const ReadOptions& options) {
  return as_future<GetResult>([&](GetDone done) { get(key, options, std::move(done)); });
}
std::future<Result<WriteResult>> Async::put(absl::string_view key, absl::string_view value,
                                            const WriteOptions& options) {
  return as_future<WriteResult>([&](WriteDone done) { put(key, value, options, std::move(done)); });
}
std::future<Result<WriteResult>> Async::del(absl::string_view key, const WriteOptions& options) {
  return as_future<WriteResult>([&](WriteDone done) { del(key, options, std::move(done)); });
}
std::future<Result<WriteResult>> Async::add(absl::string_view key, std::int64_t amount,
                                            const WriteOptions& options) {
  return as_future<WriteResult>(
      [&](WriteDone done) { add(key, amount, options, std::move(done)); });
}
std::future<Result<WriteResult>> Async::touch(absl::string_view key, const WriteOptions& options) {
  return as_future<WriteResult>([&](WriteDone done) { touch(key, options, std::move(done)); });
}
std::future<Result<WriteResult>> Async::delete_if_exists(absl::string_view key,
                                                         const WriteOptions& options) {
  return as_future<WriteResult>(
      [&](WriteDone done) { delete_if_exists(key, options, std::move(done)); });
}

}  // namespace kv::client

#include "kv/async.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <list>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/src/callback.h"
#include "client/src/failure.h"
#include "client/src/messages.h"
#include "client/src/node.h"
#include "client/src/single.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kMostTogether = 128;

// One of a caller's.
struct Waiting {
  Operation operation{};
  BatchOptions options{};
  // Where it cannot go with others: sends it by itself.
  std::function<OperationResult(milliseconds left)> alone{};
  std::function<void(OperationResult)> done{};
  Clock::time_point deadline{};
  std::optional<Failure> refusal{};  // of an attempt with others; from then on it goes alone
};

// Each by itself: what is wrong with one is nothing to those that go with it.
absl::Status check(const Waiting& call) {
  const Operation& operation = call.operation;
  if (absl::Status status = check_timeout(call.options.timeout); !status.ok()) return status;
  if (absl::Status status = check_text("bucket name", operation.bucket); !status.ok())
    return status;
  if (absl::Status status = check_request_id(operation.request_id); !status.ok()) return status;
  return check_write(operation.key, operation.value, operation.token);
}

std::size_t size_of(const Operation& operation) {
  return operation.key.size() + operation.value.size() + operation.token.size();
}

milliseconds left_of(const Waiting& call) {
  return std::chrono::duration_cast<milliseconds>(call.deadline - Clock::now());
}

// A batch has as much time as the call that has least: none is to lose more than half of its own.
bool go_together(const Waiting& a, const Waiting& b) {
  const bool can = !a.alone && !b.alone && !a.refusal.has_value() && !b.refusal.has_value();
  return can && a.options.level == b.options.level &&
         a.options.durability == b.options.durability && left_of(a) <= 2 * left_of(b) &&
         left_of(b) <= 2 * left_of(a);
}

OperationResult too_late(const Waiting& call) {
  if (call.refusal.has_value()) return *call.refusal;
  return Failure{.code = absl::StatusCode::kDeadlineExceeded,
                 .message = absl::StrCat("not sent within ", call.options.timeout.count(),
                                         " ms: the requests before it are not answered yet")};
}

}  // namespace

class Async::Impl {
 public:
  Impl(Client& client, const AsyncOptions& options) : client_(client), options_(options) {
    if (options_.requests < 1 || options_.requests > 64) std::abort();
    for (std::size_t i = 0; i < options_.requests; ++i) threads_.emplace_back([this] { work(); });
    threads_.emplace_back([this] { expire(); });
  }

  ~Impl() {
    {
      const std::lock_guard lock(mutex_);
      is_closed_ = true;
    }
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
    const bool is_next = call.deadline < next_deadline_;
    if (is_next) next_deadline_ = call.deadline;
    queue_.push_back(std::move(call));
    lock.unlock();
    changed_.notify_one();
    if (is_next) expiring_.notify_one();
  }

 private:
  using Calls = std::list<Waiting>;

  // One thread: sends what has gathered, until all is closed and answered.
  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return is_closed_ || !queue_.empty(); });
      if (queue_.empty()) return expiring_.notify_all();
      Calls together = take();
      lock.unlock();
      const std::size_t count = together.size();
      Calls again = send(std::move(together));
      lock.lock();
      unanswered_ -= count - again.size();
      for (const Waiting& call : again) next_deadline_ = std::min(next_deadline_, call.deadline);
      if (!again.empty()) expiring_.notify_one();
      queue_.splice(queue_.begin(), again);
    }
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
        if (is_late) call.done(too_late(call));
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
        it->refusal = std::move(result.failure());
        again.splice(again.end(), calls, it);
      } else {
        it->done(std::move(result));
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
    if (left.count() <= 0) return call.done(too_late(call));
    if (call.alone) return call.done(call.alone(left));
    BatchOptions options = call.options;
    options.timeout = left;
    call.done(send_single(client_, call.operation, options));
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
      unanswered_ -= late.size();
      lock.unlock();
      for (Waiting& call : late) call.done(too_late(call));
      lock.lock();
    }
  }

  Client& client_;
  const AsyncOptions options_;
  std::mutex mutex_;  // of all that follows but the threads
  std::condition_variable changed_;
  std::condition_variable expiring_;
  Calls queue_;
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

// `send(options)` makes the call by itself, in the time that they give.
template <typename Options, typename Send>
void send_alone_if_needed(Waiting& call, const Options& options, Send send) {
  if (!goes_alone(options)) return;
  call.alone = [options = options, send = std::move(send)](milliseconds left) mutable {
    options.timeout = left;
    return as_operation(send(options));
  };
}

Waiting write_call(absl::string_view key, const WriteOptions& options, Async::WriteDone done) {
  Waiting call;
  call.operation.key = std::string(key);
  call.operation.token = options.token;
  call.operation.ttl = options.ttl;
  call.operation.expires_ms = options.expires_ms;
  call.operation.request_id = options.request_id;
  call.operation.first_attempt = options.first_attempt;
  call.operation.bucket = options.bucket;
  call.options = {
      .level = options.level, .timeout = options.timeout, .durability = options.durability};
  call.done = answer_as<WriteResult>(std::move(done));
  return call;
}

}  // namespace

Async::Async(Client& client, const AsyncOptions& options)
    : client_(client), impl_(std::make_unique<Impl>(client, options)) {}
Async::~Async() = default;

void Async::get(absl::string_view key, const ReadOptions& options, GetDone done) {
  Waiting call;
  call.operation.kind = Operation::Kind::kGet;
  call.operation.key = std::string(key);
  call.operation.bucket = options.bucket;
  call.options = {.level = options.level, .timeout = options.timeout};
  call.done = answer_as<GetResult>(std::move(done));
  send_alone_if_needed(call, options,
                       [&client = client_, key = call.operation.key](const ReadOptions& alone) {
                         return client.get(key, alone);
                       });
  impl_->submit(std::move(call));
}

void Async::put(absl::string_view key, absl::string_view value, const WriteOptions& options,
                WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kPut;
  call.operation.value = std::string(value);
  send_alone_if_needed(call, options,
                       [&client = client_, key = call.operation.key, value = call.operation.value](
                           const WriteOptions& alone) { return client.put(key, value, alone); });
  impl_->submit(std::move(call));
}

void Async::del(absl::string_view key, const WriteOptions& options, WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kDelete;
  send_alone_if_needed(call, options,
                       [&client = client_, key = call.operation.key](const WriteOptions& alone) {
                         return client.del(key, alone);
                       });
  impl_->submit(std::move(call));
}

void Async::add(absl::string_view key, std::int64_t amount, const WriteOptions& options,
                WriteDone done) {
  Waiting call = write_call(key, options, std::move(done));
  call.operation.kind = Operation::Kind::kUpdate;
  call.operation.change = {.kind = LeafChange::Kind::kAdd, .amount = amount};
  send_alone_if_needed(call, options,
                       [&client = client_, key = call.operation.key, amount](
                           const WriteOptions& alone) { return client.add(key, amount, alone); });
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

}  // namespace kv::client

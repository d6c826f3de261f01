#include "kv/batch_pipeline.h"

#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "client/src/backoff.h"
#include "client/src/batch_retry.h"
#include "client/src/callback.h"
#include "client/src/cluster.h"
#include "client/src/duty_cycle.h"
#include "client/src/single.h"

namespace kv::client {
class BatchPipeline::Impl {
 public:
  Impl(Client& client, Cluster& cluster, BatchPipelineOptions options)
      : client_(client),
        cluster_(cluster),
        options_(std::move(options)),
        duty_(options_.in_flight) {
    if (options_.in_flight < 1 || options_.in_flight > 256) std::abort();
    options_.batch.background |= options_.yields;
    for (std::size_t i = 0; i < options_.in_flight; ++i) threads_.emplace_back([this] { work(); });
  }

  ~Impl() {
    {
      const std::lock_guard lock(mutex_);
      closed_ = true;
    }
    changed_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  void submit(std::vector<Operation> operations, Done done) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return unanswered_ < options_.in_flight; });
    ++unanswered_;
    queue_.push_back({std::move(operations), std::move(done)});
    changed_.notify_all();
  }

  void drain() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return unanswered_ == 0; });
  }

  void cancel() {
    {
      const std::lock_guard lock(mutex_);
      cancelled_ = true;
    }
    changed_.notify_all();
  }

  std::chrono::milliseconds paused() {
    const std::lock_guard lock(mutex_);
    return std::chrono::duration_cast<std::chrono::milliseconds>(duty_.paused());
  }

 private:
  struct Job {
    std::vector<Operation> operations;
    Done done;
  };

  // One thread: takes jobs until the pipeline is closed and the queue is empty.
  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return closed_ || !queue_.empty(); });
      if (queue_.empty()) return;
      if (!await_turn(lock)) continue;
      Job job = std::move(queue_.front());
      queue_.pop_front();
      duty_.on_started(Clock::now());
      lock.unlock();
      call_back("a function that gets results", job.done, answer(std::move(job.operations)));
      lock.lock();
      duty_.on_ended(Clock::now(), options_.yields && cluster_.is_busy());
      --unanswered_;
      changed_.notify_all();
    }
  }

  // Returns true if a batch may start now. Otherwise it waits until something may have changed.
  bool await_turn(std::unique_lock<std::mutex>& lock) {
    const std::optional<DutyCycle::Time> start = duty_.next_start();
    if (cancelled_ || (start.has_value() && *start <= Clock::now())) return true;
    if (start.has_value())
      changed_.wait_until(lock, *start);
    else
      changed_.wait(lock);
    return false;
  }

  std::vector<OperationResult> answer(std::vector<Operation> operations) {
    if (operations.empty()) return {};
    Clock::time_point deadline = Clock::now() + options_.retry_for;
    BatchRetry retry(std::move(operations));
    Backoff backoff(cluster_.next_seed());
    while (true) {
      const std::size_t started_at = cluster_.preferred();
      const Clock::time_point began = Clock::now();
      retry.record(send_all(client_, retry.pending(), options_.batch));
      const Failure* failure = retry.retryable();
      if (failure == nullptr) break;
      const Clock::time_point next = Clock::now() + failure->retry_after + backoff.next();
      if (failure->retry_after.count() > 0) deadline += next - began;
      if (next >= deadline) break;
      cluster_.leave(started_at);
      if (options_.on_retry) call_back("on_retry", options_.on_retry, *failure);
      if (!pause_until(next)) break;
    }
    return retry.take_results();
  }

  // False when cancelled.
  bool pause_until(Clock::time_point until) {
    std::unique_lock lock(mutex_);
    return !changed_.wait_until(lock, until, [this] { return cancelled_; });
  }

  Client& client_;
  Cluster& cluster_;
  BatchPipelineOptions options_;
  std::mutex mutex_;
  std::condition_variable changed_;  // anything below
  DutyCycle duty_;
  std::deque<Job> queue_;
  std::size_t unanswered_ = 0;  // queued or at work
  bool cancelled_ = false;
  bool closed_ = false;
  std::vector<std::thread> threads_;
};

BatchPipeline::BatchPipeline(Client& client, BatchPipelineOptions options)
    : impl_(std::make_unique<Impl>(client, client.transport(), std::move(options))) {}
BatchPipeline::~BatchPipeline() = default;

void BatchPipeline::submit(std::vector<Operation> operations, Done done) {
  impl_->submit(std::move(operations), std::move(done));
}
void BatchPipeline::drain() { impl_->drain(); }
void BatchPipeline::cancel() { impl_->cancel(); }
std::chrono::milliseconds BatchPipeline::paused() const { return impl_->paused(); }

}  // namespace kv::client

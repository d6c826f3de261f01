// Task<T>: work that ends with a T, written as a coroutine or as a function with a callback.
//
//   Task<int> twice(int key) { co_return 2 * co_await read(key); }
//   twice(1).start([](int result) { ... });
//
// A task does nothing until it is awaited or started, so a coroutine takes its arguments by value.
// There is no executor: a coroutine resumes on the thread of the callback that it waits for, or on
// its own thread if that callback comes at once. If a callback is destroyed without a call, as when
// a shard stops, all coroutines that wait for it are destroyed, and their callbacks with them.
//
// Each step allocates. g++ 12 miscompiles lambdas, aggregate initialisers and ?: inside a co_await
// expression: give them a name first.
#pragma once

#include <atomic>
#include <coroutine>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

namespace kv {

template <typename T>
class [[nodiscard]] Task {
 public:
  using Done = std::function<void(T)>;
  class promise_type;

  // `begin` calls `done` at most once, on any thread.
  explicit Task(std::function<void(Done done)> begin) : begin_(std::move(begin)) {}
  Task(Task&& other) noexcept
      : begin_(std::move(other.begin_)), coroutine_(std::exchange(other.coroutine_, nullptr)) {}
  ~Task() {
    if (coroutine_) coroutine_.destroy();
  }

  // Once. The task object may go away before `done` is called.
  void start(Done done) {
    if (!coroutine_) return std::exchange(begin_, nullptr)(std::move(done));
    coroutine_.promise().done_ = std::move(done);
    std::exchange(coroutine_, nullptr).resume();
  }

  bool await_ready() const noexcept { return false; }

  // Not inlined: clang 14 would keep the locals in the frame, which another thread may destroy.
  [[gnu::noinline]] bool await_suspend(std::coroutine_handle<> coroutine) {
    const auto waiter = std::make_shared<Waiter>(coroutine);
    start([this, waiter](T value) {
      result_.emplace(std::move(value));
      waiter->is_answered = true;
      if (waiter->arrive_is_last()) waiter->coroutine.resume();
    });
    return !waiter->arrive_is_last();
  }

  T await_resume() { return *std::move(result_); }

 private:
  using Handle = std::coroutine_handle<promise_type>;

  // A suspended coroutine. It resumes once start() has returned and the callback has come.
  struct Waiter {
    explicit Waiter(std::coroutine_handle<> waiting) : coroutine(waiting) {}
    ~Waiter() {
      if (!is_answered) coroutine.destroy();
    }
    bool arrive_is_last() { return has_one_arrived.exchange(true); }

    const std::coroutine_handle<> coroutine;
    std::atomic<bool> has_one_arrived = false;
    bool is_answered = false;
  };

  explicit Task(Handle coroutine) : coroutine_(coroutine) {}

  std::function<void(Done)> begin_;
  Handle coroutine_;  // until it is started
  std::optional<T> result_;
};

template <typename T>
class Task<T>::promise_type {
 public:
  Task get_return_object() { return Task(Handle::from_promise(*this)); }
  std::suspend_always initial_suspend() noexcept { return {}; }
  void return_value(T value) { value_.emplace(std::move(value)); }
  void unhandled_exception() { std::terminate(); }

  // The callback comes after the coroutine is gone, with its locals and locks.
  struct Finish : std::suspend_always {
    [[gnu::noinline]] void await_suspend(Handle coroutine) noexcept {
      const Done done = std::move(coroutine.promise().done_);
      T value = *std::move(coroutine.promise().value_);
      coroutine.destroy();
      done(std::move(value));
    }
  };
  Finish final_suspend() noexcept { return {}; }

 private:
  friend class Task;

  Done done_;
  std::optional<T> value_;
};

}  // namespace kv

#include "node/service/task.h"

#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>
#include <thread>

namespace kv::task_test {
namespace {

using TextTask = Task<std::string>;
using Step = std::function<void(TextTask::Done)>;

// `held` shows whether the frame is still there.
TextTask joined(Step step, int times, std::shared_ptr<int> held) {
  std::string all;
  for (*held = 0; *held < times; ++*held) all += co_await TextTask(step);
  co_return all;
}

TextTask in_brackets(Step step, int times, std::shared_ptr<int> held) {
  const std::string inner = co_await joined(step, times, held);
  co_return "[" + inner + "]";
}

TEST(Task, CallbacksThatComeAtOnceDoNotGrowTheStack) {
  const auto held = std::make_shared<int>();
  std::string result;
  in_brackets([](const TextTask::Done& done) { done("x"); }, 100'000, held)
      .start([&](std::string text) {
        EXPECT_EQ(*held, 100'000);
        result = std::move(text);
      });
  EXPECT_EQ(result, "[" + std::string(100'000, 'x') + "]");
  EXPECT_EQ(held.use_count(), 1);
}

TEST(Task, ACallbackOnAnotherThreadResumesItOnce) {
  for (int i = 0; i < 200; ++i) {
    std::thread other;
    std::promise<std::string> result;
    in_brackets([&](const TextTask::Done& done) { other = std::thread(done, "x"); }, 1,
                std::make_shared<int>())
        .start([&](std::string text) { result.set_value(std::move(text)); });
    EXPECT_EQ(result.get_future().get(), "[x]");
    other.join();
  }
}

TEST(Task, ACallbackThatIsDroppedDestroysAllThatWaitForIt) {
  const auto held = std::make_shared<int>();
  TextTask::Done kept;
  in_brackets([&](TextTask::Done done) { kept = std::move(done); }, 2, held)
      .start([held](const std::string&) { ADD_FAILURE(); });
  std::exchange(kept, nullptr)("x");
  EXPECT_EQ(*held, 1);
  EXPECT_GT(held.use_count(), 1);
  kept = nullptr;
  EXPECT_EQ(held.use_count(), 1);

  in_brackets([](const TextTask::Done&) {}, 1, held).start([held](const std::string&) {
    ADD_FAILURE();
  });
  EXPECT_EQ(held.use_count(), 1) << "dropped at once";
}

TEST(Task, OneThatIsNeverStartedDoesNothing) {
  const auto held = std::make_shared<int>(7);
  { const TextTask unused = joined(nullptr, 1, held); }
  EXPECT_EQ(*held, 7);
  EXPECT_EQ(held.use_count(), 1);
}

}  // namespace
}  // namespace kv::task_test

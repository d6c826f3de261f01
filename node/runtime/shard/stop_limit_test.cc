#include "node/runtime/shard/stop_limit.h"

#include <gtest/gtest.h>
#include <unistd.h>

namespace kv::stop_limit_test {
namespace {

TEST(StopLimit, AProcessThatDoesNotStopIsEnded) {
  EXPECT_EXIT(
      {
        const StopLimit limit(std::chrono::milliseconds(1));
        while (true) pause();
      },
      testing::ExitedWithCode(1), "the graceful shutdown takes too long");
}

TEST(StopLimit, WhoStopsInTimeDoesNotWaitForIt) { const StopLimit limit(std::chrono::hours(1)); }

}  // namespace
}  // namespace kv::stop_limit_test

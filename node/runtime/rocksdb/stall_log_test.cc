#include "node/runtime/rocksdb/stall_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/env.h>

#include <atomic>
#include <semaphore>
#include <string>
#include <thread>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::stall_log_test {
namespace {

std::string logged_at(StallLog& stall_log, WriteStalls stalls, std::int64_t second) {
  testing::internal::CaptureStderr();
  stall_log.note(stalls, after_ms(Instant{}, 1000 * second));
  return testing::internal::GetCapturedStderr();
}

TEST(StallLog, ReportsWritesThatRocksdbStopsForLackOfFlushes) {
  const TempDir directory;
  RocksdbOptions options = options_for(directory.path());
  options.write_buffer_bytes = 1 << 20;
  const auto engine = RocksdbEngine::open(options).value();
  EXPECT_EQ(engine->write_stalls().waited_us, 0U);
  EXPECT_FALSE(engine->write_stalls().is_stopped);

  static std::counting_semaphore<> may_flush(0);
  rocksdb::Env* const env = rocksdb::Env::Default();
  const int flushers = env->GetBackgroundThreads(rocksdb::Env::HIGH);
  for (int i = 0; i < flushers; ++i)
    env->Schedule([](void*) { may_flush.acquire(); }, nullptr, rocksdb::Env::HIGH);
  std::atomic<bool> is_done = false;
  std::thread writer([&] {
    while (!is_done)
      EXPECT_TRUE(put(*engine, Family::kObjects, "key", std::string(100'000, 'v')).ok());
  });
  EXPECT_TRUE(comes_true([&] { return engine->write_stalls().is_stopped; }));
  StallLog stall_log;
  EXPECT_EQ(logged_at(stall_log, engine->write_stalls(), 1), "");
  EXPECT_THAT(logged_at(stall_log, engine->write_stalls(), 2), testing::HasSubstr("write stall"));
  may_flush.release(flushers);
  EXPECT_TRUE(comes_true([&] { return engine->write_stalls().waited_us > 0; }));
  is_done = true;
  writer.join();
}

TEST(StallLog, IgnoresBriefWaitsAndLogsRecurringStallsOnce) {
  StallLog stall_log;
  EXPECT_EQ(logged_at(stall_log, {5'000}, 1), "");
  EXPECT_THAT(logged_at(stall_log, {505'000}, 2), testing::HasSubstr("write stall"));
  EXPECT_EQ(logged_at(stall_log, {505'000}, 30), "");
  EXPECT_EQ(logged_at(stall_log, {905'000}, 31), "");
  EXPECT_EQ(logged_at(stall_log, {905'000}, 90), "");
  EXPECT_THAT(logged_at(stall_log, {905'000}, 91),
              testing::HasSubstr("ended; writes waited for 900 ms"));
  EXPECT_EQ(logged_at(stall_log, {905'000}, 200), "");
}

}  // namespace
}  // namespace kv::storage::stall_log_test

// Operations from many threads over several shards, without gRPC between, so that the thread sanitizer can judge them. What
// each operation answers is tested through gRPC (key_value_service_test.cc).
#include "node/service/operations/operations.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <stdexcept>
#include <thread>

#include "node/runtime/shard/clock.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::operations_test {
namespace {

constexpr int kThreads = 4;
constexpr int kKeys = 40;

Instant soon() { return after_ms(monotonic_now(), 30'000); }

// Called back once: a second call ends the process.
template <typename T>
struct Answer {
  std::shared_ptr<std::promise<T>> promise = std::make_shared<std::promise<T>>();

  T await() {
    auto future = promise->get_future();
    if (future.wait_for(std::chrono::seconds(30)) != std::future_status::ready)
      throw std::runtime_error("never answered");
    return future.get();
  }
};

v1::BatchResponse batch(const Operations& operations, v1::BatchRequest request) {
  Answer<v1::BatchResponse> answer;
  operations.batch(request, soon(),
                   [answer](v1::BatchResponse response, const v1::Failure& failure) {
                     EXPECT_EQ(failure.code(), 0) << failure.message();
                     answer.promise->set_value(std::move(response));
                   });
  return answer.await();
}

// All keys from a storage key on, in pages of `items`.
std::vector<std::string> scan(const Operations& operations, std::uint64_t items) {
  std::vector<std::string> keys;
  const v1::ScanRequest request;
  Answer<ScanRange> whole;
  operations.scan_range(
      request, soon(),
      [whole](const storage::Bucket&, const ScanRange& range, const v1::Failure& failure) {
        EXPECT_EQ(failure.code(), 0) << failure.message();
        whole.promise->set_value(range);
      });
  ScanRange range = whole.await();
  while (!range.from.empty()) {
    Answer<std::pair<v1::ScanResponse, std::string>> answer;
    operations.scan_page(
        storage::default_bucket(), range, request.level(), {items, items}, soon(),
        [answer](v1::ScanResponse page, std::string next, const v1::Failure& failure) {
          EXPECT_EQ(failure.code(), 0) << failure.message();
          answer.promise->set_value({std::move(page), std::move(next)});
        });
    const auto [page, next] = answer.await();
    EXPECT_LE(page.entries_size(), static_cast<int>(items));
    for (const auto& entry : page.entries()) keys.push_back(entry.key());
    range.from = next;
  }
  return keys;
}

std::string name(int thread, int i) {
  return "t" + std::to_string(thread) + "-" + std::to_string(100 + i);
}

void write_and_read_back(const Operations& operations, int thread) {
  v1::BatchRequest writes;
  v1::BatchRequest reads;
  for (int i = 0; i < kKeys; ++i) {
    writes.add_operations()->mutable_put()->set_key(name(thread, i));
    writes.mutable_operations(i)->mutable_put()->set_value("v" + std::to_string(i));
    reads.add_operations()->mutable_get()->set_key(name(thread, i));
  }
  const v1::BatchResponse written = batch(operations, writes);
  for (const auto& result : written.results())
    EXPECT_EQ(result.write().acks(), 1U) << result.failure().message();
  const v1::BatchResponse found = batch(operations, reads);
  ASSERT_EQ(found.results_size(), kKeys);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(found.results(i).get().values_size(), 1) << i;
    EXPECT_EQ(found.results(i).get().values(0), "v" + std::to_string(i));
  }
}

TEST(Operations, BatchesFromManyThreadsGetTheirOwnAnswersInOrder) {
  const ShardsInMemory shards;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int t = 0; t < kThreads; ++t)
    threads.emplace_back([&, t] { write_and_read_back(shards.operations(), t); });
  const std::vector<std::string> meanwhile = scan(shards.operations(), 7);
  for (std::thread& thread : threads) thread.join();
  EXPECT_TRUE(std::is_sorted(meanwhile.begin(), meanwhile.end()));

  std::vector<std::string> all;
  for (int t = 0; t < kThreads; ++t)
    for (int i = 0; i < kKeys; ++i) all.push_back(name(t, i));
  EXPECT_EQ(scan(shards.operations(), 7), all);
  EXPECT_EQ(scan(shards.operations(), 1000), all);

  const std::uint64_t each = all.size();
  EXPECT_EQ(shards.operations().batched(),
            (std::array<std::uint64_t, 3>{2 * std::uint64_t{kThreads}, each, each}));
}

// The peers never answer, so the gets at QUORUM stay in progress.
TEST(Operations, ABatchReadsAllOtherKeysAtOnceAfterManySmallAnswers) {
  ShardsInMemory node(3);
  node.set_all_peers_up();
  v1::BatchRequest request;
  for (int i = 0; i < 1000; ++i) {
    v1::GetRequest& get = *request.add_operations()->mutable_get();
    get.set_key(std::to_string(i));
    get.set_level(i < 200 ? v1::LEVEL_ONE : v1::LEVEL_QUORUM);
  }
  const std::jthread client([&] { batch(node.operations(), request); });
  std::uint64_t reading = 0;
  for (const Instant end = after_ms(monotonic_now(), 20'000);
       reading != 800 && monotonic_now() < end;) {
    reading = 0;
    for (const auto& shard : node.shards().all()) {
      Answer<std::uint64_t> answer;
      shard->inspect([answer](const CoreStatus& status) {
        answer.promise->set_value(status.pending_requests);
      });
      reading += answer.await();
    }
  }
  EXPECT_EQ(reading, 800U);
  for (const auto& shard : node.shards().all())
    for (const NodeIndex peer : {NodeIndex{1}, NodeIndex{2}}) shard->post(PeerDown{peer});
}

TEST(DeleteLeaves, SparesWhatIsAddedAfterItsFirstCall) {
  ShardsInMemory node;
  const Operations& operations = node.operations();
  v1::Bucket bucket;
  bucket.set_name("tags");
  bucket.set_policy("set");
  Answer<int> created;
  operations.buckets().create(bucket, soon(), [created](const auto&, const v1::Failure& failure) {
    created.promise->set_value(failure.code());
  });
  ASSERT_EQ(created.await(), 0);
  const auto add = [&](int first, int end) {
    v1::BatchRequest additions;
    for (int i = first; i < end; ++i) {
      v1::UpdateRequest& update = *additions.add_operations()->mutable_update();
      update.set_bucket("tags");
      update.set_key("k");
      update.mutable_leaf()->set_element(std::to_string(i));
      update.set_present(true);
    }
    batch(operations, additions);
  };
  v1::DeleteLeavesRequest request;
  request.set_bucket("tags");
  request.set_key("k");
  const auto call = [&] {
    Answer<v1::DeleteLeavesResponse> answer;
    operations.delete_leaves(request, soon(), [answer](auto response, const v1::Failure& failure) {
      EXPECT_EQ(failure.code(), 0) << failure.message();
      answer.promise->set_value(std::move(response));
    });
    const v1::DeleteLeavesResponse response = answer.await();
    request.set_cursor(response.cursor());
    return response.count();
  };
  add(1000, 1900);
  std::uint64_t removed = call();
  ASSERT_FALSE(request.cursor().empty());
  add(1890, 1920);  // Ten are added again, and twenty are new.
  while (!request.cursor().empty()) removed += call();
  EXPECT_EQ(removed, 890U);
  EXPECT_EQ(call(), 30U);
  EXPECT_EQ(call(), 0U);
}

TEST(WritesInFlight, AMarkWaitsForAllEarlierWritesAndTheDeadlinesOfUnknownOnes) {
  WritesInFlight writes;
  const Instant now = monotonic_now();
  const WriteDone ignore = [](const auto&, const auto&) {};
  WriteDone earlier = writes.track(after_ms(now, 100), ignore);
  writes.mark();
  WritesInFlight::Mark mark = writes.mark();
  const WriteDone later = writes.track(kNever, ignore);
  EXPECT_FALSE(writes.have_ended(mark, after_ms(now, 200)));
  v1::Failure unknown;
  unknown.set_outcome(v1::Failure::UNKNOWN);
  earlier({}, unknown);
  earlier = nullptr;
  EXPECT_FALSE(writes.have_ended(mark, now));
  later({}, unknown);
  EXPECT_TRUE(writes.have_ended(mark, after_ms(now, 200)));
}

}  // namespace
}  // namespace kv::operations_test

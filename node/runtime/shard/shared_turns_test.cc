// Shards that one thread executes together share a commit and a send.
#include <gtest/gtest.h>

#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "node/messages/frames.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/outgoing_frames.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/testing/gated_engine.h"
#include "node/storage/keys.h"

namespace kv::shared_turns_test {
namespace {

constexpr std::uint16_t kShards = 4;
constexpr NodeIndex kPeer{1};

// Four shards with a partition each. The second replica exists only as far as the test speaks for it.
class SharedTurns : public testing::Test {
 protected:
  SharedTurns() {
    Shard::Options options;
    options.core.shards = kShards;
    options.core.format = kLatestFormat;
    // Nothing but requests makes a shard commit.
    options.core.maintenance_interval_ms = options.core.sync_interval_ms = 3'600'000;
    for (std::uint16_t i = 0; i < kShards; ++i) {
      options.core.shard = options.seed = i;
      shards_.push_back(std::make_unique<Shard>(options, ring_, NodeIndex{0}, engine_, outgoing_));
      EXPECT_TRUE(shards_.back()->recover(true).ok());
    }
    for (std::uint16_t i = 0; i < kShards; ++i) {
      shards_[i]->start();
      shards_[i]->post(PeerUp{kPeer});
      shards_[i]->post(FromPeer{kPeer, {Partition{i}, Probe{Clock{}.digest(), Clock{}.digest()}}},
                       0);
      await_caught_up(i);
      EXPECT_EQ(put(i, "v").get().outcome, Outcome::kApplied);
    }
  }

  // A put would overtake the probe, and be forwarded by a replica that is still catching up.
  void await_caught_up(std::uint16_t shard) {
    const std::uint64_t catalogs = shard == ring_.catalog().value % kShards ? 1 : 0;
    for (bool is_done = false; !is_done;) {
      const auto unfit = std::make_shared<std::promise<std::uint64_t>>();
      shards_[shard]->inspect(
          [unfit](const CoreStatus& status) { unfit->set_value(status.replicas_unfit); });
      is_done = unfit->get_future().get() <= catalogs;
    }
  }

  std::future<WriteResult> put(std::uint16_t shard, std::string value) {
    const auto done = std::make_shared<std::promise<WriteResult>>();
    ClientWrite write{{.key = storage::storage_key(storage::default_bucket(), "k"),
                       .value = std::move(value),
                       .level = Level::kOne},
                      0,
                      Partition{shard},
                      after_ms(monotonic_now(), 30'000)};
    EXPECT_TRUE(shards_[shard]->submit(std::move(write), [done](const ClientWriteReply& reply) {
      done->set_value(reply.result);
    }));
    return done->get_future();
  }

  // Puts at all shards in one turn, and returns the number of commits.
  std::uint64_t put_everywhere(const std::string& first_value, std::vector<Outcome>& outcomes) {
    const std::uint64_t before = engine_.commits().arrived();
    std::vector<std::future<WriteResult>> results;
    {
      const Shard::Turn turn;
      for (std::uint16_t i = 0; i < kShards; ++i)
        results.push_back(put(i, i == 0 ? first_value : "v"));
    }
    outcomes.clear();
    for (auto& result : results) outcomes.push_back(result.get().outcome);
    return engine_.commits().arrived() - before;
  }

  storage::GatedEngine engine_;
  const Ring ring_ = Ring::make({{"n1", ""}, {"n2", ""}}, kShards, 2).value();
  OutgoingFrames outgoing_{[](NodeIndex, const std::string&) {}};
  std::vector<std::unique_ptr<Shard>> shards_;
};

// A shard's own thread may be busy with a timer when the turn ends, so this takes the best of many.
TEST_F(SharedTurns, ShardsShareOneCommit) {
  std::vector<Outcome> outcomes;
  std::uint64_t commits = kShards;
  for (int i = 0; i < 1000 && commits > 1; ++i) commits = put_everywhere("v", outcomes);
  EXPECT_EQ(commits, 1U);
  EXPECT_EQ(outcomes, std::vector(kShards, Outcome::kApplied));
}

TEST_F(SharedTurns, AShardWithMuchWorkUsesItsOwnThread) {
  std::promise<std::thread::id> executed_by;
  std::future<std::thread::id> executor = executed_by.get_future();
  {
    const Shard::Turn turn;
    shards_[0]->look([&](const Core&) { executed_by.set_value(std::this_thread::get_id()); });
    for (int i = 0; i < 200; ++i) put(0, "v");
    put(1, "v");
  }
  EXPECT_NE(executor.get(), std::this_thread::get_id());
}

TEST_F(SharedTurns, ManyRequestsAtASingleShardAreLeftToItsOwnThread) {
  std::promise<std::thread::id> executed_by;
  std::future<std::thread::id> executor = executed_by.get_future();
  {
    const Shard::Turn turn;
    shards_[0]->look([&](const Core&) { executed_by.set_value(std::this_thread::get_id()); });
    for (int i = 0; i < 200; ++i) put(0, "v");
  }
  EXPECT_NE(executor.get(), std::this_thread::get_id());
}

TEST_F(SharedTurns, AWriteThatDoesNotFitOnTheDiskFailsAlone) {
  engine_.memory().set_faults({.capacity_bytes = engine_.disk_bytes() + 50'000});
  std::vector<Outcome> outcomes;
  put_everywhere(std::string(100'000, 'x'), outcomes);
  EXPECT_EQ(outcomes, (std::vector{Outcome::kNotApplied, Outcome::kApplied, Outcome::kApplied,
                                   Outcome::kApplied}));
}

class Sends : public testing::Test {
 protected:
  static Envelope ack(std::uint16_t partition, bool can_wait) {
    return {{kPeer}, {Partition{partition}, Ack{Clock{Dot{Actor{1}, 1}}}}, can_wait};
  }

  void send(const std::vector<std::vector<Envelope>>& of_shards) {
    for (const auto& messages : of_shards) commit_.add(messages, true);
    outgoing_.send(commit_);
  }

  // Returns the partitions that each send has named, once there are `count` in all.
  std::vector<std::string> await_sent(std::size_t count) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return messages_ >= count; });
    return sends_;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> sends_;
  std::size_t messages_ = 0;
  CommitFrames commit_;
  OutgoingFrames outgoing_{[this](NodeIndex, const std::string& frames) {
    const std::lock_guard lock(mutex_);
    std::string& partitions = sends_.emplace_back();
    const auto add = [&](Message&& message, std::size_t) {
      partitions += std::to_string(message.partition.value);
      ++messages_;
    };
    std::string_view left = frames;
    while (const auto frame = take_frame(left)) EXPECT_TRUE(decode_frame(frame->bytes, add).ok());
    changed_.notify_all();
  }};
};

TEST_F(Sends, TheMessagesOfAllShardsLeaveTogether) {
  send({{ack(0, true), ack(4, true)}, {ack(1, false)}, {ack(2, true)}});
  EXPECT_EQ(await_sent(4), std::vector<std::string>{"0412"});
}

TEST_F(Sends, WhatGathersLeavesInOrderWithoutFurtherCommits) {
  for (std::uint16_t i = 0; i < 10; ++i) send({{ack(i, i != 4)}});
  std::string all;
  for (const std::string& each : await_sent(10)) all += each;
  EXPECT_EQ(all, "0123456789");
}

TEST_F(Sends, WhatHasGatheredCanBeSentAtOnce) {
  outgoing_.stop();  // The timer would send it, too.
  for (std::uint16_t i = 0; i < 10; ++i) send({{ack(i, true)}});
  outgoing_.send_gathered();
  std::string all;
  for (const std::string& each : await_sent(0)) all += each;
  EXPECT_EQ(all, "0123456789");
}

}  // namespace
}  // namespace kv::shared_turns_test

#include "kv/cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <map>
#include <mutex>
#include <stdexcept>

#include "client/testing/clients.h"
#include "client/testing/fake_cluster.h"
#include "client/testing/fake_node.h"

namespace kv::client::cache_test {
namespace {

using std::chrono::milliseconds;
using testing::client_of;
using testing::FakeNode;
using ::testing::HasSubstr;
using testing::kPatience;
using From = Cached::From;

class CacheTest : public ::testing::Test {
 protected:
  std::unique_ptr<Cache> make(CacheOptions options = {}) {
    auto cache = Cache::make(*client_, options);
    EXPECT_TRUE(cache.ok()) << cache.status();
    return *std::move(cache);
  }
  void store(const std::string& key, const std::string& value) {
    node_.store().write(key, value, "");
  }
  // From now on nobody answers.
  void break_node() {
    node_.set_hook([](const std::string&, grpc::ServerContext&) -> std::optional<grpc::Status> {
      return testing::packed(testing::failure(grpc::StatusCode::UNAVAILABLE, "too few replicas"));
    });
  }

  FakeNode node_;
  std::unique_ptr<Client> client_ = client_of({node_.address()});
};

TEST_F(CacheTest, ReadsOnceAndShowsItUntilItIsTooOld) {
  store("k", "v");
  const auto cache = make({.ttl = kPatience, .watch = false});
  EXPECT_EQ(cache->get("k")->from, From::kStore);
  for (int i = 0; i < 10; ++i) {
    const Result<Cached> again = cache->get("k");
    EXPECT_EQ(again->value, "v");
    EXPECT_EQ(again->from, From::kMemory);
  }
  EXPECT_EQ(node_.calls("Get"), 1);
  EXPECT_EQ(cache->statistics().hits, 10U);
  const auto impatient = make({.ttl = milliseconds(0), .watch = false});
  ASSERT_TRUE(impatient->get("k").ok());
  EXPECT_EQ(impatient->get("k")->from, From::kStore);
  EXPECT_EQ(cache->get("none")->value, std::nullopt);
}

TEST_F(CacheTest, WritesThroughAndForgetsByTag) {
  const auto cache = make({.watch = false});
  EXPECT_EQ(*cache->put("a", "1", {"users"}), Cache::Stored::kNow);
  ASSERT_TRUE(cache->put("b", "2").ok());
  EXPECT_EQ(node_.store().value("a"), "1");
  EXPECT_EQ(cache->get("a")->from, From::kMemory);
  cache->forget_tag("users");
  EXPECT_EQ(cache->get("a")->from, From::kStore);
  EXPECT_EQ(cache->get("b")->from, From::kMemory);
  ASSERT_TRUE(cache->del("b").ok());
  EXPECT_EQ(cache->get("b")->value, std::nullopt);
  EXPECT_EQ(cache->put("", "v").failure().code, absl::StatusCode::kInvalidArgument);
}

TEST_F(CacheTest, AFailedWriteLeavesNothingBehind) {
  const auto cache = make({.watch = false});
  ASSERT_TRUE(cache->put("k", "old").ok());
  break_node();
  EXPECT_FALSE(cache->put("k", "new").ok());
  node_.set_hook({});
  EXPECT_EQ(cache->get("k")->value, "old");
}

// A watch that tells of so many changes of "k". Shared, because the node may still look at it when the test has ended.
FakeNode::WatchHook tell(const std::shared_ptr<std::atomic<int>>& changes) {
  return [changes](const v1::WatchRequest&, grpc::ServerWriter<v1::WatchResponse>& writer) {
    v1::WatchResponse begun;
    begun.set_token("0");
    writer.Write(begun);
    for (int told = 0; true;) {
      v1::WatchResponse message;
      message.set_token("later");
      if (*changes > told) {
        ++told;
        auto* event = message.add_events();
        event->set_key("k");
        event->set_token("later");
        event->add_shown()->mutable_dot()->set_actor(99);
      }
      if (!writer.Write(message)) return grpc::Status::OK;
      testing::pause_before_next_look();
    }
  };
}

TEST_F(CacheTest, WhatOthersChangeIsReadAgain) {
  const auto changes = std::make_shared<std::atomic<int>>(0);
  node_.set_watch_hook(tell(changes));
  store("k", "old");
  const auto cache = make();
  while (cache->get("k")->from != From::kMemory) testing::pause_before_next_look();
  store("k", "new");
  EXPECT_EQ(cache->get("k")->value, "old");
  ++*changes;
  while (cache->get("k")->value != "new") testing::pause_before_next_look();
  EXPECT_GE(cache->statistics().forgotten, 1U);
}

// A node is replaced while the cache is in use.
TEST(CacheOfACluster, HearsOfChangesAtNewNodes) {
  testing::FakeCluster cluster;
  testing::Tunnel replaced(cluster.node(1).address());
  const auto tell_layout = [&](const std::string& second, const std::string& id, int version) {
    v1::LayoutResponse layout = testing::layout_of({cluster.node(0).address(), second});
    layout.mutable_members(1)->set_id(id);
    layout.set_version(static_cast<std::uint64_t>(version));
    for (std::size_t i = 0; i < 3; ++i) {
      layout.set_id("n" + std::to_string(i + 1));
      cluster.node(i).set_layout(layout);
    }
  };
  tell_layout(replaced.address(), "n2", 1);
  const auto changes = std::make_shared<std::atomic<int>>(0);
  cluster.node(2).set_watch_hook(tell(changes));
  const auto client = Client::connect(cluster.node(0).address());
  ASSERT_TRUE(client.ok()) << client.status();
  const auto cache = Cache::make(**client, {.ttl = std::chrono::hours(1)});
  ASSERT_TRUE(cache.ok()) << cache.status();
  cluster.store().write("k", "old", "");
  ASSERT_EQ((*cache)->get("k")->value, "old");
  tell_layout(cluster.node(2).address(), "n3", 2);
  replaced.cut();
  cluster.store().write("k", "new", "");
  ++*changes;
  const auto end = std::chrono::steady_clock::now() + kPatience;
  while ((*cache)->get("k")->value != "new" && std::chrono::steady_clock::now() < end)
    testing::pause_before_next_look();
  EXPECT_EQ((*cache)->get("k")->value, "new");
}

TEST_F(CacheTest, AKeyThatSomebodyElseMakesIsSeen) {
  const auto changes = std::make_shared<std::atomic<int>>(0);
  node_.set_watch_hook(tell(changes));
  const auto cache = make({.absent_ttl = kPatience});
  while (cache->get("k")->from != From::kMemory) testing::pause_before_next_look();
  store("k", "new");
  EXPECT_EQ(cache->get("k")->value, std::nullopt);
  ++*changes;
  while (cache->get("k")->value != "new") testing::pause_before_next_look();
}

TEST_F(CacheTest, LoadsWhatTheStoreLacksOnceForAll) {
  std::atomic<int> asked{0};
  std::atomic<int> loads{0};
  const auto cache = make({.watch = false, .load = [&](const std::string& key) {
                             ++loads;
                             while (asked < 8) testing::pause_before_next_look();
                             return Result<std::optional<std::string>>("of " + key);
                           }});
  std::vector<std::future<std::string>> all;
  all.reserve(8);
  for (int i = 0; i < 8; ++i)
    all.push_back(std::async(std::launch::async, [&] {
      ++asked;
      return cache->get("k")->value.value();
    }));
  for (auto& one : all) EXPECT_EQ(one.get(), "of k");
  EXPECT_EQ(loads, 1);
  EXPECT_EQ(node_.store().value("k"), "of k");
}

TEST_F(CacheTest, ALoadThatThrowsHasFailedAndIsAskedAgain) {
  bool is_open = false;
  const auto cache = make(
      {.watch = false, .load = [&](const std::string& key) -> Result<std::optional<std::string>> {
         if (!is_open) throw std::runtime_error("the database is closed");
         return std::optional<std::string>("of " + key);
       }});
  const Result<Cached> failed = cache->get("k");
  ASSERT_FALSE(failed.ok());
  EXPECT_THAT(failed.failure().message, HasSubstr("the database is closed"));
  is_open = true;
  EXPECT_EQ(cache->get("k")->value, "of k");
}

TEST_F(CacheTest, WhenTheSourceAndTheFallbackThrowAnOldValueDoes) {
  store("k", "v");
  const auto cache =
      make({.ttl = milliseconds(0),
            .watch = false,
            .load = [](const std::string&) -> Result<std::optional<std::string>> { throw 1; },
            .max_stale = kPatience,
            .fallback = [](const std::string&, const Failure&) -> std::optional<std::string> {
              throw std::runtime_error("no idea");
            }});
  ASSERT_EQ(cache->get("k")->from, From::kStore);
  break_node();
  EXPECT_EQ(cache->get("k")->from, From::kStale);
  for (int i = 0; i < 2; ++i) {
    const Result<Cached> none = cache->get("other");
    ASSERT_FALSE(none.ok());
    EXPECT_EQ(none.failure().code, absl::StatusCode::kUnavailable) << "why it was asked at all";
  }
}

TEST_F(CacheTest, NobodyWaitsForTheLoadOfAnotherBeyondItsTime) {
  std::atomic<bool> is_loading{false};
  std::atomic<bool> is_held{true};
  const auto cache =
      make({.timeout = milliseconds(200), .watch = false, .load = [&](const std::string&) {
              is_loading = true;
              while (is_held) testing::pause_before_next_look();
              return Result<std::optional<std::string>>("v");
            }});
  auto first = std::async(std::launch::async, [&] { return cache->get("k")->value; });
  while (!is_loading) testing::pause_before_next_look();
  const Result<Cached> second = cache->get("k");
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.failure().code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_THAT(second.failure().message, HasSubstr("\"k\" is still being loaded"));
  is_held = false;
  EXPECT_EQ(first.get(), "v");
}

TEST_F(CacheTest, AKeyThatDoesNotExistIsRememberedForAWhile) {
  int loads = 0;
  const CacheOptions options{.watch = false, .absent_ttl = kPatience};
  CacheOptions loading = options;
  loading.load = [&](const std::string&) -> Result<std::optional<std::string>> {
    ++loads;
    return std::optional<std::string>();
  };
  const auto cache = make(options);
  const auto loads_too = make(loading);
  for (int i = 0; i < 3; ++i) {
    const Result<Cached> none = cache->get("none");
    EXPECT_EQ(none->value, std::nullopt);
    EXPECT_EQ(none->from, i == 0 ? From::kStore : From::kMemory);
    EXPECT_EQ(loads_too->get("none")->value, std::nullopt);
  }
  EXPECT_EQ(node_.calls("Get"), 2);
  EXPECT_EQ(loads, 1);
  ASSERT_TRUE(cache->put("none", "v").ok());
  EXPECT_EQ(cache->get("none")->value, "v");
  const auto never = make({.watch = false, .absent_ttl = milliseconds(0)});
  ASSERT_TRUE(never->get("other").ok());
  store("other", "v");
  EXPECT_EQ(never->get("other")->value, "v");
}

TEST_F(CacheTest, WhenNobodyAnswersItMakesDoAndSaysSo) {
  store("k", "v");
  const auto cache =
      make({.ttl = milliseconds(0),
            .watch = false,
            .max_stale = kPatience,
            .fallback = [](const std::string& key, const Failure& failure) {
              EXPECT_EQ(failure.code, absl::StatusCode::kUnavailable);
              return key == "other" ? std::optional<std::string>("guess") : std::nullopt;
            }});
  ASSERT_EQ(cache->get("k")->from, From::kStore);
  ASSERT_EQ(cache->get("other")->value, std::nullopt);
  break_node();
  EXPECT_EQ(cache->get("k")->from, From::kStale);
  EXPECT_EQ(cache->get("k")->value, "v");
  EXPECT_EQ(cache->get("other")->from, From::kFallback);
  EXPECT_EQ(cache->get("third").failure().code, absl::StatusCode::kUnavailable);
}

TEST_F(CacheTest, WritesBackTheLastValueOfEachKey) {
  const auto cache = make({.watch = false,
                           .writing = Writing::kBack,
                           .write_every = kPatience,
                           .on_lost = [](const auto&, const auto&, const Failure& why) {
                             ADD_FAILURE() << why.message;
                           }});
  for (int i = 0; i <= 100; ++i)
    EXPECT_EQ(*cache->put("score", std::to_string(i)), Cache::Stored::kSoon);
  ASSERT_TRUE(cache->put("other", "v").ok());
  EXPECT_EQ(cache->get("score")->value, "100");
  EXPECT_EQ(node_.store().writes(), 0U);
  EXPECT_EQ(cache->statistics().unwritten, 2U);
  EXPECT_EQ(cache->flush(), 0U);
  EXPECT_EQ(node_.store().value("score"), "100");
  EXPECT_EQ(node_.store().writes(), 2U);
  ASSERT_TRUE(cache->del("other").ok());
  EXPECT_EQ(cache->get("other")->value, std::nullopt);
  store("theirs", "v");
  EXPECT_EQ(cache->get("theirs")->value, "v") << "what is not to be written is read as ever";
}

TEST_F(CacheTest, ManyLargeValuesAreWrittenBack) {
  const auto cache = make({.timeout = kPatience,
                           .watch = false,
                           .writing = Writing::kBack,
                           .write_every = kPatience,
                           .on_lost = [](const auto& key, const auto&, const Failure& why) {
                             ADD_FAILURE() << key << ": " << why.message;
                           }});
  ASSERT_TRUE(cache->put("a", "small").ok());
  for (const char* key : {"b", "c"}) ASSERT_TRUE(cache->put(key, std::string(4 << 20, 'x')).ok());
  EXPECT_EQ(cache->flush(kPatience), 0U);
  EXPECT_EQ(node_.store().all().size(), 3U);
}

TEST_F(CacheTest, WhatWasLoadedDoesNotReplaceWhatSomebodyHasPut) {
  const auto cache =
      make({.watch = false, .load = [&](const std::string&) {
              store("k", "put meanwhile");
              node_.set_hook([](const std::string& method,
                                grpc::ServerContext&) -> std::optional<grpc::Status> {
                if (method != "Put") return std::nullopt;
                return testing::packed(
                    testing::failure(grpc::StatusCode::ALREADY_EXISTS, "the key has a value"));
              });
              return Result<std::optional<std::string>>("old");
            }});
  EXPECT_EQ(cache->get("k")->value, "put meanwhile");
  EXPECT_EQ(node_.last_put().condition(), v1::IF_ABSENT);
}

TEST_F(CacheTest, WhoAsksAfterAWriteSeesIt) {
  store("k", "old");
  std::atomic<bool> is_held{true};
  std::atomic<int> gets{0};
  node_.set_hook(
      [&](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
        if (method != "Get" || gets++ > 0) return std::nullopt;
        while (is_held) testing::pause_before_next_look();
        return std::nullopt;
      });
  const auto cache = make({.timeout = kPatience, .watch = false});
  auto early = std::async(std::launch::async, [&] { return cache->get("k").ok(); });
  while (gets == 0) testing::pause_before_next_look();
  ASSERT_TRUE(cache->put("k", "new").ok());
  EXPECT_EQ(cache->get("k")->value, "new") << "without waiting for the other";
  is_held = false;
  EXPECT_TRUE(early.get());
  EXPECT_EQ(cache->get("k")->value, "new");
}

TEST_F(CacheTest, WhatIsStillToBeWrittenIsWrittenAtTheEndOrTold) {
  std::mutex mutex;
  std::map<std::string, std::string> lost;
  const CacheOptions options{
      .timeout = milliseconds(200),
      .watch = false,
      .writing = Writing::kBack,
      .write_every = kPatience,
      .max_unwritten = 2,
      .on_lost = [&](const std::string& key, const auto& value, const Failure&) {
        const std::lock_guard lock(mutex);
        lost[key] = value.value_or("deleted");
      }};
  CacheOptions patient = options;
  patient.timeout = kPatience;
  ASSERT_TRUE(make(patient)->put("a", "1").ok());
  EXPECT_EQ(node_.store().value("a"), "1");
  {
    const auto cache = make(options);
    break_node();
    ASSERT_TRUE(cache->put("b", "2").ok());
    ASSERT_TRUE(cache->del("a").ok());
    const auto refused = cache->put("c", "3");
    EXPECT_EQ(refused.failure().code, absl::StatusCode::kResourceExhausted)
        << "nothing is taken that there is no room for";
  }
  EXPECT_EQ(lost, (std::map<std::string, std::string>{{"a", "deleted"}, {"b", "2"}}));
}

TEST_F(CacheTest, AnOnLostThatThrowsEndsNothing) {
  std::atomic<int> lost{0};
  {
    const auto cache = make({.timeout = milliseconds(200),
                             .watch = false,
                             .writing = Writing::kBack,
                             .write_every = kPatience,
                             .on_lost = [&](const std::string&, const auto&, const Failure&) {
                               ++lost;
                               throw std::runtime_error("the log is full");
                             }});
    break_node();
    for (const char* key : {"a", "b"}) ASSERT_TRUE(cache->put(key, "v").ok());
  }
  EXPECT_EQ(lost, 2);
}

TEST_F(CacheTest, RefusesOptionsThatLoseSilently) {
  for (const CacheOptions& wrong :
       {CacheOptions{.writing = Writing::kBack}, CacheOptions{.timeout = milliseconds(0)},
        CacheOptions{.ttl = milliseconds(-1)}})
    EXPECT_EQ(Cache::make(*client_, wrong).status().code(), absl::StatusCode::kInvalidArgument);
}

TEST_F(CacheTest, AKeyWithSeveralValuesIsRefused) {
  store("k", "v");
  node_.store().add_sibling("k", "w");
  EXPECT_EQ(make({.watch = false})->get("k").failure().code, absl::StatusCode::kFailedPrecondition);
}

TEST_F(CacheTest, ATouchWritesBackFirstAndForgetsAValueThatIsGone) {
  const auto cache =
      make({.timeout = kPatience,
            .watch = false,
            .writing = Writing::kBack,
            .write_every = kPatience,
            .on_lost = [](const auto&, const auto&, const auto&) { ADD_FAILURE(); }});
  ASSERT_TRUE(cache->put("k", "v").ok());
  EXPECT_TRUE(cache->touch("k", milliseconds(7)).value());
  EXPECT_EQ(node_.last_update().ttl_ms(), 7U);
  node_.store().write("k", std::nullopt, "");
  EXPECT_FALSE(cache->touch("k").value());
  EXPECT_FALSE(cache->get("k")->value.has_value());
}

}  // namespace
}  // namespace kv::client::cache_test

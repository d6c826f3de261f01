// The classes that hold a client's state, without a server.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "node/api/resp/commands/reply_mode.h"
#include "node/api/resp/pubsub/client_subscriptions.h"
#include "node/api/resp/tracking/client_tracking.h"
#include "node/api/resp/transactions/client_transaction.h"

namespace kv::client_state_test {
namespace {

class ClientState : public ::testing::Test {
 protected:
  ClientState() {
    // There are no other nodes, and only timers without a delay fire.
    subscribers_.start([](const std::string&, const Subscribers::Told& told) { told(0); },
                       [](std::chrono::milliseconds delay, const std::function<void()>& call) {
                         if (delay.count() == 0) call();
                       });
    info_->user = [this] { return login_->name(); };
    clients_.add(info_);
    const MutexLock lock(info_->mutex);
    info_->protocol = 3;
  }

  bool enable_tracking(const TrackingMode& mode) {
    bool is_enabled = false;
    tracking_.enable(mode, [&](const RedisReply& reply) { is_enabled = !reply.is_error(); });
    return is_enabled;
  }

  int pushes_ = 0;
  const RedisPassword password_{};
  MemoryAccount memory_{MemoryBudget::unlimited()};
  PubSub pubsub_;
  Subscribers subscribers_{pubsub_};
  RedisClientList clients_;
  const std::shared_ptr<RedisLogin> login_ =
      std::make_shared<RedisLogin>(nullptr, password_, tls::Origin{});
  const std::shared_ptr<RedisClientInfo> info_ = std::make_shared<RedisClientInfo>(
      1, "client", "node", Instant{}, [] {}, [this](const SharedMessage&) { ++pushes_; }, -1);
  ClientTransaction transaction_{memory_};
  ClientSubscriptions subscriptions_{pubsub_, subscribers_, memory_, login_, info_};
  ClientTracking tracking_{pubsub_.tracking(), subscribers_, clients_, memory_, login_, info_};
};

TEST_F(ClientState, ATransactionIsChargedUntilItIsTaken) {
  transaction_.watch({{PolicyKind::kRedis, "redis0"}, std::string(1000, 'k'), "digest"});
  transaction_.begin();
  transaction_.enqueue({"SET", "key", std::string(1000, 'v')});
  EXPECT_GT(memory_.held(MemoryKind::kTransactions), 2000U);
  const ClientTransaction::Contents contents = transaction_.take();
  EXPECT_EQ(contents.queued.size(), 1U);
  EXPECT_EQ(contents.watched.size(), 1U);
  EXPECT_FALSE(transaction_.is_open());
  EXPECT_EQ(memory_.held(MemoryKind::kTransactions), 0U);
}

TEST_F(ClientState, ARejectedCommandAbortsOnlyTheOpenTransaction) {
  transaction_.begin();
  transaction_.mark_aborted();
  EXPECT_TRUE(transaction_.take().is_aborted);
  transaction_.mark_aborted();
  transaction_.begin();
  EXPECT_FALSE(transaction_.take().is_aborted);
}

TEST_F(ClientState, ATransactionFollowsItsValidSelects) {
  transaction_.begin();
  EXPECT_EQ(transaction_.follow_select({"SELECT", "5"}, 2), 5);
  transaction_.enqueue({"SELECT", "5"});
  EXPECT_EQ(transaction_.follow_select({"SELECT", "16"}, 2), 5);
  transaction_.discard();
  transaction_.begin();
  EXPECT_EQ(transaction_.follow_select({"GET", "key"}, 2), 2);
}

TEST_F(ClientState, AnEndedConnectionKeepsAndGainsNoSubscription) {
  EXPECT_EQ(subscriptions_.add({"SUBSCRIBE", "news", "news"}, 0).items.size(), 2U);
  EXPECT_TRUE(subscriptions_.is_active());
  EXPECT_EQ(pubsub_.deliver("news", "first"), 1U);
  info_->has_ended = true;
  subscriptions_.clear();
  EXPECT_TRUE(subscriptions_.add({"SUBSCRIBE", "news"}, 0).is_null());
  EXPECT_FALSE(subscriptions_.is_active());
  EXPECT_EQ(pubsub_.deliver("news", "second"), 0U);
  EXPECT_EQ(pushes_, 1);
  EXPECT_EQ(memory_.held(MemoryKind::kSubscriptions), 0U);
}

TEST_F(ClientState, AnInvalidationWaitsForTheReplyToTheRead) {
  ASSERT_TRUE(enable_tracking({}));
  tracking_.before_command({"GET", "key"}, 0, {});
  tracking_.before_command({"SET", "key", "value"}, 0, {});
  EXPECT_EQ(pushes_, 0);
  tracking_.after_replies(true);
  EXPECT_EQ(pushes_, 1);
}

TEST_F(ClientState, OptingInCoversOneWholeTransaction) {
  ASSERT_TRUE(enable_tracking({.opts_in = true}));
  tracking_.set_caching_override(true);
  tracking_.before_command({"MULTI"}, 0, {});
  tracking_.before_command({"EXEC"}, 0, {redis::Args{"GET", "a"}, redis::Args{"GET", "b"}});
  tracking_.before_command({"GET", "c"}, 0, {});
  EXPECT_EQ(pubsub_.tracking().keys(), 2U);
  EXPECT_FALSE(enable_tracking({.opts_out = true}));
}

TEST_F(ClientState, RepliesAreSuppressedUnlessTheyEndTheConnection) {
  ReplyMode mode;
  const auto is_sent = [&](const RedisReply& reply) {
    bool is_unchanged = false;
    RedisCalls::Done done = [&](const RedisReply& sent) { is_unchanged = sent.kind == reply.kind; };
    mode.apply_to(done);
    done(reply);
    return is_unchanged;
  };
  mode.skip_next();
  EXPECT_FALSE(is_sent(RedisReply::ok()));
  EXPECT_TRUE(is_sent(RedisReply::ok()));
  mode.turn_off();
  EXPECT_FALSE(is_sent(RedisReply::ok()));
  EXPECT_TRUE(is_sent(failed(RedisFailure::kLost, "TIMEOUT")));
}

}  // namespace
}  // namespace kv::client_state_test

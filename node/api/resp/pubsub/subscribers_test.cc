#include "node/api/resp/pubsub/subscribers.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace kv::subscribers_test {
namespace {

using redis::key_events::Wanted;

// Two nodes; timers fire when the test says so.
class TwoNodes : public testing::Test {
 protected:
  TwoNodes() {
    connect(asks_, there_);
    connect(answers_, here_);
  }

  void ask() {
    asks_.ask_for_listeners([] { return std::size_t{1}; });
    run_timers();
  }
  void run_timers() {
    for (int round = 0; round < 2; ++round) {
      while (!at_once_.empty())
        for (const auto& call : std::exchange(at_once_, {})) call();
      for (const auto& call : std::exchange(later_, {})) call();
    }
  }

  PubSub here_;
  PubSub there_;
  bool are_connected_ = true;
  Subscribers answers_{there_};

 private:
  void connect(Subscribers& node, PubSub& other) {
    node.start(
        [this, &other](const std::string& text, const Subscribers::Told& told) {
          if (are_connected_) other.deliver(PubSub::kAmongNodes, text);
          told(are_connected_ ? 1 : 0);
        },
        [this](std::chrono::milliseconds time, std::function<void()> call) {
          (time.count() == 0 ? at_once_ : later_).push_back(std::move(call));
        });
  }

  Subscribers asks_{here_};
  std::vector<std::function<void()>> at_once_;
  std::vector<std::function<void()>> later_;
};

TEST_F(TwoNodes, EventsAreMadeAfterAStartUntilAllHaveSaidThatNobodyListens) {
  are_connected_ = false;
  ask();
  EXPECT_EQ(here_.wants_key_events(), Wanted::kEverything);
  are_connected_ = true;
  run_timers();
  EXPECT_EQ(here_.wants_key_events(), Wanted::kNothing);
}

TEST_F(TwoNodes, EventsAreMadeForWhoListenedBeforeTheStart) {
  there_.subscribe(1, PubSub::kPattern, "__keyspace@0__:*", [](const SharedMessage&) {});
  ask();
  EXPECT_EQ(here_.wants_key_events(), Wanted::kEverything);
}

TEST_F(TwoNodes, ASubscriptionIsConfirmedWhenTheOthersMakeItsEvents) {
  ask();
  Wanted made = Wanted::kNothing;
  answers_.expect_listener(Wanted::kEnds, [&] { made = here_.wants_key_events(); });
  run_timers();
  EXPECT_EQ(made, Wanted::kEnds);
}

}  // namespace
}  // namespace kv::subscribers_test

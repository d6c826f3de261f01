// How many clients of all nodes have subscribed to a channel, and whether some listen to keyspace events. Nodes tell each other by
// messages that no client hears. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>

#include "node/api/resp/cluster/node_questions.h"
#include "node/api/resp/pubsub/pubsub.h"

namespace kv {

class Subscribers {
 public:
  using Told = NodeQuestions::Told;
  using Tell = NodeQuestions::Tell;
  using After = NodeQuestions::After;
  using Done = std::function<void(std::size_t count)>;

  explicit Subscribers(PubSub& pubsub) : pubsub_(pubsub) {}
  void start(Tell tell, After after);
  void stop();

  // A client of this node is about to listen to such events. Calls back once the other nodes make
  // them, but for those that do not answer at once.
  void expect_listener(redis::key_events::Wanted what, const std::function<void()>& then);
  // A client of this node has subscribed: if it listens to keyspace events, the other nodes have to make them.
  void note_listeners();

  // Until all `others()` nodes have said that nobody listens there, or that no longer matters.
  void ask_for_listeners(const std::function<std::size_t()>& others);

  // Without those of nodes that do not answer at once.
  void count(const std::string& channel, const Done& done, PubSub::Space space = PubSub::kChannel);

  NodeQuestions& questions() { return questions_; }  // for other topics

 private:
  void repeat_listeners(int rounds);

  PubSub& pubsub_;
  Tell tell_;
  After after_;
  NodeQuestions questions_;
  std::atomic<bool> is_repeating_ = false;  // that it has listeners
  std::atomic<bool> is_stopping_ = false;
};

}  // namespace kv

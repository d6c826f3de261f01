// How many clients of all nodes have subscribed to a channel, and whether some listen to keyspace events. Nodes tell each other by
// messages that no client hears. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>

#include "node/api/resp/pubsub.h"
#include "node/base/mutex.h"

namespace kv {

class Subscribers {
 public:
  // Sends to the other nodes, and says to how many.
  using Told = std::function<void(std::size_t nodes)>;
  using Tell = std::function<void(const std::string& text, Told told)>;
  using After = std::function<void(std::chrono::milliseconds, std::function<void()>)>;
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
  void count(const std::string& channel, const Done& done);

 private:
  struct Question {
    std::size_t count = 0;
    std::size_t answers = 0;
    std::optional<std::size_t> nodes{};  // that were asked; none: it is not known yet
    Done done;
  };
  void hear(const std::string& text);
  void repeat_listeners(int rounds);
  // `change` says whether the question is answered now.
  void note(const std::string& id, const std::function<bool(Question&)>& change);

  PubSub& pubsub_;
  Tell tell_;
  After after_;
  const std::uint64_t node_ = std::random_device{}();  // by chance, unlike all others'
  std::atomic<bool> is_repeating_ = false;             // that it has listeners
  std::atomic<bool> is_stopping_ = false;
  Mutex mutex_;
  std::uint64_t last_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Question> questions_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv

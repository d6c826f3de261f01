// Questions to all other nodes, as messages that no client hears. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "node/base/mutex.h"

namespace kv {

class NodeQuestions {
 public:
  // Sends to the other nodes, and says to how many.
  using Told = std::function<void(std::size_t nodes)>;
  using Tell = std::function<void(const std::string& text, Told told)>;
  using After = std::function<void(std::chrono::milliseconds, std::function<void()>)>;
  using Answer = std::function<std::string(const std::string& question)>;
  using Answers = std::vector<std::string>;
  using Done = std::function<void(const Answers&)>;

  // Both before the first call of the others. A topic is one word.
  void start(Tell tell, After after);
  void answer(const std::string& topic, Answer answer) { topics_[topic] = std::move(answer); }

  // With the answers that come in time. Older nodes take every question for a channel's name, and
  // answer with the number of its subscribers. Waits while the topic has `most_open` questions.
  void ask(const std::string& topic, const std::string& question,
           std::chrono::milliseconds patience, Done done, std::size_t most_open = SIZE_MAX);
  void hear(const std::string& text);

  static std::size_t sum_of(const Answers& numbers);

 private:
  struct Question {
    Done done;
    Answers answers{};
    std::optional<std::size_t> nodes{};  // that were asked; none: it is not known yet
  };
  void change(const std::string& id, const std::function<void(Question&)>& how);

  Tell tell_;
  After after_;
  std::map<std::string, Answer> topics_;
  const std::uint64_t node_ = std::random_device{}();
  Mutex mutex_;
  std::uint64_t last_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Question> open_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv

// NodeQuestions: broadcasts a question to all other nodes and collects their answers, over a pub/sub
// channel that is hidden from clients. Thread-safe.
//
// Do not add topics: new queries between nodes use peer messages (node/messages/message.h). This
// transport remains because released versions use it to count subscribers, and to list and kill
// clients.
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
  // Tell broadcasts `text`, and calls `told` with the number of nodes that it was sent to.
  using Told = std::function<void(std::size_t nodes)>;
  using Tell = std::function<void(const std::string& text, Told told)>;
  using After = std::function<void(std::chrono::milliseconds, std::function<void()>)>;
  using Answer = std::function<std::string(const std::string& question)>;
  using Answers = std::vector<std::string>;
  using Done = std::function<void(const Answers&)>;

  // Both must be called before ask() and hear(). answer() registers the function that answers the
  // questions of a topic, which is a single word.
  void start(Tell tell, After after);
  void answer(const std::string& topic, Answer answer) { topics_[topic] = std::move(answer); }

  // Calls `done` with the answers that arrive within `patience`. Older nodes take every question for
  // a channel's name, and answer with the number of its subscribers. The question is delayed while
  // the topic already has `most_open` unanswered ones.
  void ask(const std::string& topic, const std::string& question,
           std::chrono::milliseconds patience, Done done, std::size_t most_open = SIZE_MAX);
  // Handles a question or an answer that another node has broadcast.
  void hear(const std::string& text);

  // Returns the sum of those answers that are decimal numbers.
  static std::size_t sum_of(const Answers& numbers);

 private:
  struct Question {
    Done done;
    Answers answers{};
    std::optional<std::size_t> nodes{};  // How many nodes were asked, once that is known.
  };
  // Applies `how` to an open question, and completes the question if no answer is missing.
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

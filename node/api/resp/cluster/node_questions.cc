#include "node/api/resp/cluster/node_questions.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv {
namespace {

// A message is one of these, an id and a text. The topic ends the id: the text may be a client's.
constexpr char kAsks[] = "?";
constexpr char kAnswers[] = "!";

}  // namespace

void NodeQuestions::start(Tell tell, After after) {
  tell_ = std::move(tell);
  after_ = std::move(after);
}

void NodeQuestions::ask(const std::string& topic, const std::string& question,
                        std::chrono::milliseconds patience, Done done, std::size_t most_open) {
  constexpr std::chrono::milliseconds kLookAgain{10};
  std::string id;
  {
    MutexLock lock(mutex_);
    const auto is_of_topic = [end = ":" + topic](const auto& open) {
      return open.first.ends_with(end);
    };
    if (open_.size() >= most_open &&
        std::cmp_greater_equal(std::ranges::count_if(open_, is_of_topic), most_open)) {
      lock.unlock();
      return after_(kLookAgain, [=, this] { ask(topic, question, patience, done, most_open); });
    }
    id = absl::StrCat(node_, "-", ++last_, ":", topic);
    open_.emplace(id, Question{std::move(done)});
  }
  const auto expect = [this, id](std::size_t nodes) {
    change(id, [nodes](Question& open) { open.nodes = nodes; });
  };
  after_(patience, [expect] { expect(0); });
  tell_(absl::StrCat(kAsks, " ", id, " ", question), expect);
}

void NodeQuestions::hear(const std::string& text) {
  std::vector<std::string> words = absl::StrSplit(text, absl::MaxSplits(' ', 2));
  if (words.size() < 3) return;
  const std::string& id = words[1];
  if (words[0] == kAnswers)
    return change(id, [&](Question& open) { open.answers.push_back(std::move(words[2])); });
  const std::size_t colon = id.find(':');
  const auto topic = topics_.find(colon == std::string::npos ? "" : id.substr(colon + 1));
  if (words[0] == kAsks && topic != topics_.end())
    tell_(absl::StrCat(kAnswers, " ", id, " ", topic->second(words[2])), [](std::size_t) {});
}

std::size_t NodeQuestions::sum_of(const Answers& numbers) {
  std::size_t sum = 0;
  for (const std::string& text : numbers)
    if (std::size_t one = 0; absl::SimpleAtoi(text, &one)) sum += one;
  return sum;
}

void NodeQuestions::change(const std::string& id, const std::function<void(Question&)>& how) {
  MutexLock lock(mutex_);
  const auto found = open_.find(id);
  if (found == open_.end()) return;
  how(found->second);
  if (found->second.answers.size() < found->second.nodes.value_or(SIZE_MAX)) return;
  const Question answered = std::move(found->second);
  open_.erase(found);
  lock.unlock();
  answered.done(answered.answers);
}

}  // namespace kv

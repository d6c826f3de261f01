#include "node/api/resp/subscribers.h"

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv {
namespace {

using redis::key_events::Wanted;

constexpr std::chrono::milliseconds kPatience{250};  // nodes of earlier versions do not answer
constexpr char kAsks[] = "?";
constexpr char kAnswers[] = "!";
// In place of a channel: a node counts as 1 if none of its clients listens to keyspace events.
// Earlier versions answer 0.
constexpr char kWithoutListeners[] = "\1without listeners";

// A node says that it has listeners after so many rounds again.
constexpr std::chrono::milliseconds kRound{250};
constexpr int kRounds = 8;

}  // namespace

void Subscribers::start(Tell tell, After after) {
  tell_ = std::move(tell);
  after_ = std::move(after);
  pubsub_.hear_nodes([this](const std::string& text) { after_({}, [this, text] { hear(text); }); });
}

void Subscribers::stop() {
  is_stopping_ = true;
  pubsub_.hear_nodes({});
}

void Subscribers::count(const std::string& channel, const Done& done) {
  std::string id;
  {
    const MutexLock lock(mutex_);
    id = absl::StrCat(node_, "-", ++last_);
    questions_.emplace(id, Question{.count = pubsub_.subscribers(channel), .done = done});
  }
  after_(kPatience, [this, id] { note(id, [](Question&) { return true; }); });
  tell_(absl::StrCat(kAsks, " ", id, " ", channel), [this, id](std::size_t nodes) {
    note(id, [nodes](Question& question) {
      question.nodes = nodes;
      return question.answers >= nodes;
    });
  });
}

void Subscribers::ask_for_listeners(const std::function<std::size_t()>& others) {
  if (is_stopping_ || !pubsub_.is_unsure_of_listeners()) return;
  count(kWithoutListeners, [this, others](std::size_t nodes) {
    if (nodes >= others()) return pubsub_.note_nobody_listened();
    after_(kRound, [this, others] { ask_for_listeners(others); });
  });
}

// Whoever answers the question has heard what was sent before it.
void Subscribers::expect_listener(Wanted what, const std::function<void()>& then) {
  if (what <= pubsub_.listens_to()) return then();
  tell_(PubSub::say_listeners(what), [](std::size_t) {});
  count(kWithoutListeners, [this, then](std::size_t) { after_({}, then); });
}

void Subscribers::note_listeners() {
  const std::string text = PubSub::say_listeners(pubsub_.listens_to());
  if (text.empty()) return;
  tell_(text, [](std::size_t) {});
  if (!is_repeating_.exchange(true)) repeat_listeners(kRounds);
}

void Subscribers::repeat_listeners(int rounds) {
  after_(kRound, [this, rounds] {
    if (is_stopping_) return;
    if (rounds > 1) return repeat_listeners(rounds - 1);
    is_repeating_ = false;
    note_listeners();
  });
}

void Subscribers::hear(const std::string& text) {
  const std::vector<std::string> words = absl::StrSplit(text, absl::MaxSplits(' ', 2));
  if (words.size() < 3) return;
  if (words[0] == kAsks) {
    const std::size_t here =
        words[2] == kWithoutListeners
            ? static_cast<std::size_t>(pubsub_.listens_to() == Wanted::kNothing)
            : pubsub_.subscribers(words[2]);
    return tell_(absl::StrCat(kAnswers, " ", words[1], " ", here), [](std::size_t) {});
  }
  std::size_t count = 0;
  if (words[0] != kAnswers || !absl::SimpleAtoi(words[2], &count)) return;
  note(words[1], [count](Question& question) {
    question.count += count;
    ++question.answers;
    return question.nodes.has_value() && question.answers >= *question.nodes;
  });
}

void Subscribers::note(const std::string& id, const std::function<bool(Question&)>& change) {
  Question answered;
  {
    const MutexLock lock(mutex_);
    const auto found = questions_.find(id);
    if (found == questions_.end() || !change(found->second)) return;
    answered = std::move(found->second);
    questions_.erase(found);
  }
  answered.done(answered.count);
}

}  // namespace kv

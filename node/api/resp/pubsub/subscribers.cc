#include "node/api/resp/pubsub/subscribers.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace kv {
namespace {

using redis::key_events::Wanted;

constexpr std::chrono::milliseconds kPatience{250};  // nodes of earlier versions do not answer
constexpr char kOfChannel[] = "";
constexpr char kOfShardChannel[] = "shard";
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
  questions_.start(tell_, after_);
  questions_.answer(kOfChannel, [this](const std::string& channel) {
    if (channel != kWithoutListeners) return absl::StrCat(pubsub_.subscribers(channel));
    return absl::StrCat(pubsub_.listens_to() == Wanted::kNothing ? 1 : 0);
  });
  questions_.answer(kOfShardChannel, [this](const std::string& channel) {
    return absl::StrCat(pubsub_.subscribers(channel, PubSub::kShardChannel));
  });
  pubsub_.hear_nodes(
      [this](const std::string& text) { after_({}, [this, text] { questions_.hear(text); }); });
}

void Subscribers::stop() {
  is_stopping_ = true;
  pubsub_.hear_nodes({});
}

void Subscribers::count(const std::string& channel, const Done& done, PubSub::Space space) {
  questions_.ask(space == PubSub::kShardChannel ? kOfShardChannel : kOfChannel, channel, kPatience,
                 [here = pubsub_.subscribers(channel, space), done](const auto& answers) {
                   done(here + NodeQuestions::sum_of(answers));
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

}  // namespace kv

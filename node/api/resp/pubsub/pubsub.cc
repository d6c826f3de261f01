#include "node/api/resp/pubsub/pubsub.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/redis/glob.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using redis::key_events::Wanted;

constexpr char kListenToEnds[] = "keyspace events: ends";
constexpr char kListen[] = "keyspace events";

SharedMessage message_of(std::initializer_list<std::string_view> before, const std::string& channel,
                         const std::string& payload) {
  return std::make_shared<PushedMessage>(before, channel, payload);
}

}  // namespace

PubSub::PubSub() : unsure_until_us_(after_ms(monotonic_now(), kListenMs).us) {
  for (const Wanted what : {Wanted::kNothing, Wanted::kEnds, Wanted::kEverything}) {
    listeners_[what] = 0;
    others_listen_until_us_[what] = 0;
  }
}

void PubSub::subscribe(std::uint64_t client, Space space, const std::string& name, Push push,
                       Review review) {
  const MutexLock lock(mutex_);
  Clients& clients = spaces_.at(space)[name];
  const bool is_new =
      clients.insert_or_assign(client, Subscription{std::move(push), std::move(review)}).second;
  if (is_new) ++listeners_.at(redis::key_events::wanted_by(name));
}

void PubSub::unsubscribe(std::uint64_t client, Space space, const std::string& name) {
  const MutexLock lock(mutex_);
  auto& all = spaces_.at(space);
  const auto it = all.find(name);
  if (it == all.end()) return;
  if (it->second.erase(client) > 0) --listeners_.at(redis::key_events::wanted_by(name));
  if (it->second.empty()) all.erase(it);
}

void PubSub::review_all() const {
  const MutexLock lock(mutex_);
  for (const auto& all : spaces_)
    for (const auto& [name, clients] : all)
      for (const auto& [client, subscription] : clients)
        if (subscription.review) subscription.review();
}

void PubSub::hear_nodes(Hear hear) {
  const MutexLock lock(mutex_);
  hear_ = std::move(hear);
}

Wanted PubSub::listens_to() const {
  for (const Wanted what : {Wanted::kEverything, Wanted::kEnds})
    if (listeners_.at(what) > 0 || (tracking_.clients() > 0 && tracking_.needed_events() == what))
      return what;
  return Wanted::kNothing;
}

bool PubSub::is_unsure_of_listeners() const { return monotonic_now().us < unsure_until_us_; }

Wanted PubSub::wants_key_events() const {
  // Every command asks this, so the clock is read only where somebody may have listened.
  const auto is_future = [](std::int64_t us) { return us != 0 && monotonic_now().us < us; };
  if (is_future(unsure_until_us_)) return Wanted::kEverything;
  const Wanted here = listens_to();
  for (const Wanted what : {Wanted::kEverything, Wanted::kEnds})
    if (here == what || is_future(others_listen_until_us_.at(what))) return what;
  return Wanted::kNothing;
}

std::string PubSub::say_listeners(Wanted what) {
  return what == Wanted::kEverything ? kListen : what == Wanted::kEnds ? kListenToEnds : "";
}

bool PubSub::hear_listeners(const std::string& text) const {
  if (text != kListen && text != kListenToEnds) return false;
  others_listen_until_us_.at(text == kListen ? Wanted::kEverything : Wanted::kEnds) =
      after_ms(monotonic_now(), kListenMs).us;
  return true;
}

void PubSub::set_event_classes(const std::string& letters) {
  const MutexLock lock(mutex_);
  classes_.set(letters);
}

std::string PubSub::event_classes() const {
  const MutexLock lock(mutex_);
  return classes_.letters();
}

void PubSub::set_event_filter(EventFilter filter) {
  const MutexLock lock(mutex_);
  event_filter_ = std::move(filter);
}

void PubSub::on_missed(Missed missed) {
  const MutexLock lock(mutex_);
  missed_ = std::move(missed);
}

void PubSub::note_missed(PublicationKind kind) const {
  const MutexLock lock(mutex_);
  std::set<std::uint64_t> clients;
  if (kind == PublicationKind::kKeyEvent) tracking_.note_lost_events();
  for (const Space space : kSpaces)
    for (const auto& [name, subscribers] : spaces_.at(space)) {
      if (redis::is_own_channel(name)) continue;
      const bool is_of_events =
          space == kShardChannel || redis::key_events::wanted_by(name) != Wanted::kNothing;
      if (is_of_events != (kind == PublicationKind::kKeyEvent)) continue;
      for (const auto& subscriber : subscribers) clients.insert(subscriber.first);
    }
  if (missed_ && !clients.empty()) missed_(clients);
}

std::size_t PubSub::deliver(const std::string& channel, const std::string& payload) const {
  const MutexLock lock(mutex_);
  if (channel == kAmongNodes) {
    if (!hear_listeners(payload) && hear_) hear_(payload);
    return 0;
  }
  if (redis::is_own_channel(channel)) return 0;
  if (channel != redis::key_events::kChannel) return hand_out(channel, payload);
  if (const auto message = redis::decode_shard_message(payload); message.has_value())
    return hand_out_in(kShardChannel, message->channel, message->payload);
  tell_key_event(payload);
  return 0;
}

void PubSub::announce(const std::string& channel, const std::string& payload) const {
  const MutexLock lock(mutex_);
  hand_out(channel, payload);
}

std::size_t PubSub::hand_out_in(Space space, const std::string& channel,
                                const std::string& payload) const {
  const auto it = spaces_.at(space).find(channel);
  if (it == spaces_.at(space).end()) return 0;
  const SharedMessage message =
      message_of({space == kShardChannel ? "smessage" : "message"}, channel, payload);
  for (const auto& [client, subscription] : it->second) subscription.push(message);
  return it->second.size();
}

std::size_t PubSub::hand_out(const std::string& channel, const std::string& payload) const {
  std::size_t receivers = hand_out_in(kChannel, channel, payload);
  for (const auto& [pattern, subscribers] : spaces_[kPattern]) {
    if (!redis::matches(pattern, channel)) continue;
    const SharedMessage message = message_of({"pmessage", pattern}, channel, payload);
    for (const auto& [client, subscription] : subscribers) subscription.push(message);
    receivers += subscribers.size();
  }
  return receivers;
}

void PubSub::tell_key_event(const std::string& payload) const {
  const redis::key_events::Event event = redis::key_events::decode(payload);
  const std::optional<int> database = number_of_database(event.database);
  if (!database.has_value()) return;
  tracking_.note_event(*database, event);
  if (!classes_.has_event(event.name)) return;
  if (event_filter_ && !event_filter_(*database, event.key)) return;
  if (classes_.has('K'))
    hand_out(absl::StrCat("__keyspace@", *database, "__:", event.key), event.name);
  if (classes_.has('E'))
    hand_out(absl::StrCat("__keyevent@", *database, "__:", event.name), event.key);
}

std::vector<std::string> PubSub::names(Space space) const {
  const MutexLock lock(mutex_);
  std::vector<std::string> names;
  names.reserve(spaces_.at(space).size());
  for (const auto& [name, subscribers] : spaces_.at(space)) names.push_back(name);
  return names;
}

std::size_t PubSub::count(Space space) const {
  const MutexLock lock(mutex_);
  return spaces_.at(space).size();
}

std::size_t PubSub::subscribers(const std::string& name, Space space) const {
  const MutexLock lock(mutex_);
  const auto it = spaces_.at(space).find(name);
  return it == spaces_.at(space).end() ? 0 : it->second.size();
}

}  // namespace kv

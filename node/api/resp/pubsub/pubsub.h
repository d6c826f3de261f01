// Who of this node's clients has subscribed to what. Messages are not stored: who is not there does not get them. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/resp/pubsub/mailbox.h"
#include "node/api/resp/tracking/tracking.h"
#include "node/base/mutex.h"
#include "node/messages/message.h"
#include "node/redis/channels.h"
#include "node/redis/key_events.h"

namespace kv {

class PubSub {
 public:
  PubSub();

  using Push = PushMessage;
  using Review = std::function<void()>;  // does not block

  // What a name is. Patterns (node/redis/glob.h) match no shard channels.
  enum Space : std::uint8_t { kChannel, kPattern, kShardChannel };
  static constexpr std::array kSpaces{kChannel, kPattern, kShardChannel};
  void subscribe(std::uint64_t client, Space space, const std::string& name, Push push,
                 Review review = nullptr);
  void unsubscribe(std::uint64_t client, Space space, const std::string& name);
  void review_all() const;  // calls the `review` of each subscription

  // What nodes say to each other is a message on a channel of this name, which no client hears.
  static constexpr const char* kAmongNodes = kChannelOfNodes;
  static bool is_of_nodes(std::string_view channel) { return channel.starts_with('\1'); }
  using Hear = std::function<void(const std::string& text)>;
  void hear_nodes(Hear hear);

  // Keyspace events (node/redis/key_events.h) are made while somebody is there to hear them: a client of this node, or of another one,
  // which says so again and again.
  redis::key_events::Wanted listens_to() const;  // this node's clients
  redis::key_events::Wanted wants_key_events() const;
  // What a node tells the others, if its clients listen to that; empty: they do not.
  static std::string say_listeners(redis::key_events::Wanted what);
  // After a start all events are made: until the other nodes have said that nobody listens, or for
  // as long as a node with listeners takes to say so.
  bool is_unsure_of_listeners() const;
  void note_nobody_listened() { unsure_until_us_ = 0; }
  // Precondition: they mean something (Classes::set).
  void set_event_classes(const std::string& letters);
  std::string event_classes() const;
  // Subscribers get only the keyspace events that pass the filter. Null lets all of them pass.
  using EventFilter = std::function<bool(int database, std::string_view key)>;
  void set_event_filter(EventFilter filter);

  // Publications of another node were lost. `Missed` gets the clients that they may have been for.
  using Missed = std::function<void(const std::set<std::uint64_t>& clients)>;
  void on_missed(Missed missed);
  void note_missed(PublicationKind kind) const;

  // Returns how many clients got it.
  std::size_t deliver(const std::string& channel, const std::string& payload) const;
  // On a channel that only this node publishes to (node/redis/channels.h).
  void announce(const std::string& channel, const std::string& payload) const;

  std::vector<std::string> names(Space space) const;
  std::size_t count(Space space) const;  // of those
  std::size_t subscribers(const std::string& name, Space space = kChannel) const;

  // Its clients count as listeners to keyspace events.
  Tracking& tracking() const { return tracking_; }

 private:
  struct Subscription {
    Push push;
    Review review;
  };
  using Clients = std::map<std::uint64_t, Subscription>;

  std::size_t hand_out(const std::string& channel, const std::string& payload) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::size_t hand_out_in(Space space, const std::string& channel, const std::string& payload) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void tell_key_event(const std::string& payload) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool hear_listeners(const std::string& text) const;

  mutable Mutex mutex_;
  std::array<std::map<std::string, Clients>, kSpaces.size()> spaces_ ABSL_GUARDED_BY(mutex_);
  mutable Tracking tracking_;
  Missed missed_ ABSL_GUARDED_BY(mutex_);
  EventFilter event_filter_ ABSL_GUARDED_BY(mutex_);
  Hear hear_ ABSL_GUARDED_BY(mutex_);
  redis::key_events::Classes classes_ ABSL_GUARDED_BY(mutex_);
  static constexpr std::int64_t kListenMs = 20'000;
  std::atomic<std::int64_t> unsure_until_us_;
  // By what they want.
  using Wanted = redis::key_events::Wanted;
  std::map<Wanted, std::atomic<std::size_t>> listeners_;
  mutable std::map<Wanted, std::atomic<std::int64_t>> others_listen_until_us_;
};

}  // namespace kv

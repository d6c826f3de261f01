// What clients hear of a key that has changed, if they have subscribed to __keyspace@0__:key or __keyevent@0__:del.
// Nodes tell each other as a message on a channel of their own (kChannel), and each makes of it what its clients have asked for.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv::redis::key_events {

constexpr char kExpired[] = "expired";
constexpr char kDeleted[] = "del";
constexpr char kEvicted[] = "evicted";
constexpr char kFlushed[] = "flushed";  // of no class: only for clients that track keys

// What somebody listens to: most programs want to know when something ends, and the rest costs a message for each write.
enum class Wanted : std::uint8_t { kNothing, kEnds, kEverything };
Wanted wanted_by(std::string_view channel);  // or pattern

// Of a command about one key that has changed it. `whole`: the client's, if that is a part of it. `is_there`: the key, now.
std::vector<std::string> names(const Args& args, const Args& whole, const RedisReply& reply,
                               bool is_there);

struct Event {
  std::string database;  // a bucket's name
  std::string name;
  std::string key;
};
constexpr char kChannel[] = "\1event";
std::string encode(const Event& event);
Event decode(std::string_view text);  // without a name: it is none

// Which events a node's clients get, as notify-keyspace-events says it.
class Classes {
 public:
  static constexpr char kAll[] = "AKE";

  // False: it has letters that mean nothing. Then nothing has changed.
  bool set(std::string_view letters);
  std::string letters() const;
  bool has(char letter) const { return letters_.find(letter) != std::string::npos; }
  // Precondition: made by names(), or kExpired.
  bool has_event(std::string_view name) const { return has(class_of(name)); }

 private:
  static char class_of(std::string_view name);

  std::string letters_ = "g$lshztxeKEd";
};

}  // namespace kv::redis::key_events

namespace kv::redis {
using WantsKeyEvents = std::function<key_events::Wanted()>;
}  // namespace kv::redis

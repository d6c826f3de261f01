// The keys of the model of a Redis server, and what its commands have in common.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace kv::check::model {

using Words = std::vector<std::string>;
using Items = std::map<std::string, std::string>;

// A moment of which only bounds are known, counted from the start of the run. The model does not know today's date: a date that a command
// names is either long past or far ahead, and stands as it is.
struct Moment {
  std::int64_t from_ms = 0;
  std::int64_t to_ms = 0;
};

enum class Type : std::uint8_t { kString, kList, kSet, kHash, kSorted, kStream, kHyperLogLog };

// Its ids are 0-1, 0-2 ..., and it has one group.
struct Stream {
  std::int64_t last = 0;
  std::map<std::int64_t, std::string> entries{};
  std::optional<std::int64_t> given{};            // up to here; none: there is no group
  std::map<std::int64_t, std::string> pending{};  // with their consumers
};

struct Value {
  Type type = Type::kString;
  Words list{};   // of a string: that alone
  Items items{};  // members, with their scores; or fields
  Stream stream{};
  std::optional<Moment> expires{};
};

// A command that its key, or the value there, does not fit. It has changed nothing.
struct Unfit : std::runtime_error {
  using std::runtime_error::runtime_error;
};

constexpr std::int64_t kIdSuffixes = 1'000'000;

struct Keyspace {
  // These throw Unfit where the key has another type.
  Value* find(const std::string& key, Type type);  // null: it is not there
  Value& make(const std::string& key, Type type);
  Value copy_of(const std::string& key, Type type);  // empty, if it is not there

  void set(const std::string& key, const std::string& text, std::optional<Moment> end = {});
  // Replaces the key; a collection without elements is no key. Answers their number.
  std::string store(const std::string& key, Value value);
  std::optional<Moment> expires(const std::string& key) const;
  // As the option says: EX, PX, EXAT or PXAT. Precondition: the key is there.
  void expire(const std::string& key, std::string_view option, const std::string& time, Moment now);

  std::map<std::string, Value> values;
  std::int64_t id_suffix = 0;  // of the stream ids that the region chooses; 0: no regions
};

struct Call {
  Keyspace& keys;
  const Words& args;
  Moment now{};
  // Where a server is free to choose, a command gives this answer if it is possible, and else another one.
  std::string_view told{};
  std::int64_t slack_ms = 0;  // how far a node's clock may be from `now`
};

// The commands that one function executes, with spaces between their names.
struct Family {
  std::string (*run)(const Call& call) = nullptr;
  const char* reads = "";
  const char* writes = "";
};

std::vector<Family> key_commands();
std::vector<Family> string_commands();
std::vector<Family> bitmap_commands();
std::vector<Family> hash_commands();
std::vector<Family> list_commands();
std::vector<Family> set_commands();
std::vector<Family> sorted_set_commands();
std::vector<Family> geo_commands();
std::vector<Family> stream_commands();

}  // namespace kv::check::model

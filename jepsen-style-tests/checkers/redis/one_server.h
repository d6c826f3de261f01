// What a single Redis server would answer: the commands of workloads/commands.h, in the forms used there, as plainly as possible. It shares no
// code with the node. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace kv::check {

class OneServer {
 public:
  using Args = std::vector<std::string>;
  // A moment of which only bounds are known.
  struct Moment {
    std::int64_t from_ms = 0;
    std::int64_t to_ms = 0;
  };

  static bool is_read(const Args& args);
  // Whatever the keys held: a read, or a write whose answer says so.
  static bool has_changed_nothing(const Args& args, const std::string& answer);

  // In words: "OK", "nil", "error", a number, a value, "[a b]". Members of sets and fields of hashes are in order. Throws std::logic_error
  // for a command that it does not know.
  std::string run(const Args& args, Moment now);

  // None: the key stays, or is not there. Nothing expires by itself: the caller decides when, and erases it.
  std::optional<Moment> expires(const std::string& key) const;
  void erase(const std::string& key) { values_.erase(key); }
  // As `earlier` has it, unless there is such a key by now.
  void put_back(const std::string& key, const OneServer& earlier);

  // All that later answers depend on.
  std::string state() const;

 private:
  enum class Type : std::uint8_t { kString, kList, kSet, kHash, kSorted, kStream, kHyperLogLog };
  using Items = std::map<std::string, std::string>;
  // Its ids are 0-1, 0-2 ..., and it has one group with one consumer.
  struct Stream {
    std::int64_t last = 0;
    std::map<std::int64_t, std::string> entries{};
    std::optional<std::int64_t> given{};  // up to here; none: there is no group
    std::set<std::int64_t> pending{};
  };
  struct Value {
    Type type = Type::kString;
    Args list{};    // of a string: that alone
    Items items{};  // members, with their scores; or fields
    Stream stream{};
    std::optional<Moment> expires{};
  };

  // These throw where the key has another type.
  Value* find(const std::string& key, Type type);  // null: it is not there
  Value& make(const std::string& key, Type type);
  Value copy_of(const std::string& key, Type type);  // empty, if it is not there

  void set(const std::string& key, const std::string& text, std::optional<Moment> expires = {});
  // Replaces the key; a collection without elements is no key. Answers their number.
  std::string store(const std::string& key, Value value);

  std::string about_keys(const Args& args, Moment now);
  std::string about_whole_strings(const Args& args, Moment now);
  std::string about_strings(const Args& args);
  std::string about_bits(const Args& args);
  std::string about_hyperloglogs(const Args& args);
  std::string about_hashes(const Args& args);
  std::string about_lists(const Args& args);
  std::string move_element(const Args& args);
  std::string about_sets(const Args& args);
  std::string combine_sets(const Args& args);
  std::string about_sorted_sets(const Args& args);
  std::string combine_sorted_sets(const Args& args);
  std::string about_streams(const Args& args);

  std::map<std::string, Value> values_;
};

}  // namespace kv::check

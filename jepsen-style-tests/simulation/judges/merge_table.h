// The merge table of docs/redis/merging.md as a model. It shares no code with the node.
//
// A key is a set of *slots*: its string, fields, members, elements or segments. A write stays in a slot
// until a command that has seen it replaces or removes it. What a command has seen is known only in
// part: it *must* have seen some writes, and *may* have seen others. So for each read a write is there,
// gone, or perhaps there, and the read is wrong if no choice among the last explains it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace kv::sim {

class MergeTable {
 public:
  static constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max() / 2;
  static constexpr char kEvery[] = "*";  // key, or slot

  // Numbers that are set are multiples of this, and each region adds a power of 1,000 below it. So a
  // number shows which SET has won, and how many additions of each region count.
  static constexpr std::int64_t kSetUnit = 1'000'000'000;
  static std::int64_t increment_of(std::size_t region);

  using Writes = std::map<std::uint64_t, std::uint64_t>;  // so many of each writer

  struct Effect {
    enum Kind : std::uint8_t {
      kSet,      // replaces what it has seen in the slot; of concurrent ones the later wins
      kAdd,      // replaces nothing
      kRemove,   // what it has seen
      kDiscard,  // that, and concurrent writes too
      kRenew,    // the TTL of the string that it has seen
    };
    Kind kind = kSet;
    std::string key{};
    std::string slot{};
    std::optional<std::string> value{};  // none: any
    std::int64_t ttl_ms = 0;             // 0: none. With a slot, it is that of the whole key
    bool is_sure = true;                 // else it may have had no effect
    bool has_seen = false;               // all that its slot ever holds
    bool is_lazy = false;                // additions that it removes may return for a while
    bool is_field = false;  // `key` stands for a hash field, whose TTL has its own rule
  };

  struct Reading {
    enum Kind : std::uint8_t {
      kWhole,  // all slots of the key
      kPart,   // only those that it shows
      kType,   // the first slot that has something; their names begin with their rank
      kCount,  // about how many additions there are
    };
    Kind kind = kWhole;
    std::string key{};
    std::map<std::string, std::string> shown{};
    std::int64_t count = 0;
  };

  struct Command {
    std::string words{};
    std::size_t region = 0;
    std::int64_t start_us = 0;
    std::int64_t end_us = kNever;
    bool is_answered = false;  // else it may have been executed, or not
    bool is_final = false;     // all replicas are equal
    std::uint64_t writer = 0;
    std::uint64_t last_write = 0;  // of that writer; 0: none
    Writes had{};                  // what it must have seen of other regions
    // Its primary crashed then, with the only copy in the region.
    std::int64_t hidden_from_us = kNever;
    std::vector<Effect> effects{};
    std::optional<Reading> reading{};
  };

  struct Cut {  // of one region from all others
    std::size_t region = 0;
    std::int64_t from_us = 0;
    std::int64_t until_us = kNever;
  };
  struct World {
    std::int64_t delay_us = 0;  // between regions, at least
    std::int64_t clocks_apart_us = 0;
    std::vector<Cut> cuts{};
    bool has_crashed = false;
    bool longest_ttl_wins = false;  // The TTLs of keys merge as in format 3.
  };

  // Both outlive it. `commands`: by their starts.
  MergeTable(const World& world, const std::vector<Command>& commands);

  // The first reading that the table does not allow, in words; empty: there is none.
  std::string first_wrong() const;

  static bool must_see(const Command& command, const Command& write);
  bool may_see(const Command& command, const Command& write) const;
  // The most by which two nodes can disagree about a time.
  std::int64_t clock_error_us() const;
  // True if `a` was executed after `b` by every clock.
  bool is_later(const Command& a, const Command& b) const;
  // Whether `ttl_ms`, counted from the execution of `from`, certainly or possibly lasts until that of `until`.
  bool must_last(const Command& from, std::int64_t ttl_ms, const Command& until) const;
  bool may_last(const Command& from, std::int64_t ttl_ms, const Command& until) const;

 private:
  enum class Is : std::uint8_t { kGone, kPerhaps, kThere };
  struct Made {
    const Command* by;
    const Effect* effect;
  };
  struct Remover : Made {
    bool is_sure;
  };
  struct Write : Made {
    std::vector<Remover> removers{};  // of each region, up to the first that is sure
  };
  struct Key {
    std::vector<Made> all;
    std::map<std::string, std::vector<Write>> slots;
  };

  void find_removers(const Key& key, Write& write) const;
  Is state_of(const Key& key, const Write& write, const Command& read) const;
  bool is_removed(const Write& write, const Command& read) const;

  // Times to live.
  std::int64_t first_expiry(const Made& time) const;
  std::int64_t last_expiry(const Made& time) const;
  bool renews_only(const Key& key, const Command& renewal, const Write& set) const;
  Is life_of_string(const Key& key, const Write& set, const Command& read) const;
  Is life_by_latest_ttl(const Key& key, const Write& set, const Command& read) const;
  Is life_by_longest_ttl(const Key& key, const Write& set, const Command& read) const;
  bool is_kept_alive(const Key& key, const Write& write, const Command& read) const;
  bool has_lapsed(const Key& key, const Write& write, const Command& read) const;

  // Each says what is wrong, or nothing.
  std::string judge(const Command& read) const;
  std::string judge_slot(const Key& key, const std::vector<Write>& writes, const Command& read,
                         std::optional<std::string> shown) const;
  std::string judge_additions(const Key& key, const std::vector<Write>& writes, const Command& read,
                              std::int64_t added) const;
  std::string judge_type(const Key& key, const Command& read) const;
  std::string judge_count(const Key& key, const Command& read) const;

  const World& world_;
  const std::vector<Command>& commands_;
  std::map<std::string, Key> keys_;
};

// Returns the command's words, region and time, for the report of a violation.
std::string described(const MergeTable::Command& command);

}  // namespace kv::sim

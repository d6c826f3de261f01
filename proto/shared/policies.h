// The policies, listed once: what becomes of concurrent writes to a key (docs/policies.md). Nodes, the command line with its
// help, and the simulator read this list; scripts/check_pages compares the manual with it.
//
// A new policy is an entry here, a file in node/resolution/ that policy.cc names, and a section in docs/policies.md.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace kv {

// Begins the stored keys of its buckets: a value never changes its meaning.
enum class PolicyKind : char {
  kLww = 'l',
  kSiblings = 's',
  kFww = 'f',
  kMax = 'x',
  kMin = 'n',
  kCounter = 'c',
  kRegister = 'r',
  kFlag = 'b',
  kSet = 't',  // of one element
  kMap = 'm',  // never of a value: each field has a policy of its own
  kCustom = 'u',
  kRedis = 'd',  // likewise: of the keys of Redis clients
  kStrict = 'p',
};

struct PolicyEntry {
  PolicyKind kind{};
  std::string_view name;
  std::string_view help;  // in `kv bucket --help`, after the name
  // In `kv explain`: why a reader is shown what it is shown.
  std::string_view why = "no write supersedes any of them";

  // One version stays, the greatest of a total order (node/resolution/policy.h).
  bool is_ordered = false;
  bool first_wins = false;  // a put where there is a value is refused
  // Each put may say when its value expires. A policy that takes numbers has one window for the whole
  // key instead, if its bucket has a TTL.
  bool values_expire = false;
  // Of several values readers are shown one; the next write supersedes the others, which were lost.
  bool shows_one = false;
  bool adds = false;  // a put adds a number to what is there: made twice, it counts twice
  // A put without a token leaves all that is there: made twice, its value is there twice.
  bool keeps_each = false;
  bool takes_numbers = false;  // and stores what they amount to, not what was put
  bool any_order = false;      // puts have the same result in whatever order they are made
  bool in_maps = false;        // a field of a map can have it
};

// In the order in which they are shown.
inline constexpr auto kPolicies = std::to_array<PolicyEntry>({
    {.kind = PolicyKind::kLww,
     .name = "lww",
     .help = "the last write wins, by time; the bucket \"default\" has this policy",
     .why = "the latest write, by time and then by dot",
     .is_ordered = true,
     .values_expire = true},
    {.kind = PolicyKind::kSiblings,
     .name = "siblings",
     .help = "all values are kept. A get returns them, and a put with its token\n"
             "replaces them. At most 100 values, and 4 MiB together",
     .values_expire = true,
     .keeps_each = true,
     .any_order = true},
    {.kind = PolicyKind::kFww,
     .name = "fww",
     .help = "the first write wins; a put is rejected (8) if there is a value",
     .why = "the earliest of the writes that none supersedes",
     .first_wins = true,
     .values_expire = true,
     .shows_one = true},
    {.kind = PolicyKind::kMax,
     .name = "max",
     .help = "the greatest of the decimal numbers that were put",
     .why = "the greatest number of those that no write supersedes",
     .takes_numbers = true,
     .any_order = true},
    {.kind = PolicyKind::kMin,
     .name = "min",
     .help = "the smallest of the decimal numbers that were put",
     .why = "the smallest number of those that no write supersedes",
     .takes_numbers = true,
     .any_order = true},
    {.kind = PolicyKind::kCounter,
     .name = "counter",
     .help = "the sum of what was added; see kv incr --help",
     .why = "the sum of what each actor has added",
     .adds = true,
     .takes_numbers = true,
     .any_order = true,
     .in_maps = true},
    {.kind = PolicyKind::kRegister,
     .name = "register",
     .help = "the latest value; a delete spares writes that it has not seen",
     .values_expire = true,
     .shows_one = true,
     .in_maps = true},
    {.kind = PolicyKind::kFlag,
     .name = "flag",
     .help = "\"true\" or \"false\", by put; of concurrent ones, true",
     .values_expire = true,
     .in_maps = true},
    {.kind = PolicyKind::kSet,
     .name = "set",
     .help = "sets of elements; adding wins; see kv set --help",
     .values_expire = true,
     .in_maps = true},
    {.kind = PolicyKind::kMap,
     .name = "map",
     .help = "maps of registers, counters, flags and sets; see kv map --help",
     .values_expire = true},
    {.kind = PolicyKind::kCustom,
     .name = "custom",
     .help = "merged by a Lua function that you write",
     .values_expire = true,
     .any_order = true},
    {.kind = PolicyKind::kRedis,
     .name = "redis",
     .help = "a database of Redis clients; nodes create these themselves"},
    {.kind = PolicyKind::kStrict,
     .name = "strict",
     .help = "a majority decides each key: locks, compare-and-set, and numbers\n"
             "that never repeat. Without a majority it fails; see kv lock --help",
     .why = "the proposal with the latest ballot; a get has a majority confirm it",
     .is_ordered = true,
     .values_expire = true},
});

constexpr const PolicyEntry* find_policy_entry(std::string_view name) {
  for (const PolicyEntry& entry : kPolicies)
    if (entry.name == name) return &entry;
  return nullptr;
}

// For clients: a newer node may know a policy that is not listed here, of which nothing is said.
constexpr PolicyEntry policy_named(std::string_view name) {
  const PolicyEntry* entry = find_policy_entry(name);
  return entry == nullptr ? PolicyEntry{} : *entry;
}

// The names of those that have the property, or of all: policies_that(&PolicyEntry::in_maps).
inline std::vector<std::string> policies_that(bool PolicyEntry::*property = nullptr) {
  std::vector<std::string> names;
  for (const PolicyEntry& entry : kPolicies)
    if (property == nullptr || entry.*property) names.emplace_back(entry.name);
  return names;
}

// For a sentence: "counter, register and set".
inline std::string enumerated(const std::vector<std::string>& names) {
  std::string words;
  for (std::size_t i = 0; i < names.size(); ++i)
    words += (i == 0 ? "" : i + 1 < names.size() ? ", " : " and ") + names[i];
  return words;
}

}  // namespace kv

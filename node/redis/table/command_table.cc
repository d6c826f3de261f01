#include "node/redis/table/command_table.h"

#include <algorithm>
#include <array>

#include "absl/strings/ascii.h"
#include "node/base/check.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"
#include "node/redis/table/connection_commands.h"

namespace kv::redis {
namespace {

using Movable = KeyPositions::Movable;

std::vector<Command> connection_commands() {
#define KV_ROW(handler, ...) Command(__VA_ARGS__),
  return {KV_REDIS_CONNECTION_COMMANDS(KV_ROW)};
#undef KV_ROW
}

std::vector<Command> coordinator_commands() {
  return {
      {kExec, -3, kWrite | kCompound | kUndeclaredKeys, {Permission::kKeys}},
      {kEval, -4, kWrite | kCompound | kUndeclaredKeys, {Permission::kKeys}},
      {kFlush, 2, kWrite | kFreesSpace | kCompound | kUndeclaredKeys, {Permission::kKeys}},
      {kListKeys, -3, kRead | kUndeclaredKeys, {Permission::kDatabase}},
      {kCountKeys, 3, kRead | kUndeclaredKeys, {Permission::kDatabase}},
      {kCountBytes, 2, kPrimaryRead | kPreauthorized, {Permission::kAnyUser}},
      {kReadClock, 2, kRead, {Permission::kAdmin}},
      {kCountOnDisk, -2, kPrimaryRead | kPreauthorized, {Permission::kAnyUser}},
  };
}

// A hash table with open addressing: every command is looked up several times on its way.
class NameIndex {
 public:
  explicit NameIndex(const std::vector<Command>& commands) {
    KV_CHECK(commands.size() <= kSlots / 2, "most slots stay empty");
    for (const Command& command : commands) {
      const Command*& slot = slots_[slot_of(command.name)];
      KV_CHECK(slot == nullptr, "a command has one row");
      slot = &command;
    }
  }

  const Command* find(std::string_view name) const { return slots_[slot_of(name)]; }

 private:
  static constexpr std::size_t kSlots = 2048;

  // The name's slot, or the empty one that it would get.
  std::size_t slot_of(std::string_view name) const {
    std::size_t hash = 0;
    for (const char letter : name) hash = hash * 31 + static_cast<unsigned char>(letter);
    while (slots_[hash % kSlots] != nullptr && slots_[hash % kSlots]->name != name) ++hash;
    return hash % kSlots;
  }

  std::array<const Command*, kSlots> slots_{};
};

// Whether one of the arguments from args[first] on is one of the words.
bool has_any_word(const Args& args, std::size_t first,
                  std::initializer_list<std::string_view> words) {
  for (std::size_t i = first; i < args.size(); ++i)
    for (const std::string_view word : words)
      if (is_word(args[i], word)) return true;
  return false;
}

}  // namespace

Command::Command(std::string_view its_name, int its_arity, Flags its_flags, Run function,
                 std::string_view its_event)
    : Command(its_name, its_arity, its_flags, nullptr, kOneKey, its_event, function) {}

Command::Command(std::string_view its_name, int its_arity, Flags its_flags, RunMultiKey function,
                 KeyPositions its_keys, std::string_view its_event, Run single_key)
    : name(its_name),
      arity(its_arity),
      flags(its_flags | kUsesDatabase | kAllowedInScripts),
      permission{Permission::kKeys},
      keys(its_keys),
      event(its_event),
      run(single_key),
      run_multi_key(function) {}

Command::Command(std::string_view its_name, int its_arity, Flags its_flags,
                 Permission its_permission, KeyPositions its_keys)
    : name(its_name),
      arity(its_arity),
      flags(its_flags),
      permission(its_permission),
      keys(its_keys) {}

const std::vector<Command>& all_commands() {
  static const std::vector<Command> table = [] {
    std::vector<Command> rows;
    for (const auto part : {bitmap_commands,       connection_commands,
                            coordinator_commands,  dump_commands,
                            geo_commands,          hash_commands,
                            hyperloglog_commands,  key_commands,
                            lcs_commands,          list_commands,
                            move_commands,         multi_sorted_set_commands,
                            multi_stream_commands, multi_string_and_set_commands,
                            set_commands,          sort_commands,
                            sorted_set_commands,   stream_commands,
                            stream_group_commands, string_commands,
                            field_ttl_commands}) {
      const std::vector<Command> more = part();
      rows.insert(rows.end(), more.begin(), more.end());
    }
    std::sort(rows.begin(), rows.end(),
              [](const Command& a, const Command& b) { return a.name < b.name; });
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i].number = i;
    return rows;
  }();
  return table;
}

const std::vector<std::string_view>& command_names() {
  static const std::vector<std::string_view> of_clients = [] {
    std::vector<std::string_view> found;
    for (const Command& command : all_commands())
      if (absl::ascii_isupper(static_cast<unsigned char>(command.name.front())))
        found.push_back(command.name);
    return found;
  }();
  return of_clients;
}

const Command* find_command(std::string_view name) {
  static const NameIndex by_name(all_commands());
  return by_name.find(name);
}

bool fits(int arity, std::size_t args) {
  const auto count = static_cast<int>(args);
  return arity < 0 ? count >= -arity : count == arity;
}

Flags flags_of(const Args& args) {
  const Command* command = find_command(args.front());
  if (command == nullptr) return 0;
  Flags flags = command->flags;
  if (command->has(kKeyPatterns) && has_any_word(args, 1, {"BY", "GET"})) flags |= kUndeclaredKeys;
  if (command->keys.movable == Movable::kAfterStore &&
      !has_any_word(args, 1, {"STORE", "STOREDIST"}))
    flags = (flags & ~kWrite) | kRead;
  return flags;
}

std::vector<std::string> keys_in(const Args& args) {
  const Command* command = find_command(args.front());
  if (command == nullptr) return {};
  const KeyPositions& positions = command->keys;
  std::vector<std::string> keys;
  const auto size = static_cast<int>(args.size());
  const int last = positions.last < 0 ? size + positions.last : std::min(positions.last, size - 1);
  for (int i = positions.first; positions.step > 0 && i <= last; i += positions.step)
    keys.push_back(args[static_cast<std::size_t>(i)]);
  if (positions.movable == Movable::kCountFirst || positions.movable == Movable::kCountSecond) {
    const std::size_t at = positions.movable == Movable::kCountFirst ? 1 : 2;
    const std::int64_t count = at < args.size() ? to_number(args[at]).value_or(0) : 0;
    for (std::size_t i = at + 1; i < args.size() && static_cast<std::int64_t>(i - at) <= count; ++i)
      keys.push_back(args[i]);
  } else if (positions.movable == Movable::kAfterStore) {
    for (std::size_t i = 2; i + 1 < args.size(); ++i) {
      if (!is_word(args[i], "STORE") && !is_word(args[i], "STOREDIST")) continue;
      keys.resize(1);  // the last one counts
      keys.push_back(args[++i]);
    }
  } else if (positions.movable == Movable::kAfterStreams) {
    auto streams = args.begin();
    // A group or a consumer may be named "streams".
    while (streams != args.end() && !is_word(*streams, "STREAMS"))
      streams += is_word(*streams, "GROUP") && args.end() - streams > 2 ? 3 : 1;
    if (streams != args.end())
      keys.assign(streams + 1, streams + 1 + (args.end() - streams - 1) / 2);
  }
  return keys;
}

bool writes_key(const Args& args, std::size_t place) {
  const Command* command = find_command(args.front());
  return command != nullptr && command->has(kWrite) &&
         !command->has(place == 0 ? kReadsFirstKey : kWritesFirstKey);
}

}  // namespace kv::redis

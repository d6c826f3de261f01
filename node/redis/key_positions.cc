#include "node/redis/key_positions.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "node/redis/commands.h"
#include "node/redis/several.h"

namespace kv::redis {
namespace {

using Names = std::initializer_list<std::string_view>;

bool is_one_of(std::string_view command, Names names) {
  return std::find(names.begin(), names.end(), command) != names.end();
}

// The argument that says how many keys follow it; 0: none does.
std::size_t place_of_count(std::string_view command) {
  if (is_one_of(command,
                {"SINTERCARD", "ZINTER", "ZUNION", "ZDIFF", "ZINTERCARD", "LMPOP", "ZMPOP"}))
    return 1;
  if (is_one_of(command, {"ZINTERSTORE", "ZUNIONSTORE", "ZDIFFSTORE", "BLMPOP", "BZMPOP", "EVAL",
                          "EVALSHA", "EVAL_RO", "EVALSHA_RO"}))
    return 2;
  return 0;
}

}  // namespace

KeyPositions key_positions(std::string_view command) {
  if (is_one_of(command, {"XREAD", "XREADGROUP"})) return {0, 0, 0, true};
  if (is_one_of(command, {"ZINTERSTORE", "ZUNIONSTORE", "ZDIFFSTORE"})) return {1, 1, 1, true};
  if (place_of_count(command) > 0) return {0, 0, 0, true};
  if (may_store(command)) return {1, 1, 1, true};
  if (command == "SORT_RO") return {1, 1, 1};
  if (is_one_of(command, {"XGROUP", "XINFO", "OBJECT", "MEMORY"})) return {2, 2, 1};
  if (command == "BITOP") return {2, -1, 1};
  if (is_one_of(command, {"MSET", "MSETNX"})) return {1, -1, 2};
  if (is_one_of(command, {"BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX"})) return {1, -2, 1};
  if (is_one_of(command, {"RENAME", "RENAMENX", "COPY", "LMOVE", "RPOPLPUSH", "BLMOVE",
                          "BRPOPLPUSH", "SMOVE", "LCS", "ZRANGESTORE", "GEOSEARCHSTORE"}))
    return {1, 2, 1};
  const bool has_many = command == "WATCH" ||
                        std::any_of(several_keys().begin(), several_keys().end(),
                                    [&](const SeveralKeys& each) { return each.name == command; });
  if (has_many) return {1, -1, 1};
  return command == "MOVE" || find_command(command) != nullptr ? KeyPositions{1, 1, 1}
                                                               : KeyPositions{};
}

std::vector<std::string> keys_in(const Args& args) {
  const std::string& command = args.front();
  const KeyPositions positions = key_positions(command);
  std::vector<std::string> keys;
  const auto size = static_cast<int>(args.size());
  const int last = positions.last < 0 ? size + positions.last : std::min(positions.last, size - 1);
  for (int i = positions.first; positions.step > 0 && i <= last; i += positions.step)
    keys.push_back(args[static_cast<std::size_t>(i)]);
  if (!positions.has_others) return keys;
  if (const std::size_t at = place_of_count(command); at > 0) {
    const std::int64_t count = at < args.size() ? to_number(args[at]).value_or(0) : 0;
    for (std::size_t i = at + 1; i < args.size() && static_cast<std::int64_t>(i - at) <= count; ++i)
      keys.push_back(args[i]);
  } else if (may_store(command)) {
    for (std::size_t i = 2; i + 1 < args.size(); ++i) {
      if (!is_word(args[i], "STORE") && !is_word(args[i], "STOREDIST")) continue;
      keys.resize(1);  // the last one counts
      keys.push_back(args[++i]);
    }
  } else {
    const auto streams = std::find_if(
        args.begin(), args.end(), [](const std::string& word) { return is_word(word, "STREAMS"); });
    if (streams != args.end())
      keys.assign(streams + 1, streams + 1 + (args.end() - streams - 1) / 2);
  }
  return keys;
}

bool writes_key(const Args& args, std::size_t place) {
  const std::string& name = args[0];
  if (is_one_of(name, {"EVAL", "EVALSHA", "MOVE"})) return true;
  if (name == "COPY" || may_store(name)) return place > 0;
  if (name.ends_with("STORE") || is_one_of(name, {"BITOP", "PFMERGE"})) return place == 0;
  return !only_reads(use_of(args));
}

}  // namespace kv::redis

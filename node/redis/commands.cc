#include "node/redis/commands.h"

#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"

namespace kv::redis {
namespace {

const std::map<std::string_view, const Command*>& all() {
  static const std::map<std::string_view, const Command*> commands = [] {
    std::map<std::string_view, const Command*> by_name;
    for (const auto* group :
         {&strings(), &bitmaps(), &hyperloglogs(), &keys(), &hashes(), &lists(), &sets(),
          &sorted_sets(), &places(), &streams(), &stream_groups(), &dumps()})
      for (const Command& command : *group) by_name.emplace(command.name, &command);
    return by_name;
  }();
  return commands;
}

}  // namespace

const Command* find_command(std::string_view name) {
  const auto it = all().find(name);
  return it == all().end() ? nullptr : it->second;
}

std::vector<std::string_view> command_names() {
  std::vector<std::string_view> names;
  for (const auto& [name, command] : all())
    if (absl::ascii_isupper(static_cast<unsigned char>(name.front()))) names.push_back(name);
  return names;
}

bool fits(int arity, std::size_t args) {
  const auto count = static_cast<int>(args);
  return arity < 0 ? count >= -arity : count == arity;
}

RedisReply check_arity(const Command& command, const Args& args) {
  return fits(command.arity, args.size()) ? RedisReply{} : wrong_number_of_arguments(command.name);
}

Use use_of(const Command& command, const Args& args) {
  const bool decides = command.name == "SET" && args.size() > 3 &&
                       std::any_of(args.begin() + 3, args.end(), [](const std::string& word) {
                         return is_word(word, "NX") || is_word(word, "XX") || is_word(word, "GET");
                       });
  return decides ? Use::kDecides : command.use;
}

bool may_take_long(const Args& args) {
  const Command* command = find_command(args.front());
  const auto is_among = [command](const std::vector<Command>& commands) {
    return std::any_of(commands.begin(), commands.end(),
                       [&](const Command& each) { return &each == command; });
  };
  return !is_among(strings()) && !is_among(bitmaps()) && !is_among(hyperloglogs());
}

}  // namespace kv::redis

#include "node/redis/key_events.h"

#include <algorithm>
#include <array>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/redis/hashes/field_words.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::redis::key_events {
namespace {

constexpr std::string_view kOrder = "g$lshzxetdKEmn";  // Redis shows them so
constexpr std::string_view kInA = "g$lshzxetd";

bool begins_with(std::string_view text, std::initializer_list<std::string_view> beginnings) {
  return std::any_of(beginnings.begin(), beginnings.end(),
                     [&](std::string_view each) { return text.starts_with(each); });
}

// Empty: nobody is told.
std::string event_of(const Command* command) {
  if (command == nullptr || command->has(kNoEvent)) return "";
  return absl::AsciiStrToLower(
      std::string(command->event.empty() ? command->name : command->event));
}

std::string name_of(const Args& args, const Args& whole) {
  const std::string& command = args.front();
  // A key that is written as a whole: only the client's command says what for.
  if (command == kFill && find_multi_key(whole) != nullptr) return event_of(find_multi_key(whole));
  if (command == kFill && args.at(2) == "list" && args.at(3) == kFromItself) return "sortstore";
  if (command == kChangeGroup) return "xgroup-" + absl::AsciiStrToLower(args.at(2));
  if (command == kRemoveReserved)
    return whole.size() > 3 && is_word(whole[3], "LEFT") ? "lpop" : "rpop";
  if (command == "GETEX") return is_word(args.back(), "PERSIST") ? "persist" : "expire";
  if (command == "DEL" && whole.front().starts_with("RENAME")) return "rename_from";
  return event_of(find_command(command));
}

}  // namespace

// A pattern such as * does not ask for events, but gets those that others have asked for.
Wanted wanted_by(std::string_view channel) {
  if (!channel.starts_with("__key")) return Wanted::kNothing;
  const bool is_about_ends =
      channel.starts_with("__keyevent@") &&
      (channel.ends_with(":expired") || channel.ends_with(":del") || channel.ends_with(":evicted"));
  return is_about_ends ? Wanted::kEnds : Wanted::kEverything;
}

std::vector<std::string> names(const Args& args, const Args& whole, const RedisReply& reply,
                               bool is_there) {
  const std::string name = name_of(args, whole);
  // They write what is there already once more.
  const bool adds_only = name == "sadd" || name == "pfadd";
  if (name.empty() || (adds_only && reply.kind == RedisReply::Kind::kNumber && reply.number == 0))
    return {};
  if (name == "rename_from" || name == kEvicted) return {name};
  if (name == "hexpire") {
    std::vector<std::string> events = field_events(args, reply);
    if (!is_there) events.emplace_back(kDeleted);
    return events;
  }
  const bool only_deletes = begins_with(name, {"del", "expire", "set"});
  if (!is_there)
    return only_deletes ? std::vector<std::string>{kDeleted}
                        : std::vector{name, std::string(kDeleted)};
  std::vector<std::string> all{name};
  const bool gives_time =
      args.front().ends_with("SETEX") ||
      (args.front() == "SET" && std::any_of(args.begin() + 3, args.end(), [](const auto& word) {
         return is_word(word, "EX") || is_word(word, "PX") || is_word(word, "EXAT") ||
                is_word(word, "PXAT");
       }));
  if (gives_time) all.emplace_back("expire");
  return all;
}

std::string encode(const Event& event) {
  return absl::StrCat(event.database, " ", event.name, " ", event.key);
}

Event decode(std::string_view text) {
  const std::size_t name = text.find(' ');
  const std::size_t key = name == std::string_view::npos ? name : text.find(' ', name + 1);
  if (key == std::string_view::npos || key == name + 1) return {};
  return {std::string(text.substr(0, name)), std::string(text.substr(name + 1, key - name - 1)),
          std::string(text.substr(key + 1))};
}

char Classes::class_of(std::string_view name) {
  if (name == kExpired) return 'x';
  if (name == kEvicted) return 'e';
  if (begins_with(name, {"del", "expire", "persist", "rename", "copy", "move", "restore"}))
    return 'g';
  if (begins_with(name, {"set", "append", "incr", "pf"})) return '$';
  if (begins_with(name, {"l", "r", "sort"})) return 'l';
  if (begins_with(name, {"z", "geo"})) return 'z';
  return name.front() == 'x' ? 't' : name.front();  // streams, hashes and sets
}

bool Classes::set(std::string_view letters) {
  std::string all;
  for (const char letter : letters) {
    if (letter != 'A' && kOrder.find(letter) == std::string_view::npos) return false;
    letter == 'A' ? all.append(kInA) : all.append(1, letter);
  }
  letters_ = std::move(all);
  return true;
}

std::string Classes::letters() const {
  const bool is_all =
      std::all_of(kInA.begin(), kInA.end(), [this](char letter) { return has(letter); });
  std::string shown = is_all ? "A" : "";
  for (const char letter : kOrder)
    if (has(letter) && !(is_all && kInA.find(letter) != std::string_view::npos)) shown += letter;
  return shown;
}

}  // namespace kv::redis::key_events

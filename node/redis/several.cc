#include "node/redis/several.h"

#include <algorithm>
#include <map>

#include "node/redis/exec.h"
#include "node/redis/scripts.h"

namespace kv::redis {

const std::vector<SeveralKeys>& several_keys() {
  static const std::vector<SeveralKeys> all = [] {
    std::vector<SeveralKeys> joined = several_strings_and_sets();
    for (const auto& more :
         {several_bitmaps(), several_hyperloglogs(), several_lcs(), several_moves(),
          several_places(), several_sorted(), several_sorts(), several_streams()})
      joined.insert(joined.end(), more.begin(), more.end());
    return joined;
  }();
  return all;
}

const SeveralKeys* find_several(const Args& args) {
  static const auto by_name = [] {
    std::map<std::string_view, const SeveralKeys*> names;
    for (const SeveralKeys& each : several_keys()) names.emplace(each.name, &each);
    return names;
  }();
  const auto it = by_name.find(args.front());
  if (it == by_name.end() || (args.size() == 2 && find_command(args.front()) != nullptr))
    return nullptr;
  return it->second;
}

bool may_store(std::string_view command) {
  return command == "SORT" || command == "GEORADIUS" || command == "GEORADIUSBYMEMBER";
}

bool stores(const Args& args) {
  return std::any_of(args.begin() + 1, args.end(), [](const std::string& word) {
    return is_word(word, "STORE") || is_word(word, "STOREDIST");
  });
}

bool waits(const Args& args) {
  const SeveralKeys* several = find_several(args);
  if (several == nullptr || !several->waits || !fits(several->arity, args.size())) return false;
  Waiting waiting;
  return !read_waiting(args, waiting).is_error() && waiting.waits;
}

bool is_about_several(const Args& args, bool is_whole_database) {
  return args.front() == kExec || args.front() == kEval || args.front() == kFlush ||
         (is_whole_database && find_several(args) != nullptr);
}

Use use_of(const Args& args) {
  if (args.front() == kExec || args.front() == kEval) return Use::kDecides;
  if (args.front() == kFlush) return Use::kWrites;
  if (const Command* command = find_command(args.front()); command != nullptr)
    return use_of(*command, args);
  const SeveralKeys* several = find_several(args);
  if (several == nullptr) return Use::kReads;
  return may_store(args.front()) && !stores(args) ? Use::kReads : several->use;
}

}  // namespace kv::redis

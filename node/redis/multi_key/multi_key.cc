#include "node/redis/multi_key/multi_key.h"

#include <cstddef>
#include <utility>

#include "proto/shared/hash_slot.h"

namespace kv::redis {

const Command* find_multi_key(const Args& args) {
  const Command* command = find_command(args.front());
  return command != nullptr && command->is_multi_key(args.size()) ? command : nullptr;
}

bool waits(const Args& args) {
  const Command* several = find_multi_key(args);
  if (several == nullptr || !several->has(kBlocking) || !fits(several->arity, args.size()))
    return false;
  Waiting waiting;
  return !read_waiting(args, waiting).is_error() && waiting.waits;
}

bool is_multi_key(const Args& args) {
  const Command* command = find_command(args.front());
  return command != nullptr && (command->has(kCompound) || command->is_multi_key(args.size()));
}

std::string routing_key(const Args& args) {
  const Command* command = find_multi_key(args);
  if (command == nullptr || command->keys.first == 1) return args.at(1);
  const std::vector<std::string> keys = keys_in(args);
  return keys.empty() ? args.at(1) : keys.front();
}

std::optional<std::vector<std::string>> keys_to_place(const Args& args) {
  std::vector<std::string> keys = keys_in(args);
  if (!has_flag(args, kKeyPatterns)) return keys;
  for (std::size_t i = 2; i + 1 < args.size(); ++i) {
    if (!is_word(args[i], "BY") && !is_word(args[i], "GET")) continue;
    const std::size_t star = args[i + 1].find('*');
    if (star == std::string::npos) continue;
    std::string prefix = args[i + 1].substr(0, star);
    if (hash_tag(prefix).size() == prefix.size()) return std::nullopt;
    keys.push_back(std::move(prefix));
  }
  return keys;
}

}  // namespace kv::redis

#include "node/redis/multi_key/multi_key.h"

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

bool is_multi_key(const Args& args, bool is_whole_database) {
  const Command* command = find_command(args.front());
  return command != nullptr &&
         (command->has(kCompound) || (is_whole_database && command->is_multi_key(args.size())));
}

}  // namespace kv::redis

// OBJECT and MEMORY USAGE (node/redis/generic/key_info.h), and the errors for their malformed forms.
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/redis/generic/key_info.h"
#include "node/redis/table/arguments.h"

namespace kv {

void handle_object(RedisClient& client, const redis::Args& args, const RedisCalls::Done& done) {
  if (!redis::is_key_info(args))
    return done(no_such_subcommand(args, {"ENCODING", "IDLETIME", "REFCOUNT", "FREQ"}));
  redis::run_key_info(client.calls().runner(client.database().bucket()), args, done);
}

void handle_memory(RedisClient& client, const redis::Args& args, const RedisCalls::Done& done) {
  if (redis::is_key_info(args))
    return redis::run_key_info(client.calls().runner(client.database().bucket()), args, done);
  if (!redis::is_word(args[1], "USAGE") || args.size() < 3)
    return done(no_such_subcommand(args, {"USAGE"}));
  const bool has_samples = args.size() == 5 && redis::is_word(args[3], "SAMPLES");
  done(has_samples ? redis::not_a_number() : redis::syntax_error());
}

}  // namespace kv

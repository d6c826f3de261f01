// The rows of the command table (command_table.h) that a client's connection handles: the member of
// RedisClient, then name, arity, flags, permission and keys. They are here because scripts ask the
// table too.
#pragma once

// clang-format off
#define KV_REDIS_CONNECTION_COMMANDS(X) \
  X(acl, "ACL", -2, 0, {Permission::kAdmin, "WHOAMI HELP"}) \
  X(asking, "ASKING", 1, kUnmetered, {Permission::kAnyUser}) \
  X(auth, "AUTH", -2, kNoAuth | kUnmetered, {Permission::kAnyUser}) \
  X(client, "CLIENT", -2, kUnmetered, {Permission::kAnyUser, "KILL PAUSE UNPAUSE"}) \
  X(cluster, "CLUSTER", -2, kUnmetered, {Permission::kAnyUser}) \
  X(command, "COMMAND", -1, 0, {Permission::kAnyUser}) \
  X(config, "CONFIG", -2, 0, {Permission::kAdmin, "GET HELP"}) \
  X(dbsize, "DBSIZE", 1, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(discard, "DISCARD", 1, kNotQueued | kUnmetered, {Permission::kAnyUser}) \
  X(echo, "ECHO", 2, kAllowedInScripts, {Permission::kAnyUser}) \
  X(eval, "EVAL", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(eval, "EVALSHA", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(eval, "EVALSHA_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(eval, "EVAL_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(exec, "EXEC", 1, kWrite | kNotQueued, {Permission::kAnyUser}) \
  X(fcall, "FCALL", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(fcall, "FCALL_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(flushall, "FLUSHALL", -1, kWrite | kFreesSpace | kUsesDatabase, {Permission::kAllDatabases}) \
  X(flushdb, "FLUSHDB", -1, kWrite | kFreesSpace | kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(function, "FUNCTION", -2, 0, {Permission::kAdmin, "LIST DUMP STATS HELP"}) \
  X(hello, "HELLO", -1, kNoAuth | kUnmetered, {Permission::kAnyUser}) \
  X(info, "INFO", -1, 0, {Permission::kAnyUser}) \
  X(keys, "KEYS", 2, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kMatchingKeys}) \
  X(latency, "LATENCY", -2, 0, {Permission::kAdmin, "HELP"}) \
  X(memory, "MEMORY", -2, kUsesDatabase, {Permission::kKeys}, kKeyOfSubcommand) \
  X(modules, "MODULE", -2, 0, {Permission::kAnyUser}) \
  X(monitor, "MONITOR", 1, 0, {Permission::kAdmin}) \
  X(move, "MOVE", 3, kWrite | kUsesDatabase, {Permission::kKeys}, kOneKey) \
  X(multi, "MULTI", 1, kNotQueued | kUnmetered, {Permission::kAnyUser}) \
  X(object, "OBJECT", -2, kUsesDatabase, {Permission::kKeys}, kKeyOfSubcommand) \
  X(ping, "PING", -1, kAllowedInScripts | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(subscribe, "PSUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(publish, "PUBLISH", 3, kWrite | kAllowedInScripts, {Permission::kPublish}) \
  X(pubsub, "PUBSUB", -2, 0, {Permission::kChannels}) \
  X(unsubscribe, "PUNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(quit, "QUIT", -1, kNoAuth | kNotQueued | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(randomkey, "RANDOMKEY", 1, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(read_only, "READONLY", 1, kUnmetered, {Permission::kAnyUser}) \
  X(read_only, "READWRITE", 1, kUnmetered, {Permission::kAnyUser}) \
  X(reset, "RESET", 1, kNoAuth | kNotQueued | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(role, "ROLE", 1, kUnmetered, {Permission::kAnyUser}) \
  X(scan, "SCAN", -2, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kMatchingKeys}) \
  X(script, "SCRIPT", -2, 0, {Permission::kAdmin, "LOAD EXISTS HELP"}) \
  X(select, "SELECT", 2, kUnmetered, {Permission::kAnyUser}) \
  X(sentinel, "SENTINEL", -2, kUnmetered, {Permission::kAnyUser}) \
  X(slowlog, "SLOWLOG", -2, 0, {Permission::kAdmin, "HELP"}) \
  X(publish, "SPUBLISH", 3, kWrite | kAllowedInScripts, {Permission::kPublish}) \
  X(subscribe, "SSUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(subscribe, "SUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(unsubscribe, "SUNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(time, "TIME", 1, kAllowedInScripts, {Permission::kAnyUser}) \
  X(unsubscribe, "UNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(unwatch, "UNWATCH", 1, kUnmetered, {Permission::kAnyUser}) \
  X(wait, "WAIT", 3, kUsesDatabase | kBlocking, {Permission::kAnyUser}) \
  X(wait, "WAITAOF", 4, kUsesDatabase | kBlocking, {Permission::kAnyUser}) \
  X(watch, "WATCH", -2, kUsesDatabase, {Permission::kKeys}, kOnlyKeys)
// clang-format on

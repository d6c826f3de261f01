// The rows of the command table (command_table.h) for the commands that a client's connection
// executes itself. They are in this layer because scripts consult the table too.
//
// A row gives the handler, then the command's name, arity, flags, permission and key positions.
// node/api/resp/commands/handlers.h declares the handlers from these rows, and states their contract.
#pragma once

// clang-format off
#define KV_REDIS_CONNECTION_COMMANDS(X) \
  X(handle_acl, "ACL", -2, 0, {Permission::kAdmin, "WHOAMI HELP"}) \
  X(handle_asking, "ASKING", 1, kUnmetered, {Permission::kAnyUser}) \
  X(handle_auth, "AUTH", -2, kNoAuth | kUnmetered, {Permission::kAnyUser}) \
  X(handle_client, "CLIENT", -2, kUnmetered, {Permission::kAnyUser, "KILL PAUSE UNPAUSE"}) \
  X(handle_cluster, "CLUSTER", -2, kUnmetered, {Permission::kAnyUser}) \
  X(handle_command, "COMMAND", -1, 0, {Permission::kAnyUser}) \
  X(handle_config, "CONFIG", -2, 0, {Permission::kAdmin, "GET HELP"}) \
  X(handle_dbsize, "DBSIZE", 1, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(handle_discard, "DISCARD", 1, kNotQueued | kUnmetered, {Permission::kAnyUser}) \
  X(handle_echo, "ECHO", 2, kAllowedInScripts, {Permission::kAnyUser}) \
  X(handle_eval, "EVAL", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_eval, "EVALSHA", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_eval, "EVALSHA_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_eval, "EVAL_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_exec, "EXEC", 1, kWrite | kNotQueued, {Permission::kAnyUser}) \
  X(handle_fcall, "FCALL", -3, kWrite | kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_fcall, "FCALL_RO", -3, kUsesDatabase, {Permission::kKeys}, kWordAndCountedKeys) \
  X(handle_flushall, "FLUSHALL", -1, kWrite | kFreesSpace | kUsesDatabase, {Permission::kAllDatabases}) \
  X(handle_flushdb, "FLUSHDB", -1, kWrite | kFreesSpace | kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(handle_function, "FUNCTION", -2, 0, {Permission::kAdmin, "LIST DUMP STATS HELP"}) \
  X(handle_hello, "HELLO", -1, kNoAuth | kUnmetered, {Permission::kAnyUser}) \
  X(handle_info, "INFO", -1, 0, {Permission::kAnyUser}) \
  X(handle_keys, "KEYS", 2, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kMatchingKeys}) \
  X(handle_latency, "LATENCY", -2, 0, {Permission::kAdmin, "HELP"}) \
  X(handle_memory, "MEMORY", -2, kUsesDatabase, {Permission::kKeys}, kKeyOfSubcommand) \
  X(handle_module, "MODULE", -2, 0, {Permission::kAnyUser}) \
  X(handle_monitor, "MONITOR", 1, 0, {Permission::kAdmin}) \
  X(handle_move, "MOVE", 3, kWrite | kUsesDatabase, {Permission::kKeys}, kOneKey) \
  X(handle_multi, "MULTI", 1, kNotQueued | kUnmetered, {Permission::kAnyUser}) \
  X(handle_object, "OBJECT", -2, kUsesDatabase, {Permission::kKeys}, kKeyOfSubcommand) \
  X(handle_ping, "PING", -1, kAllowedInScripts | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_subscribe, "PSUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(handle_publish, "PUBLISH", 3, kWrite | kAllowedInScripts, {Permission::kPublish}) \
  X(handle_pubsub, "PUBSUB", -2, 0, {Permission::kChannels}) \
  X(handle_unsubscribe, "PUNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_quit, "QUIT", -1, kNoAuth | kNotQueued | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_randomkey, "RANDOMKEY", 1, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kDatabase}) \
  X(handle_read_only, "READONLY", 1, kUnmetered, {Permission::kAnyUser}) \
  X(handle_read_only, "READWRITE", 1, kUnmetered, {Permission::kAnyUser}) \
  X(handle_reset, "RESET", 1, kNoAuth | kNotQueued | kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_role, "ROLE", 1, kUnmetered, {Permission::kAnyUser}) \
  X(handle_scan, "SCAN", -2, kUsesDatabase | kAllKeys | kAllowedInScripts, {Permission::kMatchingKeys}) \
  X(handle_script, "SCRIPT", -2, 0, {Permission::kAdmin, "LOAD EXISTS HELP"}) \
  X(handle_select, "SELECT", 2, kUnmetered, {Permission::kAnyUser}) \
  X(handle_sentinel, "SENTINEL", -2, kUnmetered, {Permission::kAnyUser}) \
  X(handle_slowlog, "SLOWLOG", -2, 0, {Permission::kAdmin, "HELP"}) \
  X(handle_publish, "SPUBLISH", 3, kWrite | kAllowedInScripts, {Permission::kPublish}) \
  X(handle_subscribe, "SSUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(handle_subscribe, "SUBSCRIBE", -2, kAllowedSubscribed, {Permission::kSubscribe}) \
  X(handle_unsubscribe, "SUNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_time, "TIME", 1, kAllowedInScripts, {Permission::kAnyUser}) \
  X(handle_unsubscribe, "UNSUBSCRIBE", -1, kAllowedSubscribed | kUnmetered, {Permission::kAnyUser}) \
  X(handle_unwatch, "UNWATCH", 1, kUnmetered, {Permission::kAnyUser}) \
  X(handle_wait, "WAIT", 3, kUsesDatabase | kBlocking, {Permission::kAnyUser}) \
  X(handle_wait, "WAITAOF", 4, kUsesDatabase | kBlocking, {Permission::kAnyUser}) \
  X(handle_watch, "WATCH", -2, kUsesDatabase, {Permission::kKeys}, kOnlyKeys)
// clang-format on

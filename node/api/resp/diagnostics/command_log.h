// Records the commands of clients for SLOWLOG, LATENCY and MONITOR.
#pragma once

#include <cstddef>
#include <span>

#include "node/api/resp/client.h"
#include "node/api/resp/diagnostics/command_counts.h"
#include "node/api/resp/diagnostics/sent_commands.h"
#include "node/redis/table/arguments.h"

namespace kv {

// Adds the slow commands of a pipeline to the slow log, and the slowest one to the latency history.
// samples[i] is the timing of command i in `sent`. The samples before `first` are skipped, because an
// earlier call has seen them. No command of the client may be in flight.
void log_slow_commands(const RedisClient& client, std::span<const CommandCounts::Sample> samples,
                       std::size_t first, const SentCommands& sent);

// Sends a command of `client` to this node's monitors, without passwords and with long arguments
// shortened. The commands of a monitor are left out.
void show_to_monitors(RedisClient& client, const redis::Args& args);

}  // namespace kv

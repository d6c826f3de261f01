// Redis commands on two keys that several clients share, as checkers/redis/one_server.h knows them. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kv::workload {

using Command = std::vector<std::string>;

// Each has the commands of those before it.
enum class Repertoire : std::uint8_t {
  kBasic,     // never changes: recorded seeds of the simulator rely on what is drawn
  kOfCore,    // all that the core executes
  kOfServer,  // and FLUSHDB, transactions and scripts, as a node's Redis server takes them
};

// The keys NAME-0 and NAME-1.
struct SharedKeys {
  std::string name{};
  // Any number. It chooses the data type of the commands, so that most of them fit the keys. One choice mixes types.
  std::uint64_t type = 0;
  Repertoire repertoire = Repertoire::kBasic;
  bool may_flush = true;
};

// `choice`: any number. `value`: unlike that of all other commands.
// The command is readable: the payload of RESTORE comes last, as "OF list a b".
Command make_command(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value);

// A command, or two in a transaction or script: "GET k", "MULTI: GET k, DEL k", "EVAL: GET k, DEL k".
std::string make_request(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value);

// What a client sends for these. The last command of a request gets its answer.
// A request may have any number of commands. In a script, "ADJUST key amount" adds to a number by GET and SET.
Command as_sent(Command command);
std::vector<Command> commands_to_send(const std::string& request);

// Reads that together show what both keys hold.
std::vector<Command> showing(const SharedKeys& keys);

}  // namespace kv::workload

// Commands that one replica carries out together, in one step: what MULTI ... EXEC queues, if all of its keys are in one partition. Nothing
// comes in between, and all of it is stored or nothing.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv::redis {

constexpr char kExec[] = "exec";  // only nodes send it

// Precedes the error for which a whole transaction is rejected.
constexpr char kDiscardedBecause[] = "EXECABORT Transaction discarded because of: ";

struct Exec {
  std::vector<std::pair<std::string, std::string>> watched;  // keys, and what kDigest said of them
  std::vector<Args> commands;
  // Must be set if a command is_extended_part(). Nodes before version 0.4.0 reject such a transaction
  // as a whole, with a syntax error.
  bool is_extended = false;
};

// Returns true for the commands that the connection executes itself outside a transaction, and the
// replica inside one: those about all keys, kListKeys with a prefix, OBJECT and MEMORY USAGE.
bool is_extended_part(const Args& command);
// Returns true if `args` encodes a transaction that is_extended.
bool is_extended_exec(const Args& args);

// As the arguments of one command about the first of the keys. Precondition: there is a command.
Args encode(const Exec& exec);
std::optional<Exec> decode(const Args& args);

}  // namespace kv::redis

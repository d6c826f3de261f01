// Redis commands on two keys that several clients share, as checkers/redis/one_server.h knows them. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kv::workload {

using Command = std::vector<std::string>;

// The keys NAME-0 and NAME-1.
struct SharedKeys {
  std::string name{};
  // Any number. It chooses the data type of the commands, so that most of them fit the keys. One choice mixes types.
  std::uint64_t type = 0;
};

// `choice`: any number. `value`: unlike that of all other commands.
Command make_command(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value);

// Reads that together show what both keys hold.
std::vector<Command> showing(const SharedKeys& keys);

}  // namespace kv::workload

// How much memory and how many files this process may use: what defaults are chosen by.
#pragma once

#include <cstdint>
#include <string>

namespace kv::storage {

// The machine's memory, or less where a control group (a container, a systemd unit) limits it. `root` stands for "/" in tests.
std::uint64_t usable_memory_bytes(const std::string& root = "");

// For data that has been read, where nobody says how much: several nodes may share the machine, and the kernel caches files, too.
// A sixteenth of the memory, or more where that is little for so many shards, up to a quarter.
std::uint64_t default_cache_bytes(std::uint32_t shards = 1,
                                  std::uint64_t memory = usable_memory_bytes());

// How many tables may be open: half of what the process may open. A table that is not open costs a read several times as much.
int most_open_tables();

// The lowest socket that a client may get, so that there is always a file for the storage, and some for other nodes.
int lowest_client_socket();

}  // namespace kv::storage

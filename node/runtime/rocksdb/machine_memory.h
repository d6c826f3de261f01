// How much memory and how many cores and files this process may use: what defaults are chosen by.
#pragma once

#include <cstdint>
#include <string>

namespace kv::storage {

// The machine's memory, or less where a control group (a container, a systemd unit) limits it. `root` stands for "/" in tests.
std::uint64_t usable_memory_bytes(const std::string& root = "");

// The cores that the process may run on, or fewer where a control group limits its CPU time.
std::uint32_t usable_cores(const std::string& root = "");

// How many tables may be open: half of what the process may open. A table that is not open costs a read several times as much.
int most_open_tables();

// The lowest socket that a client may get, so that there is always a file for the storage, and some for other nodes.
int lowest_client_socket();

}  // namespace kv::storage

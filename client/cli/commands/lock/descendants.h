#pragma once

#include <sys/types.h>

#include <vector>

namespace kv::cli {

// The children of a process, theirs, and so on, as /proc shows them now; parents first.
std::vector<pid_t> descendants_of(pid_t ancestor);

}  // namespace kv::cli

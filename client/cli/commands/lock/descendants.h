#pragma once

#include <sys/types.h>

namespace kv::cli {

// Signals the children of a process, theirs, and so on, as /proc shows them now; parents first.
// False: it shows none. It allocates nothing, so the fork of a threaded process may call it.
bool signal_descendants(pid_t ancestor, int number);

}  // namespace kv::cli

// Why the process ends against its will, in its own log: a signal and where it struck, a check that failed, an exception that nobody has
// caught. Where the log goes to standard error, they are there without this.
#pragma once

#include "node/runtime/log/log.h"

namespace kv::log {

// Once, before other threads start. `program`: as main() was given it, to find the names of functions.
void log_crashes(const char* program);

// For log.cc: the log is now as `options` say, or its file has been opened again.
void write_crashes_to(const Options& options);

}  // namespace kv::log

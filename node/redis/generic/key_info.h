// OBJECT and MEMORY USAGE, which tell how a key is stored. They are made of single-key commands, and
// report the encodings that Redis would choose.
#pragma once

#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {

// Returns true for a well-formed OBJECT or MEMORY command that names a key.
bool is_key_info(const Args& args);

// Precondition: is_key_info(args).
void run_key_info(const Runner& runner, const Args& args, const Runner::Done& done);

}  // namespace kv::redis

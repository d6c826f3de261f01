// Where the names of keys are among the arguments of a command.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/redis/arguments.h"

namespace kv::redis {

// The keys that are always at the same places, as COMMAND says it; 0: there are none. A negative place counts from the end.
struct KeyPositions {
  int first = 0;
  int last = 0;
  int step = 0;
  bool has_others = false;  // at places that other arguments tell
};
KeyPositions key_positions(std::string_view command);  // in capital letters

// All of them. Precondition: the number of arguments is right.
std::vector<std::string> keys_in(const Args& args);
// Whether the command may change the key that has this place among those.
bool writes_key(const Args& args, std::size_t place);

}  // namespace kv::redis

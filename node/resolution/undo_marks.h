// Takes a duplicate increment out of a sum that expires (sums.h), from format 4 on.
//
// A subtraction would be wrong if a concurrent delete removed the increment as well. So an *undo mark*
// names the increment, and readers leave its amount out only while it counts. The mark is stored like
// a reset, and stays as long as the sum. That is why sums without an expiry have none.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/resolution/object.h"

namespace kv {

// Returns the value of the mark. Its version must have kResetTime.
std::string undo_mark(Dot addition, std::int64_t amount);
// Returns the increments that the marks among `versions` name, with their amounts.
std::map<Dot, std::int64_t> undone_in(const std::vector<Version>& versions);

}  // namespace kv

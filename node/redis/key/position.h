// Where an element of a list is: a text by whose bytes the elements are sorted. There is always room for another between two, and
// positions that nodes choose at the same time differ (as in Logoot: Weiss, Urso, Molli, 2009).
//
// A position is a row of pairs of 8 bytes each: a number, and who chose it, by chance.
#pragma once

#include <string>

#include "node/base/rng.h"
#include "node/base/time.h"

namespace kv::redis {

// Whether position_between() can have made it.
bool is_position(const std::string& text);

// After `lower` and before `upper`; either may be empty, which is the beginning or end of the list.
std::string position_between(const std::string& lower, const std::string& upper, Rng& rng);

// Returns the position for a push to the tail (`at_end`) or the head of a list. `outermost` is the position
// at that end, or empty if the list is. The result lies beyond it whatever the clock shows, and the
// later `now` is, the further out. Concurrent pushes to one end therefore sort by time.
std::string position_of_push(const std::string& outermost, bool at_end, WallMs now, Rng& rng);

}  // namespace kv::redis

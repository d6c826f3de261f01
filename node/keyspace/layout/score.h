// How the score of a member of a sorted set is stored: as decimal text, in the syntax that clients use.
#pragma once

#include <optional>
#include <string_view>

namespace kv::layout {

// Returns the score that the text denotes, which may be infinite, or nullopt if it is not a number.
std::optional<double> parse_score(std::string_view text);

}  // namespace kv::layout

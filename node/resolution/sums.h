// What the versions of a counter say (counter.cc).
//
// Each actor keeps a sum of what it has added, in one version, which its next addition supersedes. (It begins another one beside a sum that
// is hidden: node/keyspace/deletes/lazy_deletes.h.) A delete takes what it has seen of
// them; but an actor that has not heard of it goes on with its sum, and that holds what was deleted. So a delete leaves a version of
// its own, a *reset*, which says for each actor how far its sum had come. That much of it does not count any more, unless the sum was
// begun later. A reset goes once every replica has it and no sum is left that it speaks of.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/resolution/object.h"
#include "proto/shared/fixed_point.h"

namespace kv {

struct Sum {
  FixedPoint number{};
  // The counter of the first dot that is in it. 0: a node of an earlier version has begun it, and nothing is taken from it.
  std::uint64_t began = 0;
  // True once a decimal_amount() has been added. Until then the sum is an integer of 64 bits.
  bool is_decimal = false;
};

// Returns the value of a put that adds any FixedPoint to a counter. It always has a point, which
// distinguishes it from a 64-bit integer. Nodes that do not know format 3 cannot read the resulting sum.
std::string decimal_amount(const FixedPoint& amount);

// In white space behind the number, which nodes of earlier versions skip, and pass on.
std::string to_text(const Sum& sum);
Sum sum_in(const Version& version);  // precondition: it is no reset

struct Taken {             // of the sum of one actor
  std::uint64_t last = 0;  // the counter of its dot
  FixedPoint number{};
  bool operator==(const Taken&) const = default;
};
using Resets = std::map<Actor, Taken>;

std::string to_text(const Resets& resets);
// What all resets among them say together, and with `sums` also the sums themselves.
Resets resets_in(const std::vector<Version>& versions, bool sums = false);

// As people are shown a version that is stored: a sum without its white space, a reset as the marker of a delete.
Version as_told(Version version);

// Whether they speak of the sum that the version holds.
bool takes_from(const Resets& resets, const Version& version);

// Whether what was added with this dot still counts, in whatever sum.
bool counts(const std::vector<Version>& versions, Dot addition);

// Whether some sum holds both additions that still count and that `seen` names, and later ones. Nothing says how much the former were.
bool is_seen_in_part(const std::vector<Version>& versions, const Clock& seen);

// Whether the version is a reset that is to stay although every replica has it.
bool is_needed(const Version& version, const std::vector<Version>& beside);

}  // namespace kv

// Walks all keys of both sides, to compare them or to make them equal.
#pragma once

#include "client/cli/commands/migrate/migration.h"

namespace kv::cli::migrate {

// Copies what differs, pass after pass, until a pass finds nothing.
void copy_by_scanning(Migration& migration);

struct Comparison {
  std::uint64_t keys = 0;  // of the source
  std::uint64_t differences = 0;
};

// Names each difference, and changes nothing. `databases`: besides those in which the source has keys.
Comparison compare(Source& source, Server& target, const std::set<std::uint64_t>& databases,
                   const Dialogue& dialogue);

}  // namespace kv::cli::migrate

// One write that ends a key of a database as a whole (node/storage/database.h), and what it hides. Plain data.
#pragma once

#include <optional>
#include <string>

#include "node/resolution/object.h"
#include "node/resolution/policy.h"

namespace kv {

// What is not shown of a key.
struct Hidden {
  Clock seen;        // by the write that ended it
  WallMs expired{};  // if that is why
  bool operator==(const Hidden&) const = default;

  bool empty() const { return seen.empty(); }
  void join(const Hidden& other);
  // `policy`: of the version's leaf.
  bool has(const Policy& policy, const Version& version) const;
  Clock dots_in(const Policy& policy, const Object& object) const;
  void erase_from(const Policy& policy, Object& object) const;
};

struct Ending {
  Hidden hidden;
  // The write is *provisional*: it counts only while this version is the key's time.
  std::optional<Dot> time{};
  Dot dot{};  // of the write itself
  WallMs at{};
};

std::string encode_ending(const Ending& ending);
Ending ending_in(const Version& version);  // one that cannot be read hides nothing

}  // namespace kv

// The lazy delete of one Redis key: the writes in its leaf `D`, and which versions they hide.
//
// A *lazy delete* is one write that stores the writer's replica clock. All versions of the key that
// this clock covers are hidden at once, and garbage collection deletes them later, leaf by leaf.
//
// DEL of a large key writes a *final* lazy delete. Before format 3 there are also *provisional* ones
// (node/keyspace/format2/provisional_deletes.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/resolution/object.h"
#include "node/resolution/policy.h"

namespace kv {

// A set of hidden versions. Every `policy` is that of the leaf which holds the versions.
struct Hidden {
  Clock seen;        // The dots that the delete's writer had processed.
  WallMs expired{};  // When the key expired, or 0 if a client deleted it.
  Hlc horizon{};     // Earlier versions have expired (lifetime.h). A lazy delete has none.
  bool operator==(const Hidden&) const = default;

  bool empty() const { return seen.empty() && horizon == Hlc{}; }
  // Adds the versions of `other` to this set.
  void join(const Hidden& other);
  // True if the version precedes `horizon` or is in `seen`, or if it continues a seen counter sum and
  // was written before `expired`. A counter's reset is never hidden.
  bool has(const Policy& policy, const Version& version) const;
  // Returns the dots of the object's hidden versions.
  Clock dots_in(const Policy& policy, const Object& object) const;
  // Removes the hidden versions from the object.
  void erase_from(const Policy& policy, Object& object) const;
};

// One version of leaf `D`, decoded.
struct LazyDeleteWrite {
  Hidden hidden;
  // If set, the write is provisional, and this is the dot of the expiry that caused it.
  std::optional<Dot> expiry{};
  // The dot and the wall time of the write itself. They are not part of the encoded value.
  Dot dot{};
  WallMs at{};

  bool is_provisional() const { return expiry.has_value(); }
};

// Returns the value to store in leaf `D`.
std::string encode_lazy_delete(const LazyDeleteWrite& write);
// Decodes a version of leaf `D`. A value that cannot be parsed hides nothing.
LazyDeleteWrite decode_lazy_delete(const Version& version);

// All versions of one leaf `D`, and their combined effect.
struct LazyDelete {
  std::string storage_key;  // The storage key of the leaf.
  std::vector<LazyDeleteWrite> writes{};
  Clock dots{};                 // The dots of `writes`.
  WallMs at{};                  // The wall time of the latest write.
  bool is_provisional = false;  // At least one write is provisional.

  // The results of the last evaluation.
  Hidden hidden{};
  std::optional<LazyDeleteWrite> holding{};  // The provisional write that holds and expired last.
  bool is_undecided = false;  // Writes that have yet to arrive decide whether some write holds.

  // Decodes the leaf. The result hides nothing until it is evaluated.
  static LazyDelete decode(std::string storage_key, const Object& object);

  // True if `actor` made one of the writes.
  bool is_by(Actor actor) const;
  // Returns what the final writes of `actor` hide.
  Hidden final_by(Actor actor) const;
};

}  // namespace kv

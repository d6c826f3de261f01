// How the versions of a key become its value. A bucket names one policy, for good; the name under which a key is stored says
// which (node/storage/keys.h), so that every replica resolves a key alike without asking anybody. proto/shared/policies.h lists the
// policies, and each is a file of this folder.
//
// Two families, which must not be mixed up:
//   - An *ordered* policy keeps one version, the greatest in a total order that puts a write after everything it supersedes.
//     A delete leaves a marker, because an older concurrent write that arrives later must lose to it.
//   - A *causal* policy keeps each version that no write has superseded: a dot store (Almeida, Shoker, Baquero: "Delta State
//     Replicated Data Types", 2018). A delete supersedes what it saw and leaves nothing behind; a concurrent write survives
//     it. What a reader is shown is made of those versions when they are read, so it depends on nothing but the set of them.
//     A write may sum up the versions that it supersedes, which keeps their number small.
//
// Policies are stateless; the references returned here live as long as the program. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/base/limits.h"
#include "node/resolution/object.h"
#include "proto/shared/policies.h"

namespace kv {

// What a write does to its key, apart from its dot and time.
struct Change {
  std::optional<std::string> value;  // none: a delete
  Clock context;                     // what it supersedes
  // Set if the policy decides when the version expires, whatever TTL the write has. 0: never.
  std::optional<WallMs> expires{};
};

// The siblings that a put may leave in its key.
struct SiblingLimits {
  std::size_t count = kMaxSiblings;
  std::size_t bytes = kMaxSiblingBytes;
};
constexpr SiblingLimits kRestoredSiblingLimits{kMaxRestoredSiblings, kMaxRestoredSiblingBytes};

class Policy {
 public:
  explicit Policy(PolicyKind kind);
  virtual ~Policy() = default;

  // What the list says of it.
  std::string_view name() const { return entry_.name; }
  bool is_ordered() const { return entry_.is_ordered; }
  bool values_expire() const { return entry_.values_expire; }
  bool shows_one() const { return entry_.shows_one; }
  bool adds() const { return entry_.adds; }
  bool any_order() const { return entry_.any_order; }
  bool keeps_each() const { return entry_.keeps_each; }
  bool has_siblings() const {
    return entry_.kind == PolicyKind::kSiblings || entry_.kind == PolicyKind::kCustom;
  }
  // Of two writes that have not seen each other, the later one is shown.
  bool latest_wins() const { return entry_.is_ordered || (entry_.shows_one && !entry_.first_wins); }
  bool first_wins() const { return entry_.first_wins; }
  bool is_in_maps() const { return entry_.in_maps; }
  bool takes_numbers() const { return entry_.takes_numbers; }

  // What becomes of a client's write if its coordinator knows the key as `current`. `token`: the context of the
  // token that came with it, or null. `next`: the dot that it will get. A refused write has changed nothing: ALREADY_EXISTS,
  // FAILED_PRECONDITION, INVALID_ARGUMENT or OUT_OF_RANGE, and the message says what to do.
  absl::StatusOr<Change> admit(const Object& current, Dot next, std::optional<std::string> value,
                               const Clock* token, SiblingLimits limits = {}) const;

  // Removes the versions that lose. The winner must depend only on the set, never on the order of
  // arrival: for any two sets, resolve(A + B) == resolve(resolve(A) + B), or replicas would
  // diverge.
  virtual void resolve(std::vector<Version>& /*versions*/) const {}

  // What a reader is shown of them.
  virtual std::vector<Version> shown(std::vector<Version> versions) const { return versions; }

 private:
  const PolicyEntry& entry_;

  virtual absl::StatusOr<Change> admit_put(const Object& current, Dot next, std::string value,
                                           const Clock* token) const = 0;
  virtual absl::Status check_room(const Object& /*current*/, const Change& /*put*/,
                                  SiblingLimits /*limits*/) const {
    return absl::OkStatus();
  }
  // A delete supersedes what its token has seen, or without one all of `current`.
  virtual Change admit_delete(const Object& /*current*/, Clock seen) const {
    return {std::nullopt, std::move(seen)};
  }
};

bool is_policy(char kind);  // whether it is the value of a PolicyKind
const Policy& policy(PolicyKind kind);

// True if buckets of this policy hold maps that are placed by the hash tags in their keys
// (node/storage/collections.h).
constexpr bool is_tagged_map(PolicyKind kind) { return kind == PolicyKind::kRedis; }

// By its name, or none.
std::optional<PolicyKind> find_policy(std::string_view name);

// True for what is answered to a write that its policy does not admit or whose condition is not met; everything else means that a disk failed.
bool is_refusal(absl::StatusCode code);

}  // namespace kv

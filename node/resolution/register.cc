#include <algorithm>

#include "absl/strings/numbers.h"
#include "node/base/simulation.h"
#include "node/resolution/policy.h"

namespace kv {
namespace {

// True if `later` replaces the concurrent version `earlier`, as it would have on one server.
bool is_preferred(const Version& later, const Version& earlier) {
  if (later.preference == Preference::kLatest) return true;
  if (KV_PLANTED(kLatestScoreWins)) return true;
  double offered = 0;
  double held = 0;
  if (!absl::SimpleAtod(later.value.value_or(""), &offered) ||
      !absl::SimpleAtod(earlier.value.value_or(""), &held))
    return true;
  return later.preference == Preference::kGreater ? offered > held : offered < held;
}

// Concurrent values are applied in the order of (HLC, dot), so the latest is shown unless it has a Preference.
//
// A put supersedes what its token has seen, or without one all current
// values; so does a delete, and a concurrent put survives it: whoever has not seen a value cannot have meant to remove it.
//
// One mechanism with three names. What is stored is a value of the client's, "true", or nothing at all: that a version is there
// is what an element of a set, or a flag that is on, consists of.
class Register final : public Policy {
 public:
  explicit Register(PolicyKind kind)
      : Policy(kind), is_mark_(kind == PolicyKind::kFlag || kind == PolicyKind::kSet) {}

  absl::StatusOr<Change> admit_put(const Object& current, Dot /*next*/, std::string value,
                                   const Clock* token) const override {
    Change change{std::move(value), token != nullptr ? *token : dots_of(current)};
    if (KV_PLANTED(kRegisterKeepsSeen)) change.context = Clock{};
    return change;
  }

  std::vector<Version> shown(std::vector<Version> versions) const override {
    if (versions.size() < 2) return versions;
    std::sort(versions.begin(), versions.end(), is_earlier);
    const Version* winner = nullptr;
    for (const Version& version : versions)
      if (winner == nullptr || is_preferred(version, *winner)) winner = &version;
    std::vector<Version> one{*winner};
    if (is_mark_) one.front().expires = end_of_window(versions).value_or(WallMs{});
    return one;
  }

 private:
  const bool is_mark_;  // A flag or an element is there until its last version expires.
};

}  // namespace

const Policy& register_policy() {
  static const Register policy(PolicyKind::kRegister);
  return policy;
}

// On wins: a flag is on as long as somebody has put it on whom nobody has seen and put it off. Off is a delete.
const Policy& flag_policy() {
  static const Register policy(PolicyKind::kFlag);
  return policy;
}

// One element of a set; add wins: adding is a put, removing a delete.
const Policy& set_policy() {
  static const Register policy(PolicyKind::kSet);
  return policy;
}

// Of buckets that hold maps (node/storage/collections.h). Never resolves anything itself: a map's leaves have policies of their own.
const Policy& map_policy() {
  static const Register policy(PolicyKind::kMap);
  return policy;
}

// Of databases (node/keyspace/layout/key_layout.h), whose keys are made of leaves like those of maps.
const Policy& redis_policy() {
  static const Register policy(PolicyKind::kRedis);
  return policy;
}

}  // namespace kv

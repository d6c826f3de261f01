#include <algorithm>

#include "node/base/simulation.h"
#include "node/resolution/policy.h"

namespace kv {
namespace {

// Last write wins: keeps the version with the greatest (HLC, dot). A put without a token supersedes what its replica sees.
class LastWriteWins final : public Policy {
 public:
  using Policy::Policy;

  absl::StatusOr<Change> admit_put(const Object& current, Dot /*next*/, std::string value,
                                   const Clock* token) const override {
    return Change{std::move(value), token != nullptr ? *token : dots_of(current)};
  }

  void resolve(std::vector<Version>& versions) const override {
    if (versions.size() < 2) return;
    const auto winner =
        std::max_element(versions.begin(), versions.end(), [](const Version& a, const Version& b) {
          if (a.hlc == b.hlc) KV_MARK(kTimeTied);
          if (KV_PLANTED(kTieByArrival)) return a.hlc < b.hlc;
          if (KV_PLANTED(kTieReversed) && a.hlc == b.hlc) return b.dot < a.dot;
          return is_earlier(a, b);
        });
    std::iter_swap(versions.begin(), winner);
    versions.erase(versions.begin() + 1, versions.end());
  }
};

}  // namespace

const Policy& lww_policy() {
  static const LastWriteWins policy(PolicyKind::kLww);
  return policy;
}

// The time of a strict version is its ballot. Only node/strict/ makes one.
const Policy& strict_policy() {
  static const LastWriteWins policy(PolicyKind::kStrict);
  return policy;
}

}  // namespace kv

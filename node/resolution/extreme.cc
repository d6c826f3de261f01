#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/resolution/decimal.h"
#include "node/resolution/policy.h"

namespace kv {
namespace {

std::string_view text_of(const Version& version) {
  return version.value.has_value() ? std::string_view(*version.value) : std::string_view();
}

// The greatest (smallest) of the decimal numbers that were put since the last delete. A put sums up what it sees: it stores
// the best of all of them with their expiry, and supersedes them.
class Extreme final : public Policy {
 public:
  explicit Extreme(PolicyKind kind) : Policy(kind), greatest_(kind == PolicyKind::kMax) {}

  absl::StatusOr<Change> admit_put(const Object& current, Dot /*next*/, std::string value,
                                   const Clock* /*token*/) const override {
    if (!is_decimal(value))
      return absl::InvalidArgumentError(absl::StrCat(
          "the value is not a decimal number; a bucket of policy ", std::string(name()),
          " takes digits with a sign and a point, up to ", kMaxDecimalBytes, " bytes"));
    Change change{std::move(value), dots_of(current), end_of_window(current.versions)};
    if (KV_PLANTED(kExtremeForgets)) return change;
    for (const Version& version : current.versions)
      if (is_better(text_of(version), *change.value)) change.value = version.value;
    return change;
  }

  std::vector<Version> shown(std::vector<Version> versions) const override {
    if (versions.size() < 2) return versions;
    const auto best = std::max_element(
        versions.begin(), versions.end(), [this](const Version& a, const Version& b) {
          if (is_better(text_of(a), text_of(b)) || is_better(text_of(b), text_of(a)))
            return is_better(text_of(b), text_of(a));
          return is_earlier(a, b);
        });
    return {*best};
  }

 private:
  bool is_better(std::string_view a, std::string_view b) const {
    const std::weak_ordering order = compare_decimals(a, b);
    return greatest_ ? order > 0 : order < 0;
  }

  const bool greatest_;
};

}  // namespace

const Policy& max_policy() {
  static const Extreme policy(PolicyKind::kMax);
  return policy;
}

const Policy& min_policy() {
  static const Extreme policy(PolicyKind::kMin);
  return policy;
}

}  // namespace kv

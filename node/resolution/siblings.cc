#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/resolution/policy.h"

namespace kv {
namespace {

// Keeps all concurrent values for the client to resolve, by a write with the token of its read. A put without a token
// supersedes nothing; a delete without one, all current values. A put that would exceed the SiblingLimits is
// refused.
//
// Policy custom is the same, in buckets whose nodes merge siblings by a function of the user's (node/service/merge/merging.h):
// a put there comes with the token of the read that it was merged with, and a reader is shown all of them merged. To replicas,
// whose join must not depend on a definition that they may not have, they are siblings. So each expires at its own time.
class Siblings final : public Policy {
 public:
  explicit Siblings(PolicyKind kind) : Policy(kind) {}

  absl::StatusOr<Change> admit_put(const Object& current, Dot /*next*/, std::string value,
                                   const Clock* token) const override {
    Change change{std::move(value), token != nullptr ? *token : Clock{}};
    if (KV_PLANTED(kBlindPutSupersedes) && token == nullptr) change.context = dots_of(current);
    if (KV_PLANTED(kMergedPutTakesAll) && !keeps_each()) change.context.join(dots_of(current));
    return change;
  }

  void resolve(std::vector<Version>& versions) const override {
    if (KV_PLANTED(kSiblingDropped) && versions.size() > 2) versions.pop_back();
  }

 private:
  absl::Status check_room(const Object& current, const Change& change,
                          SiblingLimits limits) const override {
    std::size_t siblings = 0;
    std::size_t bytes = change.value->size();
    for (const Version& version : current.versions) {
      if (change.context.contains(version.dot)) continue;
      ++siblings;
      bytes += version.value.has_value() ? version.value->size() : 0;
    }
    if (siblings == 0) return absl::OkStatus();  // a value alone has its own limit
    if (siblings < limits.count && bytes <= limits.bytes) return absl::OkStatus();
    KV_MARK(kSiblingsRefused);
    return absl::FailedPreconditionError(
        absl::StrCat("the key would have ", siblings + 1, " siblings of ", bytes,
                     " bytes; the limits are ", limits.count, " and ", limits.bytes,
                     " bytes. Read it and write with the token of that read"));
  }
};

}  // namespace

const Policy& siblings_policy() {
  static const Siblings policy(PolicyKind::kSiblings);
  return policy;
}

const Policy& custom_policy() {
  static const Siblings policy(PolicyKind::kCustom);
  return policy;
}

}  // namespace kv

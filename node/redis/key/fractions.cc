#include "node/redis/key/fractions.h"

#include <utility>

#include "node/base/simulation.h"
#include "node/resolution/sums.h"
#include "node/ring/topology.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {
namespace {

// Leaves room for an actor's sum to be much greater than the total, when others subtract what it adds.
constexpr int kMaxWholeDigits = 30;

// True if a read returns exactly `expected` once `step` has been added to the increments at `place`.
bool yields(KeyView& view, const Place& place, const FixedPoint& step, const FixedPoint& expected) {
  auto set = view.value(view.leaf_at(place.path, PolicyKind::kRegister));
  if (set.has_value() && !FixedPoint::parse(*set).has_value()) return false;
  const auto added =
      FixedPoint::parse(view.value(view.leaf_at(place.path, PolicyKind::kCounter)).value_or("0"));
  // Integer increments that are shown at an end of their range may have a greater total.
  if (!added.has_value() || added == FixedPoint(INT64_MAX) || added == FixedPoint(INT64_MIN))
    return false;
  return with_increments(std::move(set), (*added + step).to_text()) == expected.to_text();
}

}  // namespace

bool increment_to(Key& key, const Place& place, const std::optional<std::string>& before,
                  const std::string& after) {
  KeyView& view = key.view();
  if (view.keyspace().replica().voted_format() < kMergeFormat) return false;
  if (KV_PLANTED(kFractionsAssigned)) return false;
  const auto from = FixedPoint::parse(before.value_or("0"), kMaxWholeDigits);
  const auto to = FixedPoint::parse(after, kMaxWholeDigits);
  if (!from.has_value() || !to.has_value() || after == "-0") return false;
  const FixedPoint step = *to - *from;
  if (before.has_value() && !yields(view, place, step, *to)) return false;
  key.writes().put_full_name(place);
  key.writes().put(view.leaf_at(place.path, PolicyKind::kCounter), decimal_amount(step));
  return true;
}

}  // namespace kv::redis

#include "jepsen-style-tests/simulation/judges/majority_judge.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/judges/client_operation.h"
#include "jepsen-style-tests/simulation/judges/patience.h"
#include "node/coordinator/validate.h"
#include "node/storage/keys.h"

namespace kv::sim {

// Some replica among the members has a clock that is fit to.
bool MajorityJudge::can_order(std::uint32_t members, const Place& place) const {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) != 0 && cluster_.inspect().is_replica(node, place.partition) &&
        !cluster_.inspect().is_skewed(node))
      return true;
  return !storage::policy_of(place.key).is_ordered();
}

void MajorityJudge::check(std::uint32_t members, bool silent, Rng& rng) {
  // A partition that moves needs a majority of its old replicas and one of its new ones.
  if (!cluster_.ring().topology().moves.empty()) return;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) != 0 &&
        (!cluster_.nodes().is_up(node) || !cluster_.nodes().is_member(node) ||
         cluster_.nodes().version(node) != cluster_.ring().version()))
      return;
  if (commands_.strict() != nullptr && !silent) commands_.strict()->check_served(members);
  const std::size_t keys = std::min(clients_.keys().size(), kCheckedKeys);
  for (std::size_t key = 0; key < keys; ++key) {
    const auto& [name, place] = clients_.keys()[key];
    const Partition partition = place.partition;
    std::size_t replicas = 0;
    std::vector<std::size_t> coordinators;
    for (std::size_t node = 0; node < cluster_.size(); ++node) {
      if ((members >> node & 1U) == 0) continue;
      const bool is_replica = cluster_.inspect().is_replica(node, partition);
      replicas += is_replica ? 1U : 0U;
      // A write that is forwarded into silence has an unknown outcome, as it should.
      const bool writes_here = is_replica && can_order(1U << node, place) &&
                               !cluster_.inspect().is_catching_up(node, partition);
      if (writes_here || !silent) coordinators.push_back(node);
    }
    if (replicas <= cluster_.ring().replicas(partition).size() / 2) continue;
    // A read that finds damage fails at once where too few others are left, and so do reads while what was damaged is rebuilt.
    if (oracle_.is_rotten(partition) || !unfit_replicas(cluster_, partition).empty()) continue;
    if (coordinators.empty() || !can_order(members, place)) continue;
    const std::size_t at = coordinators[rng.below(coordinators.size())];
    const std::string value = clients_.announce(place.key, 100'000 + key, nullptr);
    // This is the key's last write. With one wrong clock it may get a TTL too, which the end then meets.
    const std::int64_t ttl_ms =
        plan_.wrong_clock.has_value() ? clients_.ttl_for({.value = key}, place.key) : 0;
    clients_.announce_ttl(place.key, value, ttl_ms);
    const std::uint64_t written = cluster_.clients().write(
        at, place, value,
        {Level::kQuorum, Durability::kDisk, kServeWithinMs, {}, Condition::kAlways, ttl_ms});
    if (history_ != nullptr && history_->takes(name))
      history_->sent(written, cluster_.now(),
                     {Kind::kPut, 0, at, name, value, Level::kQuorum, Durability::kDisk, {}});
    const std::uint64_t read = cluster_.clients().read(at, place, Level::kQuorum, kServeWithinMs);
    cluster_.run_until(
        [&] {
          return cluster_.clients().write_result(written) != nullptr &&
                 cluster_.clients().read_reply(read) != nullptr;
        },
        kServeWithinMs + 1000);
    const WriteResult* result = cluster_.clients().write_result(written);
    // A clock just within the limit may have been found to be beyond it meanwhile.
    const bool not_applied = result != nullptr && result->outcome == kv::Outcome::kNotApplied;
    // Where the first write wins, one replica decides, and nobody knows yet that it is silent.
    const bool may_be_unknown = silent && result != nullptr &&
                                result->outcome == kv::Outcome::kUnknown &&
                                storage::policy_of(name).first_wins();
    if (not_applied && (is_refusal(result->code) || !can_order(members, place)))
      oracle_.not_applied(value);
    else if (may_be_unknown)
      continue;
    else if (result == nullptr || result->outcome != kv::Outcome::kApplied)
      log_.violate(Check::kLiveness,
                   absl::StrCat("a write of ", name, " at n", at + 1, ": ",
                                result == nullptr ? "no answer" : in_words(*result)));
    else
      oracle_.acknowledged(place.key, *result, Level::kQuorum, Durability::kDisk);
    const ClientReadReply* reply = cluster_.clients().read_reply(read);
    if (reply == nullptr || reply->code != absl::StatusCode::kOk)
      log_.violate(Check::kLiveness, absl::StrCat("a read of ", name, " at n", at + 1, ": ",
                                                  reply == nullptr ? "no answer" : reply->message));
  }
}

}  // namespace kv::sim

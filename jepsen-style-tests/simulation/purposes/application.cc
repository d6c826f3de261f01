#include "jepsen-style-tests/simulation/purposes/application.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/redis/exec.h"

namespace kv::sim {

const Visit* adder_of(std::span<const Visit> all, const std::string& element) {
  std::int64_t number = 0;
  if (!absl::SimpleAtoi(element, &number)) return nullptr;
  const auto found = std::ranges::lower_bound(all, number, {}, &Visit::number);
  return found != all.end() && found->number == number && found->adds() ? &*found : nullptr;
}

bool may_be_deleted(const MergeTable& order, std::span<const Visit> all, const Visit& write,
                    const Visit& read) {
  return std::ranges::any_of(all, [&](const Visit& each) {
    return each.does == Visit::Does::kDelete && order.may_see(*each.command, *write.command) &&
           order.may_see(*read.command, *each.command);
  });
}

Request ApplicationClients::next(const Turn& turn) {
  // Judging takes more than quadratic time in the visits of a key, so keys are replaced.
  constexpr std::size_t kVisitsOfKey = 80;
  // The first variants have many writes in flight, and the last ones rest long enough to expire.
  const std::size_t variant = turn.rng.below(1 + turn.rng.below(application_.variants));
  const ApplicationKey key{
      absl::StrCat(application_.name, variant, ".", visits_of_variant_[variant]++ / kVisitsOfKey),
      variant};
  return record(key, application_.choose(key, turn), turn.number);
}

Request ApplicationClients::record(const ApplicationKey& key, Visit visit, std::int64_t number) {
  std::vector<redis::Args> commands = application_.read(key);
  commands.insert(commands.end(), visit.changes.begin(), visit.changes.end());
  visit.number = number;
  std::vector<Visit>& visits = visits_[key];
  visits.push_back(std::move(visit));
  return {redis::encode({{}, std::move(commands)}),
          {},
          [&visits, at = visits.size() - 1](const RedisReply& reply, const MergeTable::Command&) {
            visits[at].replies = reply.items;
          }};
}

std::vector<ApplicationKey> ApplicationClients::keys() const {
  std::vector<ApplicationKey> all;
  all.reserve(visits_.size());
  for (const auto& [key, visits] : visits_) all.push_back(key);
  return all;
}

void ApplicationClients::judge(const MergeTable& order,
                               const std::vector<MergeTable::Command>& commands,
                               const Violate& violate) {
  for (auto& [key, visits] : visits_) {
    for (Visit& visit : visits)
      visit.command = &commands.at(static_cast<std::size_t>(visit.number - 1));
    const auto was_rejected = [](const Visit& visit) {
      return visit.command->is_answered && !visit.is_answered();
    };
    std::erase_if(visits, was_rejected);
    for (const Visit& visit : visits) {
      if (!visit.is_answered()) continue;
      const auto error = std::ranges::find_if(visit.replies, &RedisReply::is_error);
      const std::string wrong = error != visit.replies.end()
                                    ? error->text
                                    : application_.judge(order, key, visits, visit);
      if (!wrong.empty())
        return violate(application_.check, absl::StrCat(described(*visit.command), ": ", wrong));
    }
  }
}

}  // namespace kv::sim

// A list of the most recent entries, which every push trims. The entries must be in the order of their
// times, and an entry may be dropped only for enough newer ones.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/purposes/application.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kKeptEntries = 6;

bool grows_at_tail(const ApplicationKey& key) { return key.variant == 1; }

std::vector<redis::Args> read_entries(const ApplicationKey& key) {
  return {{"LRANGE", key.name, "0", "-1"}};
}

Visit push_entry(const ApplicationKey& key, const Turn& turn) {
  // The first region is busier than the others, so that its side of a cut gets ahead.
  if (turn.region != 0 && turn.rng.below(3) != 0) return {};
  const std::string entry = absl::StrCat(turn.number);
  if (grows_at_tail(key))
    return {.does = Visit::Does::kAdd,
            .changes = {{"RPUSH", key.name, entry},
                        {"LTRIM", key.name, absl::StrCat(-kKeptEntries), "-1"}}};
  return {.does = Visit::Does::kAdd,
          .changes = {{"LPUSH", key.name, entry},
                      {"LTRIM", key.name, "0", absl::StrCat(kKeptEntries - 1)}}};
}

std::string judge_entries(const MergeTable& order, const ApplicationKey& key,
                          std::span<const Visit> all, const Visit& read) {
  std::vector<const Visit*> newest_first;
  for (const RedisReply& entry : read.replies.front().items) {
    newest_first.push_back(adder_of(all, entry.text));
    if (newest_first.back() == nullptr) return absl::StrCat("nobody has pushed ", entry.text);
  }
  if (grows_at_tail(key)) std::ranges::reverse(newest_first);
  for (std::size_t i = 1; i < newest_first.size(); ++i) {
    const Visit& newer = *newest_first[i - 1];
    const Visit& older = *newest_first[i];
    if (order.is_later(*older.command, *newer.command))
      return absl::StrCat(described(*older.command), " counts as older than ",
                          described(*newer.command));
  }
  for (const Visit& push : all) {
    if (!read.must_see(push) || std::ranges::count(newest_first, &push) > 0) continue;
    const auto may_be_newer = [&](const Visit& other) {
      return other.adds() && &other != &push && order.may_see(*read.command, *other.command) &&
             !order.is_later(*push.command, *other.command);
    };
    if (std::ranges::count_if(all, may_be_newer) < kKeptEntries)
      return absl::StrCat("one of the newest entries is missing: ", described(*push.command));
  }
  return "";
}

}  // namespace

const Application kRecentEntries{"recent",     Check::kNewestStay, 2,
                                 read_entries, push_entry,         judge_entries};

}  // namespace kv::sim

// A leaderboard that keeps each player's best result: the highest with ZADD GT, or the lowest with ZADD
// LT. A reader must get a result that somebody achieved, and none that it has seen may be better.
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/purposes/application.h"

namespace kv::sim {
namespace {

bool is_lowest_best(const ApplicationKey& key) { return key.variant == 1; }

std::string score_text(const ApplicationKey& key, std::int64_t merit) {
  return absl::StrCat(is_lowest_best(key) ? 500 - merit : merit, ".5");
}

std::vector<redis::Args> read_best(const ApplicationKey& key) {
  return {{"ZSCORE", key.name, "ada"}, {"ZRANGE", key.name, "0", "-1", "WITHSCORES"}};
}

// Results improve slowly, so that records are frequent, and a later one is often the smaller one.
Visit submit_result(const ApplicationKey& key, const Turn& turn) {
  if (turn.rng.below(3) == 0) return {};
  const std::int64_t merit = turn.number + turn.rng.between(0, 60);
  return {Visit::Does::kAdd,
          merit,
          {{"ZADD", key.name, is_lowest_best(key) ? "LT" : "GT", score_text(key, merit), "ada"}}};
}

std::string judge_best(const MergeTable& order, const ApplicationKey& key,
                       std::span<const Visit> all, const Visit& read) {
  const std::string& shown = read.replies.front().text;
  const std::vector<RedisReply>& ranked = read.replies.at(1).items;
  if (shown != (ranked.empty() ? "" : ranked.back().text)) return "ZSCORE and ZRANGE differ";
  std::int64_t merit = 0;
  for (const Visit& result : all)
    if (result.adds() && order.may_see(*read.command, *result.command) &&
        score_text(key, result.amount) == shown)
      merit = result.amount;
  if (merit == 0 && !shown.empty()) return absl::StrCat("nobody has achieved ", shown);
  for (const Visit& result : all)
    if (result.amount > merit &&
        (read.must_see(result) || (read.command->is_final && result.is_answered())))
      return absl::StrCat("the best result is '", shown, "' after ", described(*result.command));
  return "";
}

}  // namespace

const Application kHighScores{"best", Check::kBestStays, 3, read_best, submit_result, judge_best};

}  // namespace kv::sim

// A rate limiter with fixed windows: each request runs INCR and PEXPIRE NX, and an operator sometimes
// deletes the counter. A request must count until the end of the window that it was told. It may also
// count in a window that another region has opened meanwhile, but never longer.
#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/purposes/application.h"

namespace kv::sim {
namespace {

// The shortest is over before other regions hear of it.
std::int64_t window_ms(const ApplicationKey& key) {
  return key.variant == 1 ? 20 : key.variant == 3 ? 2'000 : 300;
}
bool counts_in_field(const ApplicationKey& key) { return key.variant == 2; }

std::vector<redis::Args> read_window(const ApplicationKey& key) {
  return {counts_in_field(key) ? redis::Args{"HGET", key.name, "n"} : redis::Args{"GET", key.name},
          {"PTTL", key.name}};
}

Visit use_window(const ApplicationKey& key, const Turn& turn) {
  const std::uint64_t choice = turn.rng.below(12);
  if (choice == 0) return {.does = Visit::Does::kDelete, .changes = {{"DEL", key.name}}};
  if (choice < 4) return {};
  return {.does = Visit::Does::kAdd,
          .changes = {counts_in_field(key) ? redis::Args{"HINCRBY", key.name, "n", "1"}
                                           : redis::Args{"INCR", key.name},
                      {"PEXPIRE", key.name, absl::StrCat(window_ms(key)), "NX"},
                      {"PTTL", key.name}}};
}

bool may_have_opened(const Visit& request) {
  return request.adds() && (!request.is_answered() || request.replies.front().is_null());
}

// If its own window is deleted concurrently, a request ends with any window that has not been deleted.
bool may_end_early(const MergeTable& order, const ApplicationKey& key, std::span<const Visit> all,
                   const Visit& request, const Visit& read) {
  bool may_lose_window = false;
  bool may_join_ended = false;
  for (const Visit& opener : all) {
    if (!may_have_opened(opener) || !order.may_see(*read.command, *opener.command) ||
        !order.may_last(*opener.command, window_ms(key), *request.command))
      continue;
    const auto has_deleted = [&](const Visit& each) {
      return each.does == Visit::Does::kDelete && each.must_see(opener) && read.must_see(each);
    };
    may_lose_window |= may_be_deleted(order, all, opener, read);
    may_join_ended |= !order.must_last(*opener.command, window_ms(key), *read.command) &&
                      std::ranges::none_of(all, has_deleted);
  }
  return may_lose_window && may_join_ended;
}

bool may_still_count(const MergeTable& order, const ApplicationKey& key, std::span<const Visit> all,
                     const Visit& request, const MergeTable::Command& now) {
  if (order.may_last(*request.command, window_ms(key), now)) return true;
  return std::ranges::any_of(all, [&](const Visit& opener) {
    return may_have_opened(opener) &&
           order.may_last(*request.command, window_ms(key), *opener.command) &&
           order.may_see(now, *opener.command) &&
           order.may_last(*opener.command, window_ms(key), now);
  });
}

std::string judge_window(const MergeTable& order, const ApplicationKey& key,
                         std::span<const Visit> all, const Visit& read) {
  const MergeTable::Command& now = *read.command;
  const std::int64_t left_ms = read.replies.at(1).number;
  if (left_ms == -1 || 1000 * (left_ms - window_ms(key)) > order.clock_error_us())
    return absl::StrCat("the window does not end in time: its PTTL is ", left_ms);
  std::int64_t least = 0;
  std::int64_t most = 0;
  for (const Visit& request : all) {
    if (!request.adds() || !order.may_see(now, *request.command)) continue;
    if (may_still_count(order, key, all, request, now)) ++most;
    if (read.must_see(request) &&
        order.must_last(*request.command, request.replies.back().number, now) &&
        !may_be_deleted(order, all, request, read) &&
        !may_end_early(order, key, all, request, read))
      ++least;
  }
  std::int64_t count = 0;
  const RedisReply& shown = read.replies.front();
  if ((shown.is_null() || absl::SimpleAtoi(shown.text, &count)) && count >= least && count <= most)
    return "";
  return absl::StrCat("the count is '", shown.text, "', but open windows have ", least, " to ",
                      most, " requests");
}

}  // namespace

const Application kRateLimiter{"window",    Check::kWindowEnds, 4,
                               read_window, use_window,         judge_window};

}  // namespace kv::sim

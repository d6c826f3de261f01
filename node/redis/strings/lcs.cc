// LCS: the longest text that two strings have in common, if each may leave out some of its bytes.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {
namespace {

constexpr std::size_t kMostTableBytes = 64 << 20;  // other clients wait meanwhile

struct LcsWords {
  bool wants_length = false;
  bool wants_places = false;
  bool with_lengths = false;
  std::int64_t least = 0;  // bytes of a match
};

// An error, or null.
RedisReply read_lcs_words(const Args& args, LcsWords& words) {
  for (std::size_t i = 3; i < args.size(); ++i) {
    if (is_word(args[i], "IDX")) {
      words.wants_places = true;
    } else if (is_word(args[i], "LEN")) {
      words.wants_length = true;
    } else if (is_word(args[i], "WITHMATCHLEN")) {
      words.with_lengths = true;
    } else if (is_word(args[i], "MINMATCHLEN") && i + 1 < args.size()) {
      const auto least = to_number(args[++i]);
      if (!least.has_value()) return not_a_number();
      words.least = *least;
    } else {
      return syntax_error();
    }
  }
  if (words.wants_length && words.wants_places)
    return RedisReply::error("ERR If you want both the length and indexes, please just use IDX.");
  return {};
}

struct Match {  // of the bytes a, a + 1 ... and b, b + 1 ...
  std::size_t a = 0;
  std::size_t b = 0;
  std::size_t size = 0;
};

struct Common {
  std::string text;
  std::vector<Match> matches;  // the last one first
};

// How long it is for each pair of beginnings, and from there back.
Common common_text(const std::string& a, const std::string& b) {
  const std::size_t width = b.size() + 1;
  std::vector<std::uint32_t> lengths((a.size() + 1) * width);
  for (std::size_t i = 1; i <= a.size(); ++i)
    for (std::size_t j = 1; j <= b.size(); ++j)
      lengths[i * width + j] =
          a[i - 1] == b[j - 1] ? lengths[(i - 1) * width + j - 1] + 1
                               : std::max(lengths[(i - 1) * width + j], lengths[i * width + j - 1]);
  Common common;
  for (std::size_t i = a.size(), j = b.size(); i > 0 && j > 0;) {
    if (a[i - 1] != b[j - 1]) {
      lengths[(i - 1) * width + j] > lengths[i * width + j - 1] ? --i : --j;
      continue;
    }
    common.text.push_back(a[i - 1]);
    const bool goes_on =
        !common.matches.empty() && common.matches.back().a == i && common.matches.back().b == j;
    if (!goes_on) common.matches.push_back({i, j, 0});
    Match& match = common.matches.back();
    match = {--i, --j, match.size + 1};
  }
  std::reverse(common.text.begin(), common.text.end());
  return common;
}

RedisReply first_and_last(std::size_t first, std::size_t size) {
  return RedisReply::list(RedisReply::Kind::kArray,
                          {RedisReply::of(static_cast<std::int64_t>(first)),
                           RedisReply::of(static_cast<std::int64_t>(first + size - 1))});
}

RedisReply places_of(const Common& common, const LcsWords& words) {
  std::vector<RedisReply> matches;
  for (const Match& match : common.matches) {
    const auto size = static_cast<std::int64_t>(match.size);
    if (size < words.least) continue;
    std::vector<RedisReply> items{first_and_last(match.a, match.size),
                                  first_and_last(match.b, match.size)};
    if (words.with_lengths) items.push_back(RedisReply::of(size));
    matches.push_back(RedisReply::list(RedisReply::Kind::kArray, std::move(items)));
  }
  return RedisReply::list(
      RedisReply::Kind::kMap,
      {RedisReply::of("matches"), RedisReply::list(RedisReply::Kind::kArray, std::move(matches)),
       RedisReply::of("len"), RedisReply::of(static_cast<std::int64_t>(common.text.size()))});
}

void lcs(const Runner& runner, const Args& args, const Runner::Done& done) {
  runner.run_all(
      {{"GET", args[1]}, {"GET", args[2]}}, [args, done](const std::vector<RedisReply>& texts) {
        for (const RedisReply& text : texts)
          if (text.is_error())
            return done(failure_of(text) == RedisFailure::kWrongType
                            ? RedisReply::error("ERR The specified keys must contain string values")
                            : text);
        LcsWords words;
        if (RedisReply error = read_lcs_words(args, words); error.is_error())
          return done(std::move(error));
        const std::string& a = texts[0].text;
        const std::string& b = texts[1].text;
        if ((a.size() + 1) * (b.size() + 1) > kMostTableBytes / sizeof(std::uint32_t))
          return done(RedisReply::error(
              absl::StrCat("ERR Insufficient memory, transient memory for LCS exceeds ",
                           kMostTableBytes, " bytes")));
        Common common = common_text(a, b);
        if (words.wants_places) return done(places_of(common, words));
        if (words.wants_length)
          return done(RedisReply::of(static_cast<std::int64_t>(common.text.size())));
        done(RedisReply::of(std::move(common.text)));
      });
}

}  // namespace

std::vector<Command> lcs_commands() {
  return {
      {"LCS", -3, kRead, lcs, kTwoKeys},
  };
}

}  // namespace kv::redis

#include "node/keyspace/layout/score.h"

#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>

#include "absl/strings/ascii.h"

namespace kv::layout {

std::optional<double> parse_score(std::string_view text) {
  double score = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), score);
  if (error == std::errc() && end == text.data() + text.size() && !std::isnan(score)) return score;

  // Redis also accepts the other forms that the C library reads, such as "+1" and "0x10".
  constexpr std::size_t kMostDigits = 5 * 1024;
  if (text.empty() || text.size() > kMostDigits || absl::ascii_isspace(text.front()))
    return std::nullopt;
  const std::string copy = absl::AsciiStrToLower(std::string(text));
  if (copy == "+inf" || copy == "+infinity") return HUGE_VAL;
  char* rest = nullptr;
  if (!std::isfinite(std::strtold(copy.c_str(), &rest)) || rest != copy.c_str() + copy.size())
    return std::nullopt;
  // Converting the long double would round twice, and sometimes give the neighbouring double.
  return std::strtod(copy.c_str(), nullptr);
}

}  // namespace kv::layout

#include "proto/shared/fixed_point.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace kv {
namespace {

absl::int128 power_of_ten(int exponent) {
  static const auto powers = [] {
    std::array<absl::int128, FixedPoint::kDigits + 1> all{1};
    for (std::size_t i = 1; i < all.size(); ++i) all[i] = all[i - 1] * 10;
    return all;
  }();
  return powers[static_cast<std::size_t>(exponent)];
}

absl::int128 fractions_in_one() { return power_of_ten(FixedPoint::kDigits); }
absl::int128 greatest_floor() { return power_of_ten(FixedPoint::kDigits) - 1; }

// Removes a leading sign. Returns true if it was a minus.
bool take_sign(std::string_view& text) {
  const bool is_negative = text.starts_with('-');
  if (is_negative || text.starts_with('+')) text.remove_prefix(1);
  return is_negative;
}

std::string_view take_digits(std::string_view& text) {
  std::size_t count = 0;
  while (count < text.size() && text[count] >= '0' && text[count] <= '9') ++count;
  const std::string_view digits = text.substr(0, count);
  text.remove_prefix(count);
  return digits;
}

// Parses what follows the digits of a number: nothing, or an exponent such as "e-5".
std::optional<int> parse_exponent(std::string_view text) {
  if (text.empty()) return 0;
  if (text.front() != 'e' && text.front() != 'E') return std::nullopt;
  text.remove_prefix(1);
  const bool is_negative = take_sign(text);
  const std::string_view digits = take_digits(text);
  if (digits.empty() || digits.size() > 3 || !text.empty()) return std::nullopt;
  int exponent = 0;
  for (const char digit : digits) exponent = exponent * 10 + (digit - '0');
  return is_negative ? -exponent : exponent;
}

std::string without_trailing_zeros(std::string with_point) {
  with_point.erase(with_point.find_last_not_of('0') + 1);
  if (with_point.back() == '.') with_point.pop_back();
  return with_point;
}

// Adds as INCRBYFLOAT does. Returns nullopt if that command would reject `set`.
std::optional<std::string> rounded_sum(const std::string& set, const std::string& added) {
  constexpr std::size_t kLongestFloat = 5 * 1024;  // As in Redis.
  if (set.empty() || set.size() > kLongestFloat ||
      absl::ascii_isspace(static_cast<unsigned char>(set.front())))
    return std::nullopt;
  char* end = nullptr;
  const long double number = std::strtold(set.c_str(), &end);
  if (end != set.c_str() + set.size() || !std::isfinite(number)) return std::nullopt;
  const std::string sum = without_trailing_zeros(
      absl::StrFormat("%.17Lf", number + std::strtold(added.c_str(), nullptr)));
  return sum == "-0" ? "0" : sum;
}

}  // namespace

std::optional<FixedPoint> FixedPoint::parse(std::string_view text, int whole_digits) {
  constexpr std::size_t kLongestText = 100;
  if (text.size() > kLongestText) return std::nullopt;
  const bool is_negative = take_sign(text);
  const std::string_view whole = take_digits(text);
  if (text.starts_with('.')) text.remove_prefix(1);
  const std::string_view fraction = take_digits(text);
  const std::optional<int> exponent = parse_exponent(text);
  if (!exponent.has_value() || (whole.empty() && fraction.empty())) return std::nullopt;

  FixedPoint number;
  int place = static_cast<int>(whole.size()) + *exponent;  // A digit counts 10^place times.
  for (const std::string_view digits : {whole, fraction})
    for (const char digit : digits) {
      --place;
      if (digit == '0') continue;
      if (place >= whole_digits || place < -kDigits) return std::nullopt;
      if (place >= 0)
        number.floor_ += power_of_ten(place) * (digit - '0');
      else
        number.fraction_ += power_of_ten(kDigits + place) * (digit - '0');
    }
  return is_negative ? -number : number;
}

std::string FixedPoint::to_text() const {
  if (is_int64()) return absl::StrCat(to_int64());
  const FixedPoint size = floor_ < 0 ? -*this : *this;
  return without_trailing_zeros(
      absl::StrFormat("%s%d.%0*d", floor_ < 0 ? "-" : "", size.floor_, kDigits, size.fraction_));
}

std::int64_t FixedPoint::to_int64() const {
  return static_cast<std::int64_t>(
      std::clamp(floor_, absl::int128(INT64_MIN), absl::int128(INT64_MAX)));
}

bool FixedPoint::is_saturated() const {
  return floor_ >= greatest_floor() || floor_ <= -greatest_floor();
}

FixedPoint FixedPoint::operator-() const {
  FixedPoint negated;
  negated.floor_ = -floor_;
  if (fraction_ != 0) {
    negated.floor_ -= 1;
    negated.fraction_ = fractions_in_one() - fraction_;
  }
  return negated;
}

FixedPoint FixedPoint::operator+(const FixedPoint& other) const {
  FixedPoint sum;
  sum.floor_ = floor_ + other.floor_;
  sum.fraction_ = fraction_ + other.fraction_;
  if (sum.fraction_ >= fractions_in_one()) {
    sum.floor_ += 1;
    sum.fraction_ -= fractions_in_one();
  }
  sum.floor_ = std::clamp(sum.floor_, -greatest_floor(), greatest_floor());
  return sum;
}

std::optional<std::string> with_increments(std::optional<std::string> set,
                                           const std::optional<std::string>& added) {
  if (!added.has_value()) return set;
  if (!set.has_value()) return added;
  const std::optional<FixedPoint> by = FixedPoint::parse(*added);
  if (!by.has_value()) return set;
  const std::optional<FixedPoint> base = FixedPoint::parse(*set);
  if (!base.has_value()) {
    if (*by == FixedPoint()) return set;
    return rounded_sum(*set, *added).value_or(*std::move(set));
  }
  const FixedPoint total = *base + *by;
  if (total.is_int64() || (by->is_int64() && *set == absl::StrCat(base->to_int64())))
    return absl::StrCat(total.to_int64());
  return total.to_text();
}

}  // namespace kv

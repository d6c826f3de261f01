// Whether the answers about one strict key have one order that fits their times: each operation at one moment between its question
// and its answer (linearizability). The key begins without a value.
//
// What is called wrong is wrong. The other way round there are two allowances, which keep the time linear: where many choices among
// the writes of unknown outcome explain the same answers, one of these may be counted twice; and those whose values nobody saw may all
// expire as early as the first of them.
//
// Thread-safety: pure. Time: least if no value is put twice, fences are known, and additions have few different amounts, all positive.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

namespace kv::check {

// Attempts with one request id are one operation, from the start of the first to the end of the last.
struct StrictOperation {
  enum class Kind : std::uint8_t { kGet, kPut, kDelete, kAdd };
  enum class If : std::uint8_t { kAlways, kAbsent, kCurrent };
  enum class Outcome : std::uint8_t {
    kOk,
    kNotMet,      // its condition; of an addition: the value is no number
    kNotApplied,  // says nothing of the key
    kUnknown      // takes effect at any time after its start, or never
  };
  static constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();

  Kind kind = Kind::kGet;
  Outcome outcome = Outcome::kOk;
  std::int64_t start_us = 0;
  std::int64_t end_us = 0;
  std::optional<std::string> value{};  // that is put, or that a get found
  std::uint64_t fence = 0;             // of the answer; 0: not told

  If condition = If::kAlways;  // of a put or a delete
  // Of kCurrent: what the key had for the token. Without a fence only values are compared.
  std::optional<std::string> current{};
  std::uint64_t current_fence = 0;

  // Of an addition. No value counts as 0; the sum is the new value, in decimal, and expires as the old one would have.
  std::int64_t amount = 0;
  std::int64_t sum = 0;

  std::int64_t may_expire_us =
      kNever;         // of a put or an addition: from then on its value may be gone
  std::string who{};  // for the explanation
};

struct StrictFinding {
  enum class Result : std::uint8_t { kLinearizable, kWrong, kTooManyWays };
  Result result = Result::kLinearizable;
  std::string why{};  // for people, in several lines
};

// The operations may come in any order.
StrictFinding check_linearizable(const std::vector<StrictOperation>& operations);

std::string in_words(const StrictOperation& operation);

}  // namespace kv::check

// About how many different elements have been added to something, from 12 KiB at most: a HyperLogLog, as Redis writes it into a string.
//
// The hash of an element names one of the registers, and how many zeros follow: each register keeps the most. So the union of two is the
// greater of each register, and it does not matter who has added what, or how often.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv::redis {

class HyperLogLog {
 public:
  // None: the text is not one. `is_sound`: false, if it begins like one.
  static std::optional<HyperLogLog> of(std::string_view text, bool& is_sound);
  static bool may_be(std::string_view text);  // it begins like one

  bool add(std::string_view element);   // whether that changes anything
  bool join(const HyperLogLog& other);  // likewise
  std::int64_t count() const;           // by Ertl's estimator
  std::string to_text() const;          // short while few registers are used

 private:
  static constexpr std::size_t kRegisters = 1 << 14;
  bool raise(std::size_t at, std::uint8_t zeros);
  bool read_short(std::string_view runs);
  void read_long(std::string_view registers);
  std::optional<std::string> short_text() const;

  std::array<std::uint8_t, kRegisters> registers_{};
  bool is_long_ = false;  // as it was written
};

// What Redis has counted last and kept in the text; none: it has changed since.
std::optional<std::int64_t> kept_count(std::string_view text);

}  // namespace kv::redis

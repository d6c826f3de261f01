// Strings as rows of bits, the highest bit of each byte first.
#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/parts.h"
#include "node/redis/sequence.h"
#include "node/redis/strings/text.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

constexpr std::int64_t kMostBits = std::int64_t{1} << 32;  // that a string of Redis has
constexpr std::int64_t kMostBitsHere = std::int64_t{8} * kMaxValueBytes;

RedisReply not_an_offset() {
  return RedisReply::error("ERR bit offset is not an integer or out of range");
}
RedisReply too_far() {
  return RedisReply::error(
      absl::StrCat("ERR bit offset is not an integer or out of range: a value has at most ",
                   kMaxValueBytes, " bytes"));
}

// "#3": the third field of so many bits.
std::optional<std::int64_t> to_offset(std::string_view text, int field_bits = 0) {
  const bool is_place = field_bits > 0 && text.starts_with('#');
  const auto number = to_number(text.substr(is_place ? 1 : 0));
  if (!number.has_value() || *number < 0 || *number >= kMostBits) return std::nullopt;
  const std::int64_t offset = *number * (is_place ? field_bits : 1);
  return offset < kMostBits ? std::optional(offset) : std::nullopt;
}

unsigned bit_at(std::string_view text, std::int64_t at) {
  const auto byte = static_cast<std::size_t>(at / 8);
  return byte < text.size() ? static_cast<unsigned char>(text[byte]) >> (7 - at % 8) & 1U : 0;
}
void set_bit(std::string& text, std::int64_t at, unsigned bit) {
  char& byte = text[static_cast<std::size_t>(at / 8)];
  const unsigned mask = 1U << (7 - at % 8);
  byte = static_cast<char>(bit == 0 ? static_cast<unsigned char>(byte) & ~mask
                                    : static_cast<unsigned char>(byte) | mask);
}

std::size_t byte_of(std::int64_t bit) { return static_cast<std::size_t>(bit / 8); }

// The bytes that have the bits from `first` to `last`, as far as the text goes.
std::string bytes_with(Text& text, std::int64_t first, std::int64_t last) {
  return text.read(byte_of(first), byte_of(last) - byte_of(first) + 1);
}

RedisReply getbit(Call& call) {
  const auto at = to_offset(call.args[2]);
  if (!at.has_value()) return not_an_offset();
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  return RedisReply::of(std::int64_t{bit_at(bytes_with(text, *at, *at), *at % 8)});
}

RedisReply setbit(Call& call) {
  const auto at = to_offset(call.args[2]);
  if (!at.has_value()) return not_an_offset();
  if (*at >= kMostBitsHere) return too_far();
  if (call.args[3] != "0" && call.args[3] != "1")
    return RedisReply::error("ERR bit is not an integer or out of range");
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  const std::string before = bytes_with(text, *at, *at);
  std::string byte = before;
  byte.resize(1, '\0');
  set_bit(byte, *at % 8, call.args[3] == "1" ? 1 : 0);
  if (byte != before) text.write(byte_of(*at), byte);
  text.save();
  return RedisReply::of(std::int64_t{bit_at(before, *at % 8)});
}

// ---- Counting and looking for them ------------------------------------------------------------------------------------

struct BitRange {  // of bits, from the first to the last
  std::int64_t first = 0;
  std::int64_t last = 0;
  bool is_empty() const { return first > last; }
};

// Of `first` and `last` in a text of so many bytes; `unit`: BIT, BYTE or none. An error, or null.
RedisReply read_bit_range(std::int64_t first, std::int64_t last, const std::string* unit,
                          std::size_t bytes, BitRange& range) {
  const bool is_bits = unit != nullptr && is_word(*unit, "BIT");
  if (unit != nullptr && !is_bits && !is_word(*unit, "BYTE")) return syntax_error();
  const std::int64_t size = static_cast<std::int64_t>(bytes) * (is_bits ? 8 : 1);
  const auto place = [size](std::int64_t at) {
    return at < 0 ? std::max<std::int64_t>(at + size, 0) : at;
  };
  range.first = std::min(place(first), size);
  range.last = std::min(place(last), size - 1);
  if (!is_bits) range = {range.first * 8, range.last * 8 + 7};
  return {};
}

// The first word whose bits matter is looked at bit by bit, and so is the last.
std::int64_t count_bits(std::string_view text, BitRange range) {
  std::int64_t count = 0;
  for (; !range.is_empty() && range.first % 8 != 0; ++range.first)
    count += bit_at(text, range.first);
  for (std::uint64_t word = 0; range.last - range.first >= 63; range.first += 64) {
    std::memcpy(&word, text.data() + range.first / 8, sizeof word);
    count += std::popcount(word);
  }
  for (; !range.is_empty(); ++range.first) count += bit_at(text, range.first);
  return count;
}

// Of the first bit like that; -1: there is none.
std::int64_t find_bit(std::string_view text, BitRange range, unsigned bit) {
  const char other = bit == 0 ? '\xff' : '\0';
  while (!range.is_empty()) {
    const bool is_whole_byte = range.first % 8 == 0 && range.last - range.first >= 7;
    if (is_whole_byte && text[static_cast<std::size_t>(range.first / 8)] == other) {
      range.first += 8;
      continue;
    }
    if (bit_at(text, range.first) == bit) return range.first;
    ++range.first;
  }
  return -1;
}

// Calls `visit` with one piece after another, until it returns false: with its bytes, the bits of the
// range in these, and the place of their first bit in the text.
template <typename Visit>
void visit_pieces(Text& text, BitRange range, Visit visit) {
  constexpr std::int64_t kPieceBits = std::int64_t{8} * 16 * 1024;
  while (!range.is_empty()) {
    const std::int64_t start = range.first / 8 * 8;
    const std::int64_t last = std::min(range.last, start + kPieceBits - 1);
    if (!visit(bytes_with(text, start, last), BitRange{range.first - start, last - start}, start))
      return;
    range.first = last + 1;
  }
}

RedisReply bitcount(Call& call) {
  const Args& args = call.args;
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(0);
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  std::int64_t first = 0;
  std::int64_t last = -1;
  if (args.size() == 3 || args.size() > 5) return syntax_error();
  if (args.size() > 3) {
    const auto from = to_number(args[2]);
    const auto to = to_number(args[3]);
    if (!from.has_value() || !to.has_value()) return not_a_number();
    first = *from;
    last = *to;
  }
  if (first < 0 && last < 0 && first > last) return RedisReply::of(0);
  BitRange range;
  RedisReply error =
      read_bit_range(first, last, args.size() == 5 ? &args[4] : nullptr, text.size(), range);
  if (error.is_error()) return error;
  std::int64_t count = 0;
  visit_pieces(text, range, [&](std::string_view piece, BitRange bits, std::int64_t) {
    count += count_bits(piece, bits);
    return true;
  });
  return RedisReply::of(count);
}

RedisReply bitpos(Call& call) {
  const Args& args = call.args;
  const auto bit = to_number(args[2]);
  if (!bit.has_value()) return not_a_number();
  if (*bit != 0 && *bit != 1) return RedisReply::error("ERR The bit argument must be 1 or 0.");
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(*bit == 1 ? -1 : 0);
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  if (args.size() > 6) return syntax_error();
  const auto first = args.size() > 3 ? to_number(args[3]) : 0;
  const bool has_end = args.size() > 4;
  const auto last = has_end ? to_number(args[4]) : -1;
  if (!first.has_value() || !last.has_value()) return not_a_number();
  Text text(call.key);
  BitRange range;
  if (RedisReply error =
          read_bit_range(*first, *last, args.size() == 6 ? &args[5] : nullptr, text.size(), range);
      error.is_error())
    return error;
  if (range.is_empty()) return RedisReply::of(-1);
  std::int64_t at = -1;
  visit_pieces(text, range, [&](std::string_view piece, BitRange bits, std::int64_t start) {
    const std::int64_t found = find_bit(piece, bits, static_cast<unsigned>(*bit));
    if (found >= 0) at = start + found;
    return found < 0;
  });
  // Behind the text, all are 0.
  return RedisReply::of(at < 0 && *bit == 0 && !has_end ? range.last + 1 : at);
}

// ---- Numbers of any width ---------------------------------------------------------------------------------------------

__extension__ using WideNumber = __int128;

struct Field {
  enum class Do { kGet, kSet, kAdd };
  enum class Overflow { kWrap, kSaturate, kFail };
  Do what = Do::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  int bits = 0;
  std::int64_t at = 0;
  std::int64_t number = 0;  // that is set or added

  WideNumber least() const { return is_signed ? -(WideNumber{1} << (bits - 1)) : 0; }
  WideNumber most() const { return (WideNumber{1} << (is_signed ? bits - 1 : bits)) - 1; }
  WideNumber wrapped(WideNumber value) const {
    const WideNumber low = value & ((WideNumber{1} << bits) - 1);
    return low > most() ? low - (WideNumber{1} << bits) : low;
  }
};

// "i16" or "u8".
bool read_width(std::string_view text, Field& field) {
  field.is_signed = text.starts_with('i');
  const auto bits = text.empty() ? std::nullopt : to_number(text.substr(1));
  if ((!field.is_signed && !text.starts_with('u')) || !bits.has_value()) return false;
  if (*bits < 1 || *bits > (field.is_signed ? 64 : 63)) return false;
  field.bits = static_cast<int>(*bits);
  return true;
}

// An error, or null.
RedisReply read_fields(const Args& args, std::vector<Field>& fields) {
  auto overflow = Field::Overflow::kWrap;
  for (std::size_t i = 2; i < args.size();) {
    const std::size_t more = args.size() - i - 1;
    if (is_word(args[i], "OVERFLOW") && more > 0) {
      const std::string& word = args[i + 1];
      if (!is_word(word, "WRAP") && !is_word(word, "SAT") && !is_word(word, "FAIL"))
        return RedisReply::error("ERR Invalid OVERFLOW type specified");
      overflow = is_word(word, "WRAP")  ? Field::Overflow::kWrap
                 : is_word(word, "SAT") ? Field::Overflow::kSaturate
                                        : Field::Overflow::kFail;
      i += 2;
      continue;
    }
    Field field{.overflow = overflow};
    if (is_word(args[i], "SET")) field.what = Field::Do::kSet;
    if (is_word(args[i], "INCRBY")) field.what = Field::Do::kAdd;
    const bool is_get = field.what == Field::Do::kGet;
    if ((is_get && !is_word(args[i], "GET")) || more < (is_get ? 2 : 3)) return syntax_error();
    if (!read_width(args[i + 1], field))
      return RedisReply::error(
          "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported "
          "but "
          "i64 is.");
    const auto at = to_offset(args[i + 2], field.bits);
    if (!at.has_value()) return not_an_offset();
    field.at = *at;
    if (!is_get) {
      if (field.at + field.bits > kMostBitsHere) return too_far();
      const auto number = to_number(args[i + 3]);
      if (!number.has_value()) return not_a_number();
      field.number = *number;
    }
    fields.push_back(field);
    i += is_get ? 3 : 4;
  }
  return {};
}

WideNumber number_in(std::string_view text, const Field& field) {
  WideNumber number = 0;
  for (int i = 0; i < field.bits; ++i) number = number << 1 | bit_at(text, field.at + i);
  return field.wrapped(number);
}

RedisReply run_field(const Field& field, std::string& text) {
  const WideNumber before = number_in(text, field);
  const auto answer = [](WideNumber number) {
    return RedisReply::of(static_cast<std::int64_t>(number));
  };
  if (field.what == Field::Do::kGet) return answer(before);
  const bool is_added = field.what == Field::Do::kAdd;
  // What is set without a sign is read without one.
  WideNumber after = is_added          ? before + field.number
                     : field.is_signed ? WideNumber{field.number}
                                       : WideNumber{static_cast<std::uint64_t>(field.number)};
  if (after < field.least() || after > field.most()) {
    if (field.overflow == Field::Overflow::kFail) return {};
    after = field.overflow == Field::Overflow::kWrap
                ? field.wrapped(after)
                : std::clamp(after, field.least(), field.most());
  }
  for (int i = 0; i < field.bits; ++i)
    set_bit(text, field.at + i, static_cast<unsigned>(after >> (field.bits - 1 - i) & 1));
  return answer(is_added ? after : before);
}

// A field that is written makes the text reach it, even if it overflows.
RedisReply run_field_in(Field field, Text& text) {
  const std::size_t from = byte_of(field.at);
  const std::string before = bytes_with(text, field.at, field.at + field.bits - 1);
  field.at %= 8;
  std::string bytes = before;
  if (field.what != Field::Do::kGet) bytes.resize(byte_of(field.at + field.bits - 1) + 1, '\0');
  RedisReply answer = run_field(field, bytes);
  if (bytes != before) text.write(from, bytes);
  return answer;
}

RedisReply bitfield(Call& call) {
  std::vector<Field> fields;
  if (RedisReply error = read_fields(call.args, fields); error.is_error()) return error;
  const auto is_write = [](const Field& field) { return field.what != Field::Do::kGet; };
  const bool writes = std::any_of(fields.begin(), fields.end(), is_write);
  if (writes && call.args[0] == "BITFIELD_RO")
    return RedisReply::error("ERR BITFIELD_RO only supports the GET subcommand");
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  std::vector<RedisReply> answers;
  answers.reserve(fields.size());
  for (const Field& field : fields) answers.push_back(run_field_in(field, text));
  text.save();
  return RedisReply::list(Kind::kArray, std::move(answers));
}

// ---- Several strings --------------------------------------------------------------------------------------------------

void combine_bits(const std::string& operation, std::string& all, std::string next) {
  const bool is_and = is_word(operation, "AND");
  const bool is_or = is_word(operation, "OR");
  const std::size_t size = std::max(all.size(), next.size());
  all.resize(size, '\0');
  next.resize(size, '\0');
  for (std::size_t at = 0; at < size; ++at)
    all[at] = static_cast<char>(is_and  ? all[at] & next[at]
                                : is_or ? all[at] | next[at]
                                        : all[at] ^ next[at]);
}

// BITOP operation target source... One source after another is read: all of them may not fit into memory.
void bitop(const Runner& runner, const Args& args, const Runner::Done& done) {
  const std::string& operation = args[1];
  const bool is_not = is_word(operation, "NOT");
  if (!is_not && !is_word(operation, "AND") && !is_word(operation, "OR") &&
      !is_word(operation, "XOR"))
    return done(syntax_error());
  if (is_not && args.size() != 4)
    return done(RedisReply::error("ERR BITOP NOT must be called with a single source key."));
  std::vector<Args> reads;
  for (std::size_t i = 3; i < args.size(); ++i) reads.push_back({"GET", args[i]});
  const auto all = std::make_shared<std::optional<std::string>>();
  const auto read = [runner, operation, all](const Args& get, const Runner::Done& done_one) {
    runner.run(get, [operation, all, done_one](RedisReply text) {
      if (text.is_error()) return done_one(std::move(text));
      if (all->has_value())
        combine_bits(operation, **all, std::move(text.text));
      else
        *all = std::move(text.text);
      done_one({});
    });
  };
  one_by_one(
      std::move(reads), read,
      [=, target = args[2]](std::vector<RedisReply> replies) {
        if (replies.back().is_error()) return done(std::move(replies.back()));
        std::string& result = **all;
        if (is_not)
          for (char& byte : result) byte = static_cast<char>(~static_cast<unsigned char>(byte));
        const auto size = static_cast<std::int64_t>(result.size());
        Args store{"DEL", target};
        if (size > 0) store = {"SET", target, std::move(result)};
        runner.run(std::move(store), [done, size](RedisReply stored) {
          done(stored.is_error() ? std::move(stored) : RedisReply::of(size));
        });
      },
      [](const RedisReply& reply) { return reply.is_error(); });
}

}  // namespace

std::vector<Command> bitmap_commands() {
  return {
      {"GETBIT", 3, kRead | kFast, getbit},
      {"SETBIT", 4, kWrite | kFast, setbit},
      {"BITCOUNT", -2, kRead | kFast, bitcount},
      {"BITPOS", -3, kRead | kFast, bitpos},
      {"BITFIELD", -2, kWrite | kFast, bitfield, "setbit"},
      {"BITFIELD_RO", -2, kRead | kFast, bitfield},
      {"BITOP", -4, kWrite | kWritesFirstKey, bitop, {2, -1, 1}},
  };
}

}  // namespace kv::redis

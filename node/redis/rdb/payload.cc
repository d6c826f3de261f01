#include "node/redis/rdb/payload.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <string_view>
#include <utility>
#include <vector>

#include "node/redis/arguments.h"
#include "node/redis/rdb/packed.h"
#include "node/redis/rdb/reader.h"
#include "node/redis/rdb/stream_codec.h"

namespace kv::redis::rdb {
namespace {

constexpr std::uint64_t kVersion = 10;  // of Redis 7.0
constexpr std::size_t kSealBytes = 10;
constexpr std::size_t kMostBytes = 128 << 20;

// The first byte.
enum Format : std::uint8_t {
  kText = 0,
  kTexts = 1,
  kMembers = 2,
  kScoresInDigits = 3,
  kFields = 4,
  kScores = 5,
  kListZiplist = 10,
  kIntset = 11,
  kScoresZiplist = 12,
  kFieldsZiplist = 13,
  kQuicklist = 14,
  kFirstStream = 15,
  kFieldsListpack = 16,
  kScoresListpack = 17,
  kSecondQuicklist = 18,
  kSecondStream = 19,
  kMembersListpack = 20,
  kThirdStream = 21,
};

// CRC-64 as Jones has it.
std::uint64_t checksum(std::string_view bytes) {
  static const auto kTable = [] {
    std::array<std::uint64_t, 256> table{};
    for (std::uint64_t i = 0; i < table.size(); ++i) {
      std::uint64_t sum = i;
      for (int bit = 0; bit < 8; ++bit)
        sum = (sum & 1) != 0 ? sum >> 1 ^ 0x95ac9329ac4bc9b5 : sum >> 1;
      table[i] = sum;
    }
    return table;
  }();
  std::uint64_t sum = 0;
  for (const char each : bytes)
    sum = kTable[(sum ^ static_cast<unsigned char>(each)) & 0xff] ^ sum >> 8;
  return sum;
}

// ---- Reading ----------------------------------------------------------------------------------------------------------

std::string read_score(Reader& reader, Format format) {
  double score = 0;
  if (format == kScores) {
    score = std::bit_cast<double>(reader.little(8));
  } else {
    const std::uint8_t size = reader.byte();
    const std::string text = size < 253    ? std::string(reader.take(size))
                             : size == 255 ? "-inf"
                                           : "inf";
    const auto number = size == 253 ? std::nullopt : to_score(text);
    if (!number.has_value()) reader.give_up();
    score = number.value_or(0);
  }
  if (std::isnan(score)) reader.give_up();
  return reader.is_broken() ? "0" : from_score(score);
}

Texts read_texts(Reader& reader, std::uint64_t count) {
  Texts texts;
  for (; count > 0 && !reader.is_broken(); --count) texts.push_back(reader.text());
  return texts;
}

Texts read_scores(Reader& reader, Format format) {
  Texts items;
  for (std::uint64_t count = reader.length(); count > 0 && !reader.is_broken(); --count) {
    items.push_back(reader.text());
    items.push_back(read_score(reader, format));
  }
  return items;
}

Texts read_quicklist(Reader& reader, Format format) {
  constexpr std::uint64_t kAlone = 1;
  Texts items;
  for (std::uint64_t count = reader.length(); count > 0 && !reader.is_broken(); --count) {
    const std::uint64_t kind = format == kSecondQuicklist ? reader.length() : 0;
    if (kind > 2) reader.give_up();
    Texts some = kind == kAlone               ? Texts{reader.text()}
                 : format == kSecondQuicklist ? read_listpack(reader)
                                              : read_ziplist(reader);
    std::move(some.begin(), some.end(), std::back_inserter(items));
  }
  return items;
}

// Scores that were packed are as clients wrote them, or numbers.
Texts with_scores(Reader& reader, Texts items) {
  for (std::size_t i = 1; i < items.size(); i += 2) {
    const auto score = to_score(items[i]);
    if (!score.has_value()) reader.give_up();
    items[i] = from_score(score.value_or(0));
  }
  return items;
}

Value read_value(Reader& reader) {
  const auto format = static_cast<Format>(reader.byte());
  switch (format) {
    case kText:
      return {Type::kString, {reader.text()}};
    case kTexts:
      return {Type::kList, read_texts(reader, reader.length())};
    case kListZiplist:
      return {Type::kList, read_ziplist(reader)};
    case kQuicklist:
    case kSecondQuicklist:
      return {Type::kList, read_quicklist(reader, format)};
    case kMembers:
      return {Type::kSet, read_texts(reader, reader.length())};
    case kIntset:
      return {Type::kSet, read_intset(reader)};
    case kMembersListpack:
      return {Type::kSet, read_listpack(reader)};
    case kFields: {
      const std::uint64_t count = reader.length();
      if (count > reader.left()) reader.give_up();
      return {Type::kHash, read_texts(reader, 2 * count)};
    }
    case kFieldsZiplist:
      return {Type::kHash, read_ziplist(reader)};
    case kFieldsListpack:
      return {Type::kHash, read_listpack(reader)};
    case kScores:
    case kScoresInDigits:
      return {Type::kSortedSet, read_scores(reader, format)};
    case kScoresZiplist:
      return {Type::kSortedSet, with_scores(reader, read_ziplist(reader))};
    case kScoresListpack:
      return {Type::kSortedSet, with_scores(reader, read_listpack(reader))};
    case kFirstStream:
      return {Type::kStream, {}, read_stream(reader, StreamVersion::kFirst)};
    case kSecondStream:
      return {Type::kStream, {}, read_stream(reader, StreamVersion::kSecond)};
    case kThirdStream:
      return {Type::kStream, {}, read_stream(reader, StreamVersion::kThird)};
  }
  reader.give_up();
  return {};
}

// Whether a key can hold it: something, in pairs where it has pairs, and no name twice.
bool is_sound(const Value& value) {
  if (value.type == Type::kStream) return true;
  if (value.items.empty()) return false;
  if (value.type == Type::kString || value.type == Type::kList) return true;
  const std::size_t width = value.type == Type::kSet ? 1 : 2;
  std::vector<std::string_view> names;
  for (std::size_t i = 0; i < value.items.size(); i += width) names.push_back(value.items[i]);
  std::sort(names.begin(), names.end());
  const bool is_twice = std::adjacent_find(names.begin(), names.end()) != names.end();
  return !is_twice && value.items.size() % width == 0;
}

}  // namespace

std::optional<std::string_view> unsealed(std::string_view payload) {
  if (payload.size() < kSealBytes) return std::nullopt;
  Room plenty(payload.size());
  Reader seal(payload.substr(payload.size() - 8), plenty);
  // The version says nothing that the first byte does not: what it names is never written otherwise.
  if (seal.little(8) != checksum(payload.substr(0, payload.size() - 8))) return std::nullopt;
  return payload.substr(0, payload.size() - kSealBytes);
}

RedisReply read_payload(std::string_view payload, Value& value) {
  const std::optional<std::string_view> body = unsealed(payload);
  if (!body.has_value()) return RedisReply::error("ERR DUMP payload version or checksum are wrong");
  Room room(kMostBytes);
  Reader reader(*body, room);
  value = read_value(reader);
  if (room.is_full())
    return RedisReply::error("ERR the key is too large to be restored as a whole");
  if (reader.is_broken() || !reader.is_at_end() || !is_sound(value))
    return RedisReply::error("ERR Bad data format");
  return {};
}

// ---- Writing ----------------------------------------------------------------------------------------------------------

std::string sealed(std::string bytes) {
  add_little(bytes, kVersion, 2);
  add_little(bytes, checksum(bytes), 8);
  return bytes;
}

std::string to_payload(const Value& value) {
  std::string bytes;
  const auto begin = [&](Format format, std::size_t width) {
    add_little(bytes, format, 1);
    if (format != kText) add_length(bytes, value.items.size() / width);
  };
  switch (value.type) {
    case Type::kNone:
      break;
    case Type::kString:
      begin(kText, 1);
      break;
    case Type::kList:
      begin(kTexts, 1);
      break;
    case Type::kSet:
      begin(kMembers, 1);
      break;
    case Type::kHash:
      begin(kFields, 2);
      break;
    case Type::kSortedSet:
      begin(kScores, 2);
      break;
    case Type::kStream:
      add_little(bytes, kSecondStream, 1);
      add_stream(bytes, value.stream);
      break;
  }
  for (std::size_t i = 0; i < value.items.size(); ++i) {
    const bool is_score = value.type == Type::kSortedSet && i % 2 == 1;
    if (is_score)
      add_little(bytes, std::bit_cast<std::uint64_t>(to_score(value.items[i]).value_or(0)), 8);
    else
      add_text(bytes, value.items[i]);
  }
  return sealed(std::move(bytes));
}

}  // namespace kv::redis::rdb

#include "proto/shared/rdb/payload.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/shared/rdb/packed.h"
#include "proto/shared/rdb/reader.h"
#include "proto/shared/rdb/stream_codec.h"

namespace kv::rdb {
namespace {

constexpr std::size_t kSealBytes = 10;

// The first byte.
enum Format : std::uint8_t {
  kText = 0,
  kTexts = 1,
  kMembers = 2,
  kScoresInDigits = 3,
  kFields = 4,
  kScores = 5,
  kModule = 7,
  kFieldsZipmap = 9,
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
  // The release candidates of Redis 7.4 wrote 22 and 23. Valkey uses 22 for a format of its own.
  kValkeyTimedFields = 22,
  kEarlyTimedFieldsListpack = 23,
  kTimedFields = 24,
  kTimedFieldsListpack = 25,
  kFourthStream = 26,
  kFifthStream = 27,
  kSparseArray = 28,
  kKeyMetadata = 243,  // of modules; the format follows
};

// ---- Reading ----------------------------------------------------------------------------------------------------------

double parse_score(const std::string& text) {
  double score = 0;
  return absl::SimpleAtod(text, &score) ? score : std::nan("");
}

double read_score(Reader& reader, Format format) {
  if (format == kScores) return std::bit_cast<double>(reader.little(8));
  const std::uint8_t size = reader.byte();
  if (size < 253) return parse_score(std::string(reader.take(size)));
  return size == 253 ? std::nan("") : size == 254 ? HUGE_VAL : -HUGE_VAL;
}

Texts read_texts(Reader& reader, std::uint64_t count) {
  Texts texts;
  for (; count > 0 && !reader.is_broken(); --count) texts.push_back(reader.text());
  return texts;
}

Value read_scores(Reader& reader, Format format) {
  Value value{Type::kSortedSet};
  for (std::uint64_t count = reader.length(); count > 0 && !reader.is_broken(); --count) {
    value.items.push_back(reader.text());
    value.scores.push_back(read_score(reader, format));
  }
  return value;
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
Value with_scores(Reader& reader, Texts items) {
  Value value{Type::kSortedSet};
  if (items.size() % 2 != 0) reader.give_up();
  for (std::size_t i = 1; i < items.size(); i += 2) {
    value.items.push_back(std::move(items[i - 1]));
    value.scores.push_back(parse_score(items[i]));
  }
  return value;
}

std::int64_t field_time(std::uint64_t ms) {
  return static_cast<std::int64_t>(std::clamp<std::uint64_t>(ms, 1, kLatestMs - 1));
}

// Each time is written as 1 more than its distance from the earliest.
Value read_timed_fields(Reader& reader, std::uint64_t earliest) {
  Value value{Type::kHash};
  for (std::uint64_t count = reader.length(); count > 0 && !reader.is_broken(); --count) {
    const std::uint64_t distance = reader.length();
    value.expires_ms.push_back(distance == 0 ? 0 : field_time(earliest + distance - 1));
    value.items.push_back(reader.text());
    value.items.push_back(reader.text());
  }
  return value;
}

Value read_timed_listpack(Reader& reader) {
  Value value{Type::kHash};
  Texts triples = read_listpack(reader);
  if (triples.size() % 3 != 0) reader.give_up();
  for (std::size_t i = 2; i < triples.size(); i += 3) {
    std::uint64_t ms = 0;
    if (!absl::SimpleAtoi(triples[i], &ms)) reader.give_up();
    value.items.push_back(std::move(triples[i - 2]));
    value.items.push_back(std::move(triples[i - 1]));
    value.expires_ms.push_back(ms == 0 ? 0 : field_time(ms));
  }
  return value;
}

Value read_valkey_fields(Reader& reader) {
  Value value{Type::kHash};
  for (std::uint64_t count = reader.length(); count > 0 && !reader.is_broken(); --count) {
    value.items.push_back(reader.text());
    value.items.push_back(reader.text());
    const std::uint64_t ms = reader.little(8);
    value.expires_ms.push_back(ms == ~std::uint64_t{0} ? 0 : field_time(ms));
  }
  return value;
}

void skip_module_items(Reader& reader) {
  enum Tag : std::uint8_t { kLast, kSigned, kUnsigned, kFloat, kDouble, kBytes };
  for (std::uint64_t tag = reader.length(); tag != kLast; tag = reader.length()) {
    if (tag == kSigned || tag == kUnsigned) reader.length();
    if (tag == kFloat || tag == kDouble) reader.take(tag == kFloat ? 4 : 8);
    if (tag == kBytes) reader.text();
    if (tag > kBytes) reader.give_up();
  }
}

void skip_array(Reader& reader) {
  enum Tag : std::uint8_t { kBytes, kInteger, kDouble, kFewBytes };
  std::uint64_t count = reader.length();
  if (reader.length() != 0) reader.length();  // where ARINSERT continues
  for (; count > 0 && !reader.is_broken(); --count) {
    reader.length();  // the index
    const std::uint64_t tag = reader.length();
    if (tag == kInteger || tag == kDouble) reader.take(8);
    if (tag == kBytes || tag == kFewBytes) reader.text();
    if (tag > kFewBytes) reader.give_up();
  }
}

Value read_contents(Reader& reader, Format format, std::uint64_t version) {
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
    case kFields:
      return {Type::kHash, read_texts(reader, 2 * static_cast<std::uint64_t>(reader.count()))};
    case kTimedFields:
      return read_timed_fields(reader, reader.little(8));
    case kTimedFieldsListpack:
      reader.little(8);  // the earliest time
      return read_timed_listpack(reader);
    case kEarlyTimedFieldsListpack:
      return read_timed_listpack(reader);
    case kValkeyTimedFields:
      // The release candidates wrote absolute times, as if the earliest were 1.
      return version < kValkey9 ? read_timed_fields(reader, 1) : read_valkey_fields(reader);
    case kFieldsZipmap:
      return {Type::kHash, read_zipmap(reader)};
    case kFieldsZiplist:
      return {Type::kHash, read_ziplist(reader)};
    case kFieldsListpack:
      return {Type::kHash, read_listpack(reader)};
    case kScores:
    case kScoresInDigits:
      return read_scores(reader, format);
    case kScoresZiplist:
      return with_scores(reader, read_ziplist(reader));
    case kScoresListpack:
      return with_scores(reader, read_listpack(reader));
    case kFirstStream:
      return {.type = Type::kStream, .stream = read_stream(reader, StreamVersion::kFirst)};
    case kSecondStream:
      return {.type = Type::kStream, .stream = read_stream(reader, StreamVersion::kSecond)};
    case kThirdStream:
      return {.type = Type::kStream, .stream = read_stream(reader, StreamVersion::kThird)};
    case kFourthStream:
      return {.type = Type::kStream, .stream = read_stream(reader, StreamVersion::kFourth)};
    case kFifthStream:
      return {.type = Type::kStream, .stream = read_stream(reader, StreamVersion::kFifth)};
    case kModule:
      return {.unsupported = "values of the module type " + skip_module(reader)};
    case kSparseArray:
      skip_array(reader);
      return {.unsupported = "arrays"};
    case kKeyMetadata:
      break;
  }
  reader.give_up();
  return {};
}

bool is_sound(const Value& value) {
  if (value.type == Type::kString || value.type == Type::kList) return true;
  for (const double score : value.scores)
    if (std::isnan(score)) return false;
  const std::size_t width = value.type == Type::kHash ? 2 : 1;
  std::vector<std::string_view> names;
  for (std::size_t i = 0; i < value.items.size(); i += width) names.push_back(value.items[i]);
  std::sort(names.begin(), names.end());
  const bool is_twice = std::adjacent_find(names.begin(), names.end()) != names.end();
  return !is_twice && value.items.size() % width == 0;
}

}  // namespace

// CRC-64 as Jones has it.
std::uint64_t checksum(std::string_view bytes, std::uint64_t sum) {
  static const auto kTable = [] {
    std::array<std::uint64_t, 256> table{};
    for (std::uint64_t i = 0; i < table.size(); ++i) {
      std::uint64_t entry = i;
      for (int bit = 0; bit < 8; ++bit)
        entry = (entry & 1) != 0 ? entry >> 1 ^ 0x95ac9329ac4bc9b5 : entry >> 1;
      table[i] = entry;
    }
    return table;
  }();
  for (const char each : bytes)
    sum = kTable[(sum ^ static_cast<unsigned char>(each)) & 0xff] ^ sum >> 8;
  return sum;
}

// The id holds nine characters of six bits each, and a version.
std::string skip_module(Reader& reader) {
  constexpr char kLetters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  const std::uint64_t id = reader.length();
  std::string name;
  for (int shift = 58; shift >= 10; shift -= 6) name.push_back(kLetters[id >> shift & 63]);
  skip_module_items(reader);
  return name;
}

Value read_value(Reader& reader, std::uint8_t format, std::uint64_t version, std::string* key) {
  // From here on, Valkey and Redis give the numbers different meanings.
  if (version >= kValkey9 && format > kValkeyTimedFields) reader.give_up();
  const bool has_metadata = format == kKeyMetadata;
  if (has_metadata) {
    for (std::uint64_t left = reader.length(); left > 0 && !reader.is_broken(); --left) {
      reader.take(4);
      skip_module_items(reader);
    }
    format = reader.byte();
  }
  if (key != nullptr) *key = reader.text();
  Value value = read_contents(reader, static_cast<Format>(format), version);
  if (!is_sound(value)) reader.give_up();
  if (has_metadata) return {.unsupported = "keys with metadata of a module"};
  return value;
}

std::optional<std::string_view> unsealed(std::string_view payload) {
  if (payload.size() < kSealBytes) return std::nullopt;
  Room none(0);
  const std::size_t summed = payload.size() - 8;
  if (Reader(payload.substr(summed), none).little(8) != checksum(payload.substr(0, summed)))
    return std::nullopt;
  return payload.substr(0, payload.size() - kSealBytes);
}

std::string read_payload(std::string_view payload, std::size_t most_bytes, Value& value) {
  constexpr char kBadSeal[] = "DUMP payload version or checksum are wrong";
  constexpr char kBadFormat[] = "Bad data format";
  const std::optional<std::string_view> body = unsealed(payload);
  if (!body.has_value()) return kBadSeal;
  Room room(most_bytes);
  Reader seal(payload.substr(body->size()), room);
  // Later versions are welcome: a format keeps its number for as long as it stays the same.
  const std::uint64_t version = seal.little(2);
  Reader reader(*body, room);
  value = read_value(reader, reader.byte(), version);
  if (room.is_full()) return "the key is too large to be restored as a whole";
  if (reader.is_broken() || !reader.is_at_end()) return kBadFormat;
  if (value.type == Type::kUnsupported) return "Dunlin does not store " + value.unsupported;
  return value.type != Type::kStream && value.items.empty() ? kBadFormat : "";
}

// ---- Writing ----------------------------------------------------------------------------------------------------------

std::string sealed(std::string bytes, std::uint64_t version) {
  add_little(bytes, version, 2);
  add_little(bytes, checksum(bytes), 8);
  return bytes;
}

std::uint8_t ValueEncoder::format() const {
  switch (type_) {
    case Type::kList:
      return kTexts;
    case Type::kSet:
      return kMembers;
    case Type::kHash:
      if (earliest_ms_ == 0) return kFields;
      return version_ >= kValkey9 ? kValkeyTimedFields : kTimedFields;
    case Type::kSortedSet:
      return kScores;
    case Type::kStream:
      return kSecondStream;
    case Type::kString:
    case Type::kUnsupported:
      break;
  }
  return kText;
}

void ValueEncoder::add_head(std::string& bytes, std::uint64_t elements) const {
  if (format() == kTimedFields) add_little(bytes, static_cast<std::uint64_t>(earliest_ms_), 8);
  if (format() != kText) add_length(bytes, elements);
}

void ValueEncoder::add_element(std::string& bytes, const Element& element) const {
  const std::int64_t ms = element.expires_ms;
  if (format() == kTimedFields)
    add_length(bytes, ms == 0 ? 0 : static_cast<std::uint64_t>(ms - earliest_ms_ + 1));
  add_text(bytes, element.text);
  if (type_ == Type::kHash) add_text(bytes, element.value);
  if (format() == kValkeyTimedFields)
    add_little(bytes, static_cast<std::uint64_t>(ms == 0 ? -1 : ms), 8);
  if (type_ == Type::kSortedSet) add_little(bytes, std::bit_cast<std::uint64_t>(element.score), 8);
}

std::string to_payload(const Value& value) {
  std::int64_t earliest = 0;
  for (const std::int64_t ms : value.expires_ms)
    if (ms != 0 && (earliest == 0 || ms < earliest)) earliest = ms;
  const std::uint64_t version = earliest == 0 ? kRedis70 : kRedis74;
  const ValueEncoder encoder(value.type, version, earliest);
  std::string bytes;
  add_little(bytes, encoder.format(), 1);
  if (value.type == Type::kStream) {
    add_stream(bytes, value.stream);
    return sealed(std::move(bytes), version);
  }
  const std::size_t width = value.type == Type::kHash ? 2 : 1;
  encoder.add_head(bytes, value.items.size() / width);
  for (std::size_t i = 0; i < value.items.size() / width; ++i) {
    Element element{value.items[i * width]};
    if (value.type == Type::kHash) element.value = value.items[i * width + 1];
    if (value.type == Type::kSortedSet) element.score = value.scores[i];
    if (earliest != 0) element.expires_ms = value.expires_ms[i];
    encoder.add_element(bytes, element);
  }
  return sealed(std::move(bytes), version);
}

}  // namespace kv::rdb

#include "proto/shared/rdb/snapshot.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>

#include "proto/shared/rdb/payload.h"

namespace kv::rdb {
namespace {

enum Opcode : std::uint8_t {
  kSlotSizes = 244,
  kLibraryCode = 245,
  kModuleState = 247,
  kIdleTime = 248,
  kFrequency = 249,
  kProperty = 250,
  kTableSizes = 251,
  kExpiryInMs = 252,
  kExpiryInSeconds = 253,
  kSelect = 254,
  kEndOfSnapshot = 255,
};

constexpr std::uint64_t kFirstWithChecksum = 5;

}  // namespace

// In pieces, so that a corrupt length allocates no more than the file has.
std::string_view Snapshot::take(std::uint64_t size) {
  constexpr std::uint64_t kPiece = 1 << 20;
  taken_.clear();
  while (taken_.size() < size && size <= most_bytes_ && !is_short_) {
    const std::size_t had = taken_.size();
    const std::size_t wanted = std::min(size - had, kPiece);
    taken_.resize(had + wanted);
    const auto got = static_cast<std::size_t>(
        bytes_.sgetn(taken_.data() + had, static_cast<std::streamsize>(wanted)));
    is_short_ = got < wanted;
    taken_.resize(had + got);
  }
  position_ += taken_.size();
  sum_ = checksum(taken_, sum_);
  return taken_;
}

void Snapshot::read_header() {
  const std::string head(take(9));
  const std::size_t name = head.starts_with("REDIS") ? 5 : head.starts_with("VALKEY") ? 6 : 0;
  if (name == 0 || !absl::SimpleAtoi(head.substr(name), &version_))
    error_ = "it does not begin like a snapshot of Redis or Valkey";
}

// Returns whether the record is complete.
bool Snapshot::read_part(Reader& reader, std::uint8_t code, Record& record) {
  switch (code) {
    case kSlotSizes:
      reader.length();
      [[fallthrough]];
    case kTableSizes:
      reader.length();
      [[fallthrough]];
    case kIdleTime:
      reader.length();
      return false;
    case kFrequency:
      reader.byte();
      return false;
    case kProperty: {
      const std::string name = reader.text();
      const std::string text = reader.text();
      if (name == "repl-stream-db" && !absl::SimpleAtoi(text, &stream_database_))
        stream_database_ = 0;
      return false;
    }
    case kExpiryInMs:
    case kExpiryInSeconds: {
      const std::uint64_t ms = code == kExpiryInMs ? reader.little(8) : reader.little(4) * 1000;
      record.expires_ms = std::max<std::int64_t>(static_cast<std::int64_t>(ms), 1);
      return false;
    }
    case kSelect:
      database_ = reader.length();
      return false;
    case kEndOfSnapshot: {
      const std::uint64_t expected = sum_;
      const std::uint64_t stated = version_ >= kFirstWithChecksum ? reader.little(8) : 0;
      if (stated != 0 && stated != expected) error_ = "its checksum is wrong";  // 0: switched off
      is_over_ = true;
      return false;
    }
    case kLibraryCode:
      record = {Record::Kind::kLibrary, reader.text()};
      return true;
    case kModuleState:
      record = {Record::Kind::kModuleData, skip_module(reader)};
      return true;
    default:
      record.database = database_;
      record.value = read_value(reader, code, version_, &record.text);
      return true;
  }
}

std::optional<Record> Snapshot::next() {
  if (position_ == 0) read_header();
  Record record;
  while (error_.empty() && !is_over_) {
    Room room(most_bytes_);
    Reader reader(*this, room);
    const std::uint8_t code = reader.byte();
    const bool is_complete = read_part(reader, code, record);
    if (is_short_) {
      error_ = absl::StrCat("it breaks off after ", position_, " bytes");
    } else if (reader.is_broken()) {
      error_ = absl::StrCat(
          "the record \"", absl::CHexEscape(record.text.substr(0, 200)), "\" of type ", code,
          " at byte ", position_, " is ",
          room.is_full() ? "too large" : "corrupt, or newer than Redis 8.8 and Valkey 9.1");
    } else if (is_complete) {
      return record;
    }
  }
  return std::nullopt;
}

}  // namespace kv::rdb

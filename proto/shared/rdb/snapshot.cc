#include "proto/shared/rdb/snapshot.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>

#include "proto/shared/rdb/payload.h"

namespace kv::rdb {
namespace {

enum Opcode : std::uint8_t {
  kEarlyModuleValue = 6,
  kValkeySlotImport = 243,
  kSlotSizes = 244,
  kLibraryCode = 245,
  kEarlyLibrary = 246,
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

const char* why_unreadable(std::uint8_t code, std::uint64_t version) {
  if (code == kEarlyModuleValue)
    return "a module's value in the format of the release candidates of Redis 4.0, which only that "
           "module can read. Delete the key, and save again";
  if (code == kEarlyLibrary)
    return "a function library in the format of the release candidates of Redis 7.0, which no "
           "release reads. Run FUNCTION FLUSH, and save again";
  if (code == kValkeySlotImport && version >= kValkey9)
    return "the state of an unfinished slot migration. Save again when that has ended";
  return "corrupt, or newer than Redis 8.8 and Valkey 9.1";
}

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
      if (name == "aof-base") is_append_only_base_ = text == "1";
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
      error_ = absl::StrCat("the record \"", absl::CHexEscape(record.text.substr(0, 200)),
                            "\" of type ", code, " at byte ", position_, " is ",
                            room.is_full() ? "too large" : why_unreadable(code, version_));
    } else if (is_complete) {
      return record;
    }
  }
  return std::nullopt;
}

SnapshotWriter::SnapshotWriter(std::ostream& out, std::uint64_t version)
    : out_(out), version_(version) {
  write(version >= kValkey9 ? absl::StrCat("VALKEY", absl::Dec(version, absl::kZeroPad3))
                            : absl::StrCat("REDIS", absl::Dec(version, absl::kZeroPad4)));
}

void SnapshotWriter::write(std::string_view bytes) {
  out_.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  sum_ = checksum(bytes, sum_);
  size_ += bytes.size();
}

void SnapshotWriter::add_library(std::string_view code) {
  std::string bytes;
  add_little(bytes, kLibraryCode, 1);
  add_text(bytes, code);
  write(bytes);
}

void SnapshotWriter::select(std::uint64_t database) {
  std::string bytes;
  add_little(bytes, kSelect, 1);
  add_length(bytes, database);
  write(bytes);
}

void SnapshotWriter::begin_key(std::string_view key, std::uint8_t format, std::int64_t expires_ms) {
  std::string bytes;
  if (expires_ms != 0) {
    add_little(bytes, kExpiryInMs, 1);
    add_little(bytes, static_cast<std::uint64_t>(expires_ms), 8);
  }
  add_little(bytes, format, 1);
  add_text(bytes, key);
  write(bytes);
  ++keys_;
}

void SnapshotWriter::finish() {
  std::string bytes;
  add_little(bytes, kEndOfSnapshot, 1);
  add_little(bytes, checksum(bytes, sum_), 8);
  write(bytes);
}

}  // namespace kv::rdb

#include "client/cli/commands/export/rdb_keys.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <string_view>

#include "client/cli/commands/migrate/errors.h"
#include "proto/shared/rdb/payload.h"

namespace kv::cli {
namespace {

// Scans show the empty key under this name (node/storage/collections.h).
constexpr std::string_view kScannedEmptyKey("\0\1\0empty", 8);
// The memory that a stream's record takes beside its value, once it is decoded.
constexpr std::size_t kStreamRecordOverhead = 128;

migrate::Fatal not_a_redis_value(const Record& record) {
  return {kRefused, absl::StrCat("the key \"", absl::CHexEscape(record.key),
                                 "\" holds data that Redis has no type for. Delete it, or use "
                                 "--format json")};
}

rdb::Type rdb_type_of(const Record& record) {
  if (!record.leaf.has_value()) return rdb::Type::kString;  // in a strict database
  const auto& path = record.leaf->path;
  if (path.size() == 1 && path[0] == "v") return rdb::Type::kString;
  if (path.size() == 1 && path[0] == "s") return rdb::Type::kSet;
  if (path.size() == 2 && path[0] == "l") return rdb::Type::kList;
  if (path.size() == 2 && path[0] == "z") return rdb::Type::kSortedSet;
  if (path.size() == 2 && path[0] == "x") return rdb::Type::kStream;
  if (path.size() >= 2 && path[0] == "h") return rdb::Type::kHash;
  throw not_a_redis_value(record);
}

}  // namespace

void RdbKeys::add(const Record& record, std::int64_t now_ms) {
  const std::string_view name = record.key == kScannedEmptyKey ? std::string_view() : record.key;
  const rdb::Type type = rdb_type_of(record);
  if (name != key_.name) flush();
  // If the records of a key have two types, clients see the later one.
  if (type != key_.type || type == rdb::Type::kString) {
    elements_.clear();
    key_ = {std::string(name), type, record.expires_ms};
  }
  if (type == rdb::Type::kHash) return add_field(record, now_ms);
  ++key_.elements;
  if (type == rdb::Type::kStream) {
    const std::uint64_t bytes = kStreamRecordOverhead + record.value.size();
    key_.stream.bytes += bytes;
    key_.stream.largest_record = std::max(key_.stream.largest_record, bytes);
  } else if (type == rdb::Type::kSortedSet) {
    double score = 0;
    if (!absl::SimpleAtod(record.value, &score) || std::isnan(score))
      throw not_a_redis_value(record);
    elements_.add_text(record.leaf->path[1]);
    elements_.add_number(std::bit_cast<std::uint64_t>(score));
  } else {
    elements_.add_text(type == rdb::Type::kSet ? record.leaf->element : record.value);
  }
}

void RdbKeys::add_field(const Record& record, std::int64_t now_ms) {
  const auto& path = record.leaf->path;
  std::int64_t ms = 0;
  if (path.size() > 2 && !absl::SimpleAtoi(path[2], &ms)) throw not_a_redis_value(record);
  if (ms != 0 && ms <= now_ms) return;
  if (ms != 0 && writer_.version() == rdb::kRedis70) {
    if (!drops_field_ttls_)
      throw migrate::Fatal(
          kUsage,
          absl::StrCat("the hash \"", absl::CHexEscape(key_.name),
                       "\" has field TTLs, which Redis 7.0 lacks, and which Redis 7.4 and "
                       "Valkey 9 store differently. Add --field-ttls redis7.4 or "
                       "--field-ttls valkey9; --field-ttls drop makes such fields permanent"));
    ++dropped_field_ttls_;
    ms = 0;
  }
  if (ms != 0 && (key_.earliest_field_ms == 0 || ms < key_.earliest_field_ms))
    key_.earliest_field_ms = ms;
  ++key_.elements;
  elements_.add_text(path[1]);
  elements_.add_text(record.value);
  elements_.add_number(static_cast<std::uint64_t>(ms));
}

void RdbKeys::write_elements() {
  const rdb::ValueEncoder encoder(key_.type, writer_.version(), key_.earliest_field_ms);
  writer_.begin_key(key_.name, encoder.format(), key_.expires_ms);
  std::string bytes;
  encoder.add_head(bytes, key_.elements);
  while (!elements_.is_empty()) {
    const std::string text = elements_.take_text();
    const std::string value = key_.type == rdb::Type::kHash ? elements_.take_text() : "";
    rdb::Element element{text, value};
    if (key_.type == rdb::Type::kHash)
      element.expires_ms = static_cast<std::int64_t>(elements_.take_number());
    if (key_.type == rdb::Type::kSortedSet)
      element.score = std::bit_cast<double>(elements_.take_number());
    encoder.add_element(bytes, element);
    writer_.write(bytes);
    bytes.clear();
  }
}

void RdbKeys::flush() {
  if (key_.type == rdb::Type::kStream) {
    key_.stream.key = key_.name;
    on_stream_(key_.stream);
  } else if (key_.elements > 0) {
    write_elements();
  }
  key_ = {};
  elements_.clear();
}

}  // namespace kv::cli

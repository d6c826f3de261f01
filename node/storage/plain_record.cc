#include "node/storage/plain_record.h"

#include "node/base/bytes.h"
#include "node/base/limits.h"
#include "node/base/sealed.h"
#include "node/storage/field_writer.h"

namespace kv::storage {
namespace {

// Protobuf's tags: the number of a field, and its wire type.
constexpr char kVersionsTag = 1 << 3 | 2;
constexpr char kActorTag = 1 << 3 | 1;
constexpr char kCounterTag = 2 << 3;
constexpr char kHlcTag = 3 << 3 | 1;
constexpr char kValueTag = 4 << 3 | 2;
constexpr char kMarkerTag = 5 << 3;
constexpr char kUntilTag = 8 << 3;
constexpr char kTtlOriginTag = 9 << 3;

std::size_t version_bytes(const PlainRecord& record) {
  constexpr std::size_t kTagsAndFixed = 4 + 2 * sizeof(std::uint64_t);
  const std::size_t value = record.value.has_value() ? record.value->size() : 0;
  const auto until = static_cast<std::uint64_t>(record.until.ms);
  return kTagsAndFixed + varint_bytes(record.dot.counter) + varint_bytes(value) + value +
         (until == 0 ? 0 : 1 + varint_bytes(until)) +
         (record.ttl_origin == Hlc{} ? 0 : 1 + varint_bytes(record.ttl_origin.bits));
}

}  // namespace

// Protobuf leaves out what is 0.
std::optional<PlainRecord> as_plain(const Version& version) {
  if (version.expires.ms != 0 || version.lineage || version.hlc == Hlc{} ||
      version.dot.actor.id == 0 || version.dot.counter == 0 ||
      version.preference != Preference::kLatest)
    return std::nullopt;
  return PlainRecord{version.dot, version.hlc, version.value, version.until, version.ttl_origin};
}

Version to_version(const PlainRecord& record) {
  return {record.dot,   record.hlc,       std::optional<std::string>(record.value), {}, {},
          record.until, record.ttl_origin};
}

std::size_t encoded_bytes(const PlainRecord& record) {
  const std::size_t version = version_bytes(record);
  return kSealBytes + 1 + varint_bytes(version) + version;
}

[[gnu::flatten]] void append_record(std::string& out, const PlainRecord& record) {
  const std::size_t start = out.size();
  FieldWriter fields(out, encoded_bytes(record) - kSealBytes, kSealBytes);
  fields.varint(kVersionsTag, version_bytes(record));
  fields.fixed64(kActorTag, record.dot.actor.id);
  fields.varint(kCounterTag, record.dot.counter);
  fields.fixed64(kHlcTag, record.hlc.bits);
  if (record.value.has_value())
    fields.sized(kValueTag, *record.value);
  else
    fields.varint(kMarkerTag, 1);
  if (record.until.ms != 0) fields.varint(kUntilTag, static_cast<std::uint64_t>(record.until.ms));
  if (record.ttl_origin != Hlc{}) fields.varint(kTtlOriginTag, record.ttl_origin.bits);
  seal_in_place(out, start);
}

[[gnu::flatten]] std::optional<PlainRecord> read_plain(std::string_view record) {
  ByteReader in(record);
  in.bytes(kSealBytes);
  PlainRecord plain;
  if (in.byte() != kVersionsTag) return std::nullopt;
  const std::uint64_t length = in.varint();
  if (length != in.left() || in.byte() != kActorTag) return std::nullopt;
  plain.dot.actor.id = in.fixed64();
  if (in.byte() != kCounterTag) return std::nullopt;
  plain.dot.counter = in.varint();
  if (in.byte() != kHlcTag) return std::nullopt;
  plain.hlc.bits = in.fixed64();
  const std::uint8_t tag = in.byte();
  if (tag == kValueTag)
    plain.value = in.sized();
  else if (tag != kMarkerTag || in.byte() != 1)
    return std::nullopt;
  // Skips the tag of an optional field, if that field comes next.
  const auto takes = [&](char next) {
    return plain.value.has_value() && in.left() > 0 && record[record.size() - in.left()] == next &&
           in.byte() != 0;
  };
  if (takes(kUntilTag)) {
    plain.until.ms = static_cast<std::int64_t>(in.varint());
    if (plain.until.ms <= 0 || plain.until.ms > kMaxExpiresMs) return std::nullopt;
  }
  if (takes(kTtlOriginTag)) {
    plain.ttl_origin.bits = in.varint();
    if (plain.ttl_origin == Hlc{} || plain.ttl_origin >= kMaxHlc) return std::nullopt;
  }
  const bool is_valid = plain.dot.actor.id != 0 && plain.dot.counter != 0 &&
                        plain.dot.counter <= kMaxCounter && plain.hlc < kMaxHlc &&
                        plain.value.value_or("").size() <= kMaxValueBytes;
  return in.ok() && in.at_end() && is_valid ? std::optional(plain) : std::nullopt;
}

}  // namespace kv::storage

// The ObjectRecord (record_codec.h) that nearly every key has: one version that does not expire, and
// no context. It is read and written without Protobuf's messages, to the same bytes. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/resolution/object.h"

namespace kv::storage {

struct PlainRecord {
  Dot dot;
  Hlc hlc;
  std::optional<std::string_view> value;  // none: a marker
  WallMs until{};
  Hlc ttl_origin{};
};

// None: the version does not fit that form.
std::optional<PlainRecord> as_plain(const Version& version);
Version to_version(const PlainRecord& record);

std::size_t encoded_bytes(const PlainRecord& record);
void append_record(std::string& out, const PlainRecord& record);

// None: the record has another form, or is none. Its checksum is not looked at.
std::optional<PlainRecord> read_plain(std::string_view record);

}  // namespace kv::storage

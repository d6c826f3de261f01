#include "node/storage/changes.h"

#include <algorithm>

#include "kv/v1/record.pb.h"
#include "node/base/bytes.h"
#include "node/causality/clock_codec.h"
#include "node/causality/scratch.h"
#include "node/storage/field_writer.h"

namespace kv::storage {

// Field by field, for the record is as large as the batch.
[[gnu::flatten]] std::string encode_announced(const WriteBatch& batch) {
  constexpr char kFirstTag = 1 << 3 | 2;  // of `objects`, of its `key`, and of the clock's `dots`
  constexpr char kSecondTag = 2 << 3 | 2;
  const auto field_bytes = [](std::size_t bytes) { return 1 + varint_bytes(bytes) + bytes; };
  Scratch<v1::ClockRecord> clock;
  std::string out;
  for (const auto& [key, change] : batch.changes()) {
    if (key.first != Family::kObjects) break;
    if (!change.announced.has_value()) continue;
    encode_clock(*change.announced, &*clock);
    const std::size_t clock_bytes = field_bytes(clock->dots().size());
    const std::size_t bytes = field_bytes(key.second.size()) + field_bytes(clock_bytes);
    if (out.empty()) out.reserve(std::min<std::size_t>(bytes, 128) * batch.changes().size());
    FieldWriter fields(out, field_bytes(bytes));
    fields.varint(kFirstTag, bytes);
    fields.sized(kFirstTag, key.second);
    fields.varint(kSecondTag, clock_bytes);
    fields.sized(kFirstTag, clock->dots());
  }
  return out;
}

absl::StatusOr<Announced> decode_announced(std::string_view bytes) {
  Scratch<v1::AnnouncedRecord> record;
  if (!record.parse(bytes)) return absl::DataLossError("the log of changes: not an announcement");
  Announced announced;
  for (const auto& object : record->objects()) {
    auto dots = decode_clock(object.dots());
    if (!dots.ok()) return absl::DataLossError("the log of changes: not a set of dots");
    announced[object.key()] = *std::move(dots);
  }
  return announced;
}

}  // namespace kv::storage

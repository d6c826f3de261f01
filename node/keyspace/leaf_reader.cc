#include "node/keyspace/leaf_reader.h"

#include <string>

#include "node/keyspace/layout/key_layout.h"
#include "node/storage/plain_record.h"

namespace kv {

absl::StatusOr<std::string_view> LeafReader::record(const storage::View& view,
                                                    std::string_view prefix,
                                                    std::string_view name) const {
  auto record = cache_.get(view, cache_name(prefix), name);
  if (!record.ok()) record = replica_.checked(record.status());
  return record;
}

absl::Status LeafReader::visit_records(const storage::View& view, std::string_view prefix,
                                       std::string_view from, std::string_view end,
                                       CachedKey::Visitor visit) const {
  return replica_.record_if_corrupt(cache_.scan(view, cache_name(prefix), from, end, visit));
}

absl::StatusOr<std::uint64_t> LeafReader::digest(const storage::View& view,
                                                 std::string_view prefix) const {
  auto digest = cache_.digest(view, cache_name(prefix));
  return digest.ok() ? digest : replica_.record_if_corrupt(digest.status());
}

absl::StatusOr<Object> LeafReader::decode_metadata(std::string_view record) const {
  auto plain = record.empty() ? std::nullopt : storage::read_plain(record);
  if (!plain.has_value()) return replica_.decode(record);
  plain->value = "";
  return Object{{storage::to_version(*plain)}, {}};
}

absl::StatusOr<Object> LeafReader::read_string_metadata(const storage::View& view,
                                                        std::string_view storage_key) const {
  const auto record = peek(view, layout::beside(storage_key, layout::kStringField));
  if (!record.ok()) return record.status();
  return decode_metadata(*record);
}

}  // namespace kv

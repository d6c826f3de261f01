#include "node/keyspace/layout/ttl_record.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"

namespace kv {

std::string encode_ttl_record(const TtlRecord& record) {
  std::string text(1, static_cast<char>(record.kind));
  const std::int64_t deadline_ms = record.is_delete() ? record.deleted_ms : record.deadline_ms;
  absl::StrAppend(&text, " ", deadline_ms, " ", record.former_ms, " ", record.since.bits, " ",
                  record.end.bits);
  for (const Hlc origin : record.overrides) absl::StrAppend(&text, " ", origin.bits);
  return text;
}

std::optional<TtlRecord> decode_ttl_record(std::string_view value) {
  if (value.find_first_of("sdcxe") != 0) return std::nullopt;
  TtlRecord record{.kind = static_cast<TtlRecord::Kind>(value.front())};
  const char* next = value.data() + 1;
  const char* const end = value.data() + value.size();
  const auto read = [&](auto& number) {
    if (next == end || *next != ' ') return false;
    const auto result = std::from_chars(next + 1, end, number);
    next = result.ptr;
    return result.ec == std::errc();
  };
  if (!read(record.deadline_ms) || !read(record.former_ms) || !read(record.since.bits) ||
      !read(record.end.bits))
    return std::nullopt;
  while (next != end)
    if (!read(record.overrides.emplace_back().bits)) return std::nullopt;
  if (std::min(record.deadline_ms, record.former_ms) < 0 ||
      std::max(record.deadline_ms, record.former_ms) > kMaxExpiresMs ||
      std::max(record.since, record.end) >= kMaxHlc)
    return std::nullopt;
  if (record.is_delete()) std::swap(record.deleted_ms, record.deadline_ms);
  return record;
}

}  // namespace kv

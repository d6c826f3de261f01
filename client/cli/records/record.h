// What one line of an import or export says. Any bytes are a key, and any bytes a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kv/types.h"

namespace kv::cli {

enum class RecordFormat {
  kJson,
  kTsv,       // with the escapes that export writes
  kPlainTsv,  // as spreadsheets write it
  kCsv
};

// A value of a key; in a bucket of sets or maps, one element or field of a key.
struct Record {
  std::string key{};
  std::string value{};
  std::string bucket{};                // empty: the one that the command names
  std::int64_t expires_ms = 0;         // since 1970-01-01 UTC; 0: never
  std::optional<client::Leaf> leaf{};  // of a set or map
  bool lasting = false;                // It never expires, although its bucket has a TTL.

  friend bool operator==(const Record&, const Record&) = default;
};

// The first and the last line of a backup. One without its last line is not whole.
struct BackupEdge {
  bool is_end = false;
  std::uint64_t records = 0;  // at the end: how many there are

  friend bool operator==(const BackupEdge&, const BackupEdge&) = default;
};

// In a backup: no key of a strict bucket has had a greater fence, also none that was deleted or had expired.
struct FenceFloor {
  std::string bucket{};  // empty: the one that the command names
  std::uint64_t floor = 0;

  friend bool operator==(const FenceFloor&, const FenceFloor&) = default;
};

// In a backup: whether clients had to log in.
struct LoginRule {
  bool is_required = false;

  friend bool operator==(const LoginRule&, const LoginRule&) = default;
};

}  // namespace kv::cli

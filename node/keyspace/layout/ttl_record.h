// What a Redis key stores about its TTL. lifetime.h says what the records of a key mean together.
//
// SET stores its TTL in the version of the string, so that it stays one write. Every other record is
// a version of leaf `T`. Its value is text: the letter of the kind, then `deadline_ms`, `former_ms`,
// `since`, `end` and the `overrides`, each after a space. Its Version::until says when garbage
// collection looks at it.
// Records of kind kEnded, and the field `deleted_ms`, are written only from kEndedLivesFormat on.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "node/base/hlc.h"
#include "node/causality/clock.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {

struct TtlRecord {
  enum class Kind : char {
    kSet = 's',      // A client has set or removed the TTL.
    kDeleted = 'd',  // The key was deleted or replaced while it had a TTL.
    kCreated = 'c',  // The key was created again, without a TTL.
    kExpired = 'x',  // A writer found that the key had expired. This holds whatever a clock shows.
    kEnded = 'e',    // The key was created again at `end`. Earlier writes keep `former_ms`.
  };
  using Origins = absl::InlinedVector<Hlc, 2>;

  Kind kind = Kind::kSet;
  std::int64_t deadline_ms = 0;  // Of kSet: in milliseconds since 1970, or 0 for "never".
  // The latest deadline that this record and its predecessors have replaced, or 0. Concurrent writers
  // may still rely on it.
  std::int64_t former_ms = 0;
  Hlc since{};  // When the key was created, as far as the writer knew.
  Hlc end{};    // Of kExpired and kEnded: the record is about the versions before this timestamp.
  // The TTLs in strings that this record replaces, by their `origin`.
  Origins overrides{};
  // Of kDeleted and kEnded: the deadline that was running at the delete, or 0 if it is not recorded.
  // `former_ms` can be later. It takes the place of `deadline_ms` in the encoding.
  std::int64_t deleted_ms = 0;

  // The rest describes the version that holds the record, and is not encoded.
  char leaf = layout::kTtlField;
  Dot dot{};
  Hlc hlc{};
  Hlc origin{};  // In a string: the timestamp of the SET that chose the TTL.

  bool is_delete() const { return kind == Kind::kDeleted || kind == Kind::kEnded; }
  // Returns `deleted_ms`, or an upper limit for it.
  std::int64_t deleted_deadline() const { return deleted_ms != 0 ? deleted_ms : former_ms; }
};

std::string encode_ttl_record(const TtlRecord& record);
// Returns nullopt if the value is malformed.
std::optional<TtlRecord> decode_ttl_record(std::string_view value);

}  // namespace kv

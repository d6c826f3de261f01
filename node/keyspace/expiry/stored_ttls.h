// Collects the TTL records (ttl_record.h) of one Redis key from the leaves that can hold them.
#pragma once

#include <optional>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/keyspace/deletes/lazy_delete.h"
#include "node/keyspace/format2/stored_expiry.h"
#include "node/keyspace/layout/leaf_name.h"
#include "node/keyspace/layout/ttl_record.h"
#include "node/keyspace/leaf_reader.h"

namespace kv {

struct StoredTtls {
  absl::InlinedVector<TtlRecord, 2> records;
  std::optional<Hlc>
      latest_string;  // The timestamp of the latest assigned string, if there is one.
  Dot latest_string_dot{};
  bool may_have_segments = false;  // That string may be large enough for segments.
  // What is stored in the forms of earlier formats. If it has an effect, it is among `records` too.
  format2::StoredExpiry old;

  // Returns the encoded object of a leaf, or an empty view. It need only be valid until the next call.
  using ReadLeaf = absl::FunctionRef<absl::StatusOr<std::string_view>(const layout::LeafName&)>;
  // Fills this object, which must be empty. Versions that are `deleted` are left out.
  absl::Status read(const Replica& replica, const LeafReader& leaves, const Hidden& deleted,
                    ReadLeaf read_leaf);
  // Fills this object for a key that consists of just this version of a string.
  void read_lone_string(const Version& string);

  // Returns the dots of the versions that hold the records.
  Clock dots() const;
};

}  // namespace kv

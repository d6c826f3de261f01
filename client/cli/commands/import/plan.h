// What an import writes for a record, by the policy of its bucket. Pure.
//
// Where a write that is made twice would show, it has a request id, so that it can be sent again.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/records/batcher.h"
#include "client/cli/records/record.h"

namespace kv::cli {

struct PlanContext {
  std::string policy{};     // of the record's bucket
  std::string run{};        // of this import: begins its request ids, and no others
  std::uint64_t line = 0;   // of the record
  std::int64_t now_ms = 0;  // since 1970-01-01 UTC
  bool is_from_backup = false;
  bool is_restored_sibling = false;  // See WriteOptions::restored.
};

// More than one for what does not fit into one write. kInvalidArgument: such a record cannot be in such a bucket.
absl::StatusOr<std::vector<PlannedWrite>> plan(Record record, const PlanContext& context);

}  // namespace kv::cli

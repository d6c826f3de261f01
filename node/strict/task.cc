#include "node/strict/task.h"

#include <utility>

#include "node/coordinator/command_traits.h"

namespace kv::strict {

bool only_reads(const StrictOperation& operation) {
  using Kind = StrictOperation::Kind;
  return operation.kind == Kind::kGet ||
         (operation.kind == Kind::kCommand && !is_write(operation.args));
}

StrictResult carried_out() { return {{Outcome::kApplied, absl::StatusCode::kOk, "", {}, {}}}; }

StrictResult refused(absl::StatusCode code, std::string why) {
  return {{Outcome::kNotApplied, code, std::move(why), {}, {}}};
}

StrictResult unknown(std::string why) {
  return {{Outcome::kUnknown, absl::StatusCode::kDeadlineExceeded, std::move(why), {}, {}}};
}

}  // namespace kv::strict

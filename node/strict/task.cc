#include "node/strict/task.h"

#include <utility>

namespace kv::strict {

StrictResult applied() { return {{Outcome::kApplied, absl::StatusCode::kOk, "", {}, {}}}; }

StrictResult refused(absl::StatusCode code, std::string why) {
  return {{Outcome::kNotApplied, code, std::move(why), {}, {}}};
}

StrictResult unknown(std::string why) {
  return {{Outcome::kUnknown, absl::StatusCode::kDeadlineExceeded, std::move(why), {}, {}}};
}

}  // namespace kv::strict

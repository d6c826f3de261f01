#include "jepsen-style-tests/simulation/judges/process_judge.h"

#include "absl/strings/str_cat.h"

namespace kv::sim {

void ProcessJudge::check_started(std::size_t node, bool has_started) {
  if (!has_started)
    log_.violate(Check::kLiveness,
                 absl::StrCat("n", node + 1, " does not start on a disk that is well"));
}

void ProcessJudge::on_started_on_swapped_disk(std::size_t node) {
  log_.violate(Check::kDirectoryGuarded,
               absl::StrCat("n", node + 1, " started on another node's disk"));
}

void ProcessJudge::on_started_on_copied_disk(std::size_t node) {
  log_.violate(Check::kDirectoryGuarded,
               absl::StrCat("n", node + 1, " started on a copy of another node's disk"));
}

void ProcessJudge::check_handed_over(bool has_handed_over) {
  if (!has_handed_over) log_.violate(Check::kAnswered, "a node never hands over");
}

}  // namespace kv::sim

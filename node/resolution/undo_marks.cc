#include "node/resolution/undo_marks.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv {

std::string undo_mark(Dot addition, std::int64_t amount) {
  return absl::StrCat("undo/", addition.actor.id, "/", addition.counter, "/", amount);
}

std::map<Dot, std::int64_t> undone_in(const std::vector<Version>& versions) {
  std::map<Dot, std::int64_t> undone;
  for (const Version& version : versions) {
    if (!is_reset(version) || !version.value.has_value() || !version.value->starts_with("undo/"))
      continue;
    const std::vector<absl::string_view> parts = absl::StrSplit(*version.value, '/');
    Dot addition;
    std::int64_t amount = 0;
    if (parts.size() == 4 && absl::SimpleAtoi(parts[1], &addition.actor.id) &&
        absl::SimpleAtoi(parts[2], &addition.counter) && absl::SimpleAtoi(parts[3], &amount))
      undone[addition] = amount;
  }
  return undone;
}

}  // namespace kv

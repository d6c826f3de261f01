#include "client/cli/commands/backup/lifted_limits.h"

#include <absl/strings/str_cat.h>

#include <string>
#include <utility>

#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

bool evicts_keys(const client::Bucket& bucket) {
  return bucket.max_bytes > 0 && !bucket.eviction.empty() && bucket.eviction != "noeviction";
}

std::string command_to_limit(const client::Bucket& bucket) {
  return absl::StrCat("kv bucket limit ", bucket.name, " --max-size ", bucket.max_bytes,
                      bucket.eviction.empty() ? "" : " --eviction ", bucket.eviction);
}

}  // namespace

void LiftedLimits::plan(client::Bucket& saved, const client::Bucket& target,
                        bool has_same_partitions) {
  if (saved.max_bytes == 0 || target.policy != "redis") return;
  // Each partition gets an equal share of the limit, and the keys may not be divided that evenly.
  const bool is_divided_anew =
      (target.spread || target.slots) &&
      (!has_same_partitions || target.spread != saved.spread || target.slots != saved.slots);
  if (target.max_bytes == 0) {
    if (!is_divided_anew || !evicts_keys(saved)) return;
    console_.err << remark_line(
        absl::StrCat("the size limit of ", saved.name,
                     " is not restored, because it could evict keys if they are divided among the "
                     "partitions differently here. To set it: ",
                     command_to_limit(saved)),
        options_.output);
  } else if (target.max_bytes >= saved.max_bytes &&
             (!evicts_keys(target) || (target.eviction == saved.eviction && !is_divided_anew))) {
    planned_.push_back(target);
  }
  saved.max_bytes = 0;
  saved.eviction.clear();
}

void LiftedLimits::lift() {
  for (const client::Bucket& bucket : std::exchange(planned_, {})) {
    console_.err << remark_line(
        absl::StrCat("lifting the size limit of ", bucket.name,
                     " until the restore ends. If kv is killed, run: ", command_to_limit(bucket)),
        options_.output);
    const auto set = client_.set_bucket_limit(bucket.name, {.max_bytes = 0}, options_.timeout);
    if (set.ok() || set.failure().outcome != client::Outcome::kNotApplied)
      lifted_.push_back(bucket);
    if (!set.ok())
      console_.err << remark_line("cannot lift the limit: " + set.failure().message,
                                  options_.output);
  }
}

ExitCode LiftedLimits::put_back() {
  ExitCode code = kOk;
  for (const client::Bucket& bucket : std::exchange(lifted_, {})) {
    const auto set =
        client_.set_bucket_limit(bucket.name, {.max_bytes = bucket.max_bytes}, options_.timeout);
    if (set.ok()) continue;
    client::Failure failure = set.failure();
    failure.message = absl::StrCat("cannot put back the size limit of ", bucket.name, ": ",
                                   failure.message, ". Run: ", command_to_limit(bucket));
    code = worse(code, of_several(report(failure, true, options_.output, console_), true));
  }
  return code;
}

}  // namespace kv::cli

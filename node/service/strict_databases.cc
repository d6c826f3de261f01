#include "node/service/strict_databases.h"

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"

namespace kv {

void StrictDatabases::create(const Buckets& buckets, const std::vector<std::string>& names) {
  if (in_creation_ > 0) return;
  in_creation_ = names.size();
  for (const std::string& name : names) {
    v1::Bucket wanted;
    wanted.set_name(name);
    wanted.set_policy("strict");
    buckets.create(wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
                   [this, name](const storage::Bucket&, const v1::Failure& failure) {
                     if (failure.code() == 0)
                       troubles_.ended(name,
                                       absl::StrCat("strict_databases: ", name, " is strict"));
                     else
                       troubles_.met(name, absl::StrCat("strict_databases: ", name,
                                                        " cannot be created: ", failure.message()));
                     --in_creation_;
                   });
  }
}

}  // namespace kv

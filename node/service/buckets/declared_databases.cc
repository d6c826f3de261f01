#include "node/service/buckets/declared_databases.h"

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"

namespace kv {

void DeclaredDatabases::create(const Buckets& buckets, const std::vector<std::string>& ordinary,
                               const std::vector<std::string>& strict) {
  if (in_creation_ > 0) return;
  in_creation_ = ordinary.size() + strict.size();
  for (const std::string& name : ordinary) create_one(buckets, name, false);
  for (const std::string& name : strict) create_one(buckets, name, true);
}

void DeclaredDatabases::create_one(const Buckets& buckets, const std::string& name,
                                   bool is_strict) {
  v1::Bucket wanted;
  wanted.set_name(name);
  wanted.set_policy(is_strict ? "strict" : "redis");
  buckets.create(
      wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
      [this, name, is_strict](const storage::Bucket&, const v1::Failure& failure) {
        const std::string which =
            absl::StrCat(is_strict ? "strict_databases: " : "redis_databases: ", name);
        if (failure.code() == 0)
          troubles_.ended(name, absl::StrCat(which, is_strict ? " is strict" : " exists"));
        else
          troubles_.met(name, absl::StrCat(which, " cannot be created: ", failure.message()));
        --in_creation_;
      });
}

}  // namespace kv

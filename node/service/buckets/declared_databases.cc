#include "node/service/buckets/declared_databases.h"

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"

namespace kv {

void DeclaredDatabases::create(const Buckets& buckets, const std::vector<std::string>& ordinary,
                               const std::vector<std::string>& strict,
                               const std::vector<std::string>& with_slots) {
  if (in_creation_ > 0) return;
  in_creation_ = ordinary.size() + strict.size() + with_slots.size();
  for (const std::string& name : ordinary) create_one(buckets, name, Kind::kOrdinary);
  for (const std::string& name : strict) create_one(buckets, name, Kind::kStrict);
  for (const std::string& name : with_slots) create_one(buckets, name, Kind::kSlots);
}

void DeclaredDatabases::create_one(const Buckets& buckets, const std::string& name, Kind kind) {
  const bool is_strict = kind == Kind::kStrict;
  const char* const setting = is_strict              ? "strict_databases"
                              : kind == Kind::kSlots ? "slot_databases"
                                                     : "redis_databases";
  v1::Bucket wanted;
  wanted.set_name(name);
  wanted.set_policy(is_strict ? "strict" : "redis");
  wanted.set_slots(kind == Kind::kSlots);
  buckets.create(
      wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
      [this, name, is_strict, setting](const storage::Bucket&, const v1::Failure& failure) {
        const std::string which = absl::StrCat(setting, ": ", name);
        if (failure.code() == 0)
          troubles_.ended(name, absl::StrCat(which, is_strict ? " is strict" : " exists"));
        else
          troubles_.met(name, absl::StrCat(which, " cannot be created: ", failure.message()));
        --in_creation_;
      });
}

}  // namespace kv

#include "node/service/operations/stored_by.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/coordinator/validate.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"

namespace kv {
namespace {

// How long a value is shown that this request stores in the bucket, by what it says or by what the bucket does. `kind`: of the
// value, which in a map is a leaf's.
template <typename Request>
absl::StatusOr<std::int64_t> time_to_live(const Request& request, PolicyKind kind,
                                          const storage::Bucket& bucket) {
  std::uint64_t ttl_ms = request.ttl_ms();
  if (request.expires_ms() != 0) {
    const std::int64_t now_ms = corrected_now().earliest().ms;
    const absl::Status end = check_not_expired(request.expires_ms(), now_ms);
    if (!end.ok()) return end;
    ttl_ms = static_cast<std::uint64_t>(request.expires_ms() - now_ms);
  }
  const absl::Status status = check_ttl(ttl_ms, kind);
  if (!status.ok()) return status;
  if (ttl_ms > 0 && kind == PolicyKind::kCounter && kind != bucket.policy)
    return absl::InvalidArgumentError(
        "a counter in a map cannot have a TTL; use a bucket of policy counter with a TTL");
  // Only in a bucket with a TTL do all writes look for the key's window.
  if (ttl_ms > 0 && policy(kind).takes_numbers() && bucket.ttl_ms == 0)
    return absl::InvalidArgumentError(absl::StrCat(
        "under policy ", std::string(policy(kind).name()),
        ", a write can have a TTL only if its bucket has one; give it one with `kv bucket set ",
        bucket.name, " --ttl DURATION`"));
  return ttl_ms > 0 || request.lasting() ? static_cast<std::int64_t>(ttl_ms) : bucket.ttl_ms;
}

}  // namespace

absl::StatusOr<KeyWrite> stored_by(v1::PutRequest& request, const storage::Bucket& bucket) {
  if (bucket.policy == PolicyKind::kCounter)
    return absl::InvalidArgumentError(
        absl::StrCat("bucket \"", bucket.name, "\" holds counters: they are added to, not put"));
  if (bucket.policy == PolicyKind::kFlag && request.value() == "false") return KeyWrite{};
  if (bucket.policy == PolicyKind::kFlag && request.value() != "true")
    return absl::InvalidArgumentError(absl::StrCat(
        "bucket \"", bucket.name, "\" holds flags: they are put to \"true\" or \"false\""));
  const auto ttl_ms = time_to_live(request, bucket.policy, bucket);
  if (!ttl_ms.ok()) return ttl_ms.status();
  return KeyWrite{.value = std::move(*request.mutable_value()),
                  .ttl_ms = *ttl_ms,
                  .expires_ms = request.expires_ms(),
                  .is_restored = request.restored()};
}

absl::StatusOr<KeyWrite> stored_by(const v1::UpdateRequest& request,
                                   const storage::Bucket& bucket) {
  if (request.has_touch() && !policy(bucket.policy).is_ordered())
    return absl::InvalidArgumentError(absl::StrCat(
        "bucket \"", bucket.name, "\" is of policy ", std::string(policy(bucket.policy).name()),
        ", and a TTL can be renewed only under the policies lww and strict"));
  if (request.has_delete_if_exists() && storage::is_collection(bucket.policy))
    return absl::InvalidArgumentError(absl::StrCat(
        "bucket \"", bucket.name, "\" is of policy ", std::string(policy(bucket.policy).name()),
        ", whose deletes take no condition; delete the key without one"));
  const auto leaf = to_leaf(request.leaf());
  if (!leaf.ok()) return leaf.status();
  const PolicyKind kind = storage::is_collection(bucket.policy) ? leaf->policy : bucket.policy;
  const auto refused = [&](const char* only) {
    return absl::InvalidArgumentError(
        absl::StrCat("bucket \"", bucket.name, "\": this is of policy ",
                     std::string(policy(kind).name()), "; only ", only));
  };
  const auto ttl_ms = time_to_live(request, kind, bucket);
  if (!ttl_ms.ok()) return ttl_ms.status();
  const bool is_mark = kind == PolicyKind::kSet || kind == PolicyKind::kFlag;
  switch (request.operation_case()) {
    case v1::UpdateRequest::kAdd:
      if (bucket.policy == PolicyKind::kStrict || bucket.policy == PolicyKind::kCounter)
        return KeyWrite{.value = absl::StrCat(request.add()),
                        .ttl_ms = *ttl_ms,
                        .expires_ms = request.expires_ms(),
                        .adds = bucket.policy == PolicyKind::kStrict};
      if (kind != PolicyKind::kCounter) return refused("a counter can be added to");
      if (bucket.rejects_counters)
        return absl::InvalidArgumentError(absl::StrCat(
            "bucket \"", bucket.name,
            "\" has a TTL, and a counter field would never expire. Use a bucket "
            "without a TTL, or one "
            "created with --lasting-counters. Numbers in a counter or strict bucket or a Redis "
            "database can expire"));
      return KeyWrite{.value = absl::StrCat(request.add())};
    case v1::UpdateRequest::kPut: {
      if (kind != PolicyKind::kRegister) return refused("a register in a map is put by an update");
      const absl::Status value = check_value(request.put());
      if (!value.ok()) return value;
      return KeyWrite{
          .value = request.put(), .ttl_ms = *ttl_ms, .expires_ms = request.expires_ms()};
    }
    case v1::UpdateRequest::kPresent:
      if (!is_mark) return refused("an element of a set, or a flag in a map, is present or not");
      if (!request.present()) return KeyWrite{};
      return KeyWrite{.value = kind == PolicyKind::kFlag ? "true" : "",
                      .ttl_ms = *ttl_ms,
                      .expires_ms = request.expires_ms()};
    case v1::UpdateRequest::kRemove:
      if (!storage::is_collection(bucket.policy))
        return refused("what sets and maps hold is removed by an update; delete the key");
      return KeyWrite{};
    case v1::UpdateRequest::kTouch:
      if (*ttl_ms == 0)
        return absl::InvalidArgumentError(
            absl::StrCat("a touch needs a TTL, because bucket \"", bucket.name, "\" has none"));
      return KeyWrite{
          .value = "", .ttl_ms = *ttl_ms, .expires_ms = request.expires_ms(), .renews = true};
    case v1::UpdateRequest::kDeleteIfExists:
      return KeyWrite{};
    default:
      return absl::InvalidArgumentError("the update names no operation that is known here");
  }
}

}  // namespace kv

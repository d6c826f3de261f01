#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/api/http/rest/handlers.h"
#include "node/base/limits.h"
#include "node/service/admission/audited_changes.h"

namespace kv::rest {
namespace {

Json bucket_json(const v1::Bucket& bucket) {
  Json json = {{"name", bucket.name()}, {"policy", bucket.policy()}};
  if (bucket.ttl_ms() != 0) json["ttl_ms"] = bucket.ttl_ms();
  if (bucket.n() != 0) json["replicas"] = bucket.n();
  if (!bucket.merge().empty()) json["merge"] = bucket.merge();
  if (bucket.policy() == "map" && bucket.ttl_ms() != 0)
    json["lasting_counters"] = !bucket.has_lasting_counters() || bucket.lasting_counters();
  if (bucket.spread()) json["sharded"] = true;
  if (bucket.slots()) json["slots"] = true;
  if (!bucket.separator().empty()) json["separator"] = bucket.separator();
  return json;
}

void list_buckets(const CallPtr& call, std::function<void(v1::ListBucketsResponse&)> then) {
  v1::ListBucketsRequest list;
  list.set_level(call->in.level());
  const auto start = [](const v1::ListBucketsRequest& request,
                        const Admitted<v1::ListBucketsResponse>& admitted) {
    admitted.operations.buckets()
        .list_with_limits(to_level(request.level()), admitted.deadline)
        .start([done = admitted.done](ValueOrFailure<v1::ListBucketsResponse> all) {
          done(std::move(all.value), all.failure);
        });
  };
  ask<v1::ListBucketsResponse>(call, std::move(list), start, std::move(then));
}

// Keys that stayed would come back with the next bucket of that name.
void drop_if_empty(const v1::DropBucketRequest& request,
                   const Admitted<v1::DropBucketResponse>& admitted, const storage::Bucket& bucket,
                   const ScanRange& range) {
  admitted.operations.scan_page(
      bucket, range, v1::LEVEL_QUORUM, {1, kMaxScanPageItems}, admitted.deadline,
      [=, &request](const v1::ScanResponse& page, const std::string& next,
                    const v1::Failure& failure) {
        if (failure.code() != 0) return admitted.done({}, failure);
        if (!page.entries().empty())
          return admitted.done({}, not_applied(absl::FailedPreconditionError(absl::StrCat(
                                       "bucket ", shown(bucket.name),
                                       " has keys: delete them first, or add delete_keys=true"))));
        if (!next.empty()) return drop_if_empty(request, admitted, bucket, {next, range.end});
        drop_bucket(admitted.operations.buckets(), admitted.caller, request, admitted.deadline,
                    admitted.done);
      });
}

void start_drop(const v1::DropBucketRequest& request,
                const Admitted<v1::DropBucketResponse>& admitted) {
  admitted.operations.buckets().find(
      request.name(), admitted.deadline,
      [&request, admitted](const storage::Bucket& bucket, const v1::Failure& failure) {
        if (failure.code() != 0) return admitted.done({}, failure);
        drop_if_empty(request, admitted, bucket, scan_range(bucket, "", "", ""));
      });
}

Json deletion_json(const v1::DeleteBucketResponse& deleted) {
  Json json = {{"outcome", "applied"},
               {"name_is_free", deleted.name_is_free()},
               {"in_progress", deleted.in_progress()},
               {"keys_deleted", deleted.keys_deleted()}};
  if (deleted.deletion() != 0) json["deletion"] = absl::StrCat(deleted.deletion());
  if (!deleted.waiting().empty()) json["waiting"] = deleted.waiting();
  return json;
}

void delete_with_keys(const CallPtr& call) {
  Input& in = call->in;
  std::uint64_t id = 0;
  if (in.has("deletion") && (!absl::SimpleAtoi(in.text("deletion"), &id) || id == 0))
    in.reject(absl::StrCat("deletion is ", shown(in.text("deletion")),
                           "; expected what an earlier answer gave, unchanged"));
  v1::DeleteBucketRequest deletion;
  deletion.set_name(in.bucket());
  deletion.set_deletion(id);
  const auto start = [](const v1::DeleteBucketRequest& request,
                        const Admitted<v1::DeleteBucketResponse>& admitted) {
    kv::delete_bucket(admitted.operations.deleter(), admitted.caller, request, admitted.deadline,
                      admitted.done);
  };
  ask<v1::DeleteBucketResponse>(call, std::move(deletion), start,
                                [call](const v1::DeleteBucketResponse& deleted) {
                                  call->respond(json_answer(deletion_json(deleted)));
                                });
}

// Returns 0 if the body lacks the field.
std::int64_t bounded_field(Input& in, const Json& body, const std::string& name,
                           std::int64_t most) {
  const std::int64_t value = body.contains(name) ? in.integer(name, body[name]) : 0;
  if (value < 0 || value > most)
    in.reject(absl::StrCat(name, " is ", value, "; expected 0 to ", most));
  return value;
}

}  // namespace

void get_buckets(const CallPtr& call) {
  list_buckets(call, [call](const v1::ListBucketsResponse& all) {
    Json buckets = Json::array();
    for (const v1::Bucket& bucket : all.buckets()) buckets.push_back(bucket_json(bucket));
    Json json = {{"buckets", std::move(buckets)}};
    for (const std::string& name : all.deleting()) json["deleting"].push_back(name);
    call->respond(json_answer(json));
  });
}

void get_bucket(const CallPtr& call) {
  list_buckets(call, [call](const v1::ListBucketsResponse& all) {
    for (const v1::Bucket& bucket : all.buckets())
      if (bucket.name() == call->in.bucket())
        return call->respond(json_answer(bucket_json(bucket)));
    call->fail(not_applied(absl::NotFoundError(
        absl::StrCat("there is no bucket ", shown(call->in.bucket()), ": PUT creates it"))));
  });
}

void put_bucket(const CallPtr& call) {
  Input& in = call->in;
  Json body = in.body({"policy", "ttl_ms", "replicas", "merge", "samples", "lasting_counters",
                       "sharded", "slots", "separator"});
  v1::Bucket bucket;
  bucket.set_name(in.bucket());
  bucket.set_policy(in.string("policy", body["policy"]));
  bucket.set_ttl_ms(bounded_field(in, body, "ttl_ms", kMaxTtlMs));
  bucket.set_n(static_cast<std::uint32_t>(bounded_field(in, body, "replicas", kMaxReplicas)));
  if (body.contains("merge")) bucket.set_merge(in.string("merge", body["merge"]));
  if (body.contains("lasting_counters"))
    bucket.set_lasting_counters(in.boolean("lasting_counters", body["lasting_counters"]));
  if (body.contains("sharded")) bucket.set_spread(in.boolean("sharded", body["sharded"]));
  if (body.contains("slots")) bucket.set_slots(in.boolean("slots", body["slots"]));
  if (body.contains("separator")) bucket.set_separator(in.string("separator", body["separator"]));
  for (const Json& sample : in.array("samples", body["samples"]))
    bucket.add_samples(in.bytes("a sample", sample));
  const auto start = [](const v1::Bucket& request, const Admitted<v1::Bucket>& admitted) {
    create_bucket(admitted.operations.buckets(), admitted.caller, request, admitted.deadline,
                  admitted.done);
  };
  ask<v1::Bucket>(call, std::move(bucket), start, [call](const v1::Bucket& made) {
    call->respond(json_answer(bucket_json(made)));
  });
}

void patch_bucket(const CallPtr& call) {
  Input& in = call->in;
  const Json body = in.body({"ttl_ms"});
  if (!body.contains("ttl_ms")) in.reject("the body must have ttl_ms; 0 removes the bucket's TTL");
  v1::SetBucketTtlRequest change;
  change.set_name(in.bucket());
  change.set_ttl_ms(bounded_field(in, body, "ttl_ms", kMaxTtlMs));
  const auto start = [](const v1::SetBucketTtlRequest& request,
                        const Admitted<v1::Bucket>& admitted) {
    set_bucket_ttl(admitted.operations.buckets(), admitted.caller, request, admitted.deadline,
                   admitted.done);
  };
  ask<v1::Bucket>(call, std::move(change), start, [call](const v1::Bucket& changed) {
    call->respond(json_answer(bucket_json(changed)));
  });
}

void delete_bucket(const CallPtr& call) {
  if (call->in.is_true("delete_keys")) return delete_with_keys(call);
  if (call->in.has("deletion")) call->in.reject("the parameter deletion needs delete_keys=true");
  v1::DropBucketRequest request;
  request.set_name(call->in.bucket());
  ask<v1::DropBucketResponse>(
      call, std::move(request), &start_drop, [call](const v1::DropBucketResponse& dropped) {
        call->respond(
            json_answer({{"outcome", "applied"}, {"name_is_free", dropped.name_is_free()}}));
      });
}

}  // namespace kv::rest

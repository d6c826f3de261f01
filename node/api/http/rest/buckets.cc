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
                                       " has keys: delete them first, or use `kv bucket drop`"))));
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

}  // namespace

void get_buckets(const CallPtr& call) {
  list_buckets(call, [call](const v1::ListBucketsResponse& all) {
    Json buckets = Json::array();
    for (const v1::Bucket& bucket : all.buckets()) buckets.push_back(bucket_json(bucket));
    call->respond(json_answer({{"buckets", std::move(buckets)}}));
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
  Json body = in.body(
      {"policy", "ttl_ms", "replicas", "merge", "samples", "lasting_counters", "sharded", "slots"});
  const auto number = [&](const std::string& name, std::int64_t most) {
    const std::int64_t value = body.contains(name) ? in.integer(name, body[name]) : 0;
    if (value < 0 || value > most)
      in.reject(absl::StrCat(name, " is ", value, "; expected 0 to ", most));
    return value;
  };
  v1::Bucket bucket;
  bucket.set_name(in.bucket());
  bucket.set_policy(in.string("policy", body["policy"]));
  bucket.set_ttl_ms(number("ttl_ms", kMaxTtlMs));
  bucket.set_n(static_cast<std::uint32_t>(number("replicas", kMaxReplicas)));
  if (body.contains("merge")) bucket.set_merge(in.string("merge", body["merge"]));
  if (body.contains("lasting_counters"))
    bucket.set_lasting_counters(in.boolean("lasting_counters", body["lasting_counters"]));
  if (body.contains("sharded")) bucket.set_spread(in.boolean("sharded", body["sharded"]));
  if (body.contains("slots")) bucket.set_slots(in.boolean("slots", body["slots"]));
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

void delete_bucket(const CallPtr& call) {
  v1::DropBucketRequest request;
  request.set_name(call->in.bucket());
  ask<v1::DropBucketResponse>(
      call, std::move(request), &start_drop, [call](const v1::DropBucketResponse& dropped) {
        call->respond(
            json_answer({{"outcome", "applied"}, {"name_is_free", dropped.name_is_free()}}));
      });
}

}  // namespace kv::rest

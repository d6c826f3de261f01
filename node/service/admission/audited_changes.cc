#include "node/service/admission/audited_changes.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/service/auth/permissions.h"

namespace kv {
namespace {

// `done`, after a line in the audit log.
template <typename Response>
auth::Answer<Response> audited(const auth::Caller& caller, const std::string& what,
                               const auth::Answer<Response>& done) {
  return [who = caller.who(), what, done](Response response, const v1::Failure& failure) {
    auth::Audit::changed(who, what, failure);
    done(std::move(response), failure);
  };
}

}  // namespace

void create_bucket(const Buckets& buckets, const auth::Caller& caller, const v1::Bucket& request,
                   Instant deadline, const auth::Answer<v1::Bucket>& done) {
  const std::string what = absl::StrCat("create bucket ", auth::in_quotes(request.name()),
                                        " of policy ", auth::in_quotes(request.policy()));
  const auth::Answer<v1::Bucket> answer = request.dry_run() ? done : audited(caller, what, done);
  buckets.create(request, deadline,
                 [answer](const storage::Bucket& bucket, const v1::Failure& failure) {
                   answer(failure.code() == 0 ? to_proto(bucket) : v1::Bucket(), failure);
                 });
}

void drop_bucket(const Buckets& buckets, const auth::Caller& caller,
                 const v1::DropBucketRequest& request, Instant deadline,
                 const auth::Answer<v1::DropBucketResponse>& done) {
  buckets.drop(request.name(), deadline,
               audited(caller, "drop bucket " + auth::in_quotes(request.name()), done));
}

void delete_bucket(BucketDeleter& deleter, const auth::Caller& caller,
                   const v1::DeleteBucketRequest& request, Instant deadline,
                   const auth::Answer<v1::DeleteBucketResponse>& done) {
  const std::string what = "drop bucket " + auth::in_quotes(request.name());
  deleter.start(request, deadline, request.deletion() != 0 ? done : audited(caller, what, done));
}

void set_bucket_ttl(const Buckets& buckets, const auth::Caller& caller,
                    const v1::SetBucketTtlRequest& request, Instant deadline,
                    const auth::Answer<v1::Bucket>& done) {
  const auth::Answer<v1::Bucket> answer =
      audited(caller,
              absl::StrCat("set the TTL of bucket ", auth::in_quotes(request.name()), " to ",
                           request.ttl_ms(), " ms"),
              done);
  buckets.set_ttl(request, deadline).start([answer](ValueOrFailure<v1::Bucket> set) {
    answer(std::move(set.value), set.failure);
  });
}

void set_bucket_limit(const Buckets& buckets, const auth::Caller& caller,
                      const v1::SetBucketLimitRequest& request, Instant deadline,
                      const auth::Answer<v1::Bucket>& done) {
  const auth::Answer<v1::Bucket> answer = audited(caller, limit_change_in_words(request), done);
  buckets.set_limit(request, deadline).start([answer](ValueOrFailure<v1::Bucket> set) {
    answer(std::move(set.value), set.failure);
  });
}

void change_cluster(const ClusterControl& cluster, const auth::Caller& caller,
                    const v1::ClusterChange& request, Instant deadline,
                    const auth::Answer<v1::ClusterResponse>& done) {
  const std::string what = request.upgrade()
                               ? "upgrade the disk format"
                               : "change members (" + request.ShortDebugString() + ")";
  cluster.change(request, deadline, audited(caller, what, done));
}

}  // namespace kv

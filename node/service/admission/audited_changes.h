// What admins change about buckets and members, each with a line in the audit log. Changes of
// users are in auth/user_admin.h.
//
// The caller has been admitted. Each function calls back exactly once, on any thread. Thread-safe.
#pragma once

#include "node/service/auth/user_admin.h"
#include "node/service/buckets/bucket_deleter.h"
#include "node/service/buckets/buckets.h"
#include "node/service/cluster/cluster_control.h"

namespace kv {

void create_bucket(const Buckets& buckets, const auth::Caller& caller, const v1::Bucket& request,
                   Instant deadline, const auth::Answer<v1::Bucket>& done);
void drop_bucket(const Buckets& buckets, const auth::Caller& caller,
                 const v1::DropBucketRequest& request, Instant deadline,
                 const auth::Answer<v1::DropBucketResponse>& done);
void delete_bucket(BucketDeleter& deleter, const auth::Caller& caller,
                   const v1::DeleteBucketRequest& request, Instant deadline,
                   const auth::Answer<v1::DeleteBucketResponse>& done);
void set_bucket_ttl(const Buckets& buckets, const auth::Caller& caller,
                    const v1::SetBucketTtlRequest& request, Instant deadline,
                    const auth::Answer<v1::Bucket>& done);
void set_bucket_limit(const Buckets& buckets, const auth::Caller& caller,
                      const v1::SetBucketLimitRequest& request, Instant deadline,
                      const auth::Answer<v1::Bucket>& done);
void change_cluster(const ClusterControl& cluster, const auth::Caller& caller,
                    const v1::ClusterChange& request, Instant deadline,
                    const auth::Answer<v1::ClusterResponse>& done);

}  // namespace kv

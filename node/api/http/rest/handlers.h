// A function for each route (data_api.cc). Each answers its call, at once or later.
#pragma once

#include "node/api/http/rest/call.h"

namespace kv::rest {

// buckets.cc
void get_buckets(const CallPtr& call);
void get_bucket(const CallPtr& call);
void put_bucket(const CallPtr& call);
void patch_bucket(const CallPtr& call);
void delete_bucket(const CallPtr& call);

// keys.cc
void get_key(const CallPtr& call);
void put_key(const CallPtr& call);
void delete_key(const CallPtr& call);
void put_ttl(const CallPtr& call);
void get_counter(const CallPtr& call);
void post_counter(const CallPtr& call);

// collections.cc
void get_set(const CallPtr& call);
void post_set(const CallPtr& call);
void delete_set(const CallPtr& call);
void get_map(const CallPtr& call);
void post_map(const CallPtr& call);
void delete_map(const CallPtr& call);
void get_size(const CallPtr& call);

void scan(const CallPtr& call);
void watch(const CallPtr& call);

}  // namespace kv::rest

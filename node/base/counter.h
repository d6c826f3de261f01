// A counter gets its name once in the node: in a list beside the code that counts. The list makes a struct, with a sum.
//
//   #define KV_SCRUB_COUNTERS(X) X(bytes) X(skipped) X(passes)
//   KV_COUNTERS(ScrubCounters, KV_SCRUB_COUNTERS);
//
// The list also fills the fields of the same names in StatusResponse (node/service/status.cc); a name without a field
// does not compile. The comments in proto/kv/v1/admin.proto say what each counter counts. `kv status -o json` and the metrics
// page show whatever fields there are.
#pragma once

#include <cstdint>

// clang-format off
#define KV_COUNTERS(type, list)             \
  struct type {                             \
    list(KV_COUNTER)                        \
    auto& operator+=(const type& other) {   \
      list(KV_ADD_COUNTER)                  \
      return *this;                         \
    }                                       \
  }
// clang-format on
#define KV_COUNTER(name) std::uint64_t name = 0;
#define KV_ADD_COUNTER(name) name += other.name;

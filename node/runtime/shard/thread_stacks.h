// Lua nests calls on the stack of whichever thread runs a script or a merge function. Its own limit of 200 levels takes up to 3 MiB there.
// By default a thread gets what `ulimit -s` says, or 2 MiB if that is unlimited. In a program that includes this header, all threads but
// the main one get kThreadStackBytes, also those of libraries.
#pragma once

#include <pthread.h>

#include <cstddef>

#include "node/base/check.h"

namespace kv {

constexpr std::size_t kThreadStackBytes = 8 << 20;

inline bool set_thread_stacks() {
  pthread_attr_t attributes;
  const bool is_set = pthread_attr_init(&attributes) == 0 &&
                      pthread_attr_setstacksize(&attributes, kThreadStackBytes) == 0 &&
                      pthread_setattr_default_np(&attributes) == 0;
  KV_CHECK(is_set, "any system takes a stack of this size");
  pthread_attr_destroy(&attributes);
  return true;
}

// Before main(), and so before the first thread.
inline const bool kHasThreadStacks = set_thread_stacks();

}  // namespace kv

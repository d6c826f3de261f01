// Names threads, so that `top -H`, debuggers and the benchmarks can tell them apart.
#pragma once

#include <pthread.h>

#include <cstddef>
#include <string>

namespace kv {

// Names the calling thread. Threads that it starts inherit the name. Linux keeps 15 characters.
inline void name_this_thread(const std::string& name) {
  constexpr std::size_t kLongestName = 15;
  pthread_setname_np(pthread_self(), name.substr(0, kLongestName).c_str());
}

}  // namespace kv

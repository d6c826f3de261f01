#include "node/server/spare_memory.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>

#include "node/base/mutex.h"
#include "node/server/huge_pages.h"

// Of gperftools; not there where a sanitizer brings its own allocator.
extern "C" {
[[gnu::weak]] int MallocExtension_GetNumericProperty(const char* property, std::size_t* value);
[[gnu::weak]] void MallocExtension_ReleaseToSystem(std::size_t bytes);
}

namespace kv {
namespace {

constexpr std::chrono::milliseconds kLookEvery{200};
constexpr int kLooksUnused = 25;  // what was free at so many looks in a row is not needed
constexpr std::size_t kAlwaysKept = 8 << 20;
constexpr std::size_t kStep = 16 << 20;  // nobody gets memory meanwhile
constexpr std::size_t kMostAtOnce = 4 * kStep;

std::size_t free_in_allocator() {
  std::size_t bytes = 0;
  MallocExtension_GetNumericProperty("tcmalloc.pageheap_free_bytes", &bytes);
  return bytes;
}

void release(std::size_t bytes) {
  for (std::size_t left = std::min(bytes, kMostAtOnce); left > 0; left -= std::min(left, kStep)) {
    MallocExtension_ReleaseToSystem(std::min(left, kStep));
    std::this_thread::yield();
  }
}

void keep_spare(const std::stop_token& over, std::size_t kept) {
  Mutex mutex;  // protects nothing: the wait needs one
  std::condition_variable_any waiting;
  MutexLock lock(mutex);
  while (!over.stop_requested()) {
    std::size_t unused = SIZE_MAX;
    for (int look = 0; look < kLooksUnused && !over.stop_requested(); ++look) {
      waiting.wait_for(lock.native(), over, kLookEvery, [] { return false; });
      if (const std::size_t free = free_in_allocator(); free > kept) release(free - kept);
      unused = std::min(unused, free_in_allocator());
    }
    if (!over.stop_requested() && unused > kAlwaysKept) release(unused - kAlwaysKept);
    if (exempt_released_memory != nullptr) exempt_released_memory();
  }
}

}  // namespace

SpareMemory::SpareMemory(std::size_t kept) {
  if (MallocExtension_ReleaseToSystem != nullptr) thread_ = std::jthread(keep_spare, kept);
}

}  // namespace kv

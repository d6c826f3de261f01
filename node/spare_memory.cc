#include "node/spare_memory.h"

#include <chrono>
#include <condition_variable>
#include <cstddef>

#include "node/base/mutex.h"

// Of gperftools; not there where a sanitizer brings its own allocator.
extern "C" {
[[gnu::weak]] int MallocExtension_GetNumericProperty(const char* property, std::size_t* value);
[[gnu::weak]] void MallocExtension_ReleaseToSystem(std::size_t bytes);
}

namespace kv {
namespace {

constexpr std::chrono::milliseconds kLookEvery{200};
// What is freed and taken again all the time costs least if it stays.
constexpr std::size_t kKept = 64 << 20;
constexpr std::size_t kStep = 16 << 20;  // nobody gets memory meanwhile

}  // namespace

SpareMemory::SpareMemory()
    : thread_([](const std::stop_token& over) {
        if (MallocExtension_ReleaseToSystem == nullptr) return;
        Mutex mutex;  // protects nothing: the wait needs one
        std::condition_variable_any waiting;
        MutexLock lock(mutex);
        while (!over.stop_requested()) {
          waiting.wait_for(lock.native(), over, kLookEvery, [] { return false; });
          std::size_t free = 0;
          MallocExtension_GetNumericProperty("tcmalloc.pageheap_free_bytes", &free);
          if (free > kKept) MallocExtension_ReleaseToSystem(kStep);
        }
      }) {}

}  // namespace kv

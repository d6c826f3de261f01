// Gives the allocator its memory in huge pages, where the kernel has them. A node looks up keys all
// over its memory, and with small pages each lookup waits for the page tables, too.
#include "node/server/huge_pages.h"

#include <gperftools/malloc_extension.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace kv {
namespace {

constexpr std::size_t kHugePage = 2 << 20;

class HugePages final : public SysAllocator {
 public:
  // It is never destroyed: the allocator needs it until the process has ended.
  static bool install() {
    MallocExtension& allocator = *MallocExtension::instance();
    SysAllocator* const usual = allocator.GetSystemAllocator();
    if (usual == nullptr) return false;
    static auto* const pages = new HugePages(*usual);
    allocator.SetSystemAllocator(pages);
    return true;
  }

  void* Alloc(std::size_t size, std::size_t* actual_size, std::size_t alignment) override {
    if (actual_size == nullptr) return usual_.Alloc(size, nullptr, alignment);
    const std::size_t whole = (size + kHugePage - 1) / kHugePage * kHugePage;
    void* const memory = usual_.Alloc(whole, actual_size, std::max(alignment, kHugePage));
    if (memory != nullptr) madvise(memory, whole, MADV_HUGEPAGE);  // small pages do, too
    return memory;
  }

 private:
  explicit HugePages(SysAllocator& usual) : usual_(usual) {}

  SysAllocator& usual_;
};

[[maybe_unused]] const bool is_installed = HugePages::install();

constexpr std::size_t kChangeWorthALook = 4 << 20;
constexpr std::size_t kMostExempt = 1000;  // ranges: each splits a mapping, and those are limited

using Ranges = std::vector<base::MallocRange>;

Ranges largest_released() {
  Ranges ranges;
  MallocExtension::instance()->Ranges(&ranges, [](void* found, const base::MallocRange* range) {
    if (range->type == base::MallocRange::UNMAPPED) static_cast<Ranges*>(found)->push_back(*range);
  });
  std::ranges::sort(ranges, std::greater<>(), &base::MallocRange::length);
  ranges.resize(std::min(ranges.size(), kMostExempt));
  ranges.shrink_to_fit();
  return ranges;
}

void advise(const Ranges& ranges, int advice) {
  for (const base::MallocRange& range : ranges)
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the allocator names it by a number
    madvise(reinterpret_cast<void*>(range.address), range.length, advice);
}

}  // namespace

void exempt_released_memory() {
  static Ranges exempt;
  static std::size_t exempt_at = 0;
  std::size_t released = 0;
  MallocExtension::instance()->GetNumericProperty("tcmalloc.pageheap_unmapped_bytes", &released);
  if (std::max(released, exempt_at) - std::min(released, exempt_at) < kChangeWorthALook) return;
  exempt_at = released;
  advise(std::exchange(exempt, largest_released()), MADV_HUGEPAGE);
  advise(exempt, MADV_NOHUGEPAGE);
}

}  // namespace kv

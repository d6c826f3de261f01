// Gives the allocator its memory in huge pages, where the kernel has them. A node looks up keys all
// over its memory, and with small pages each lookup waits for the page tables, too.
#include <gperftools/malloc_extension.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstddef>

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

}  // namespace
}  // namespace kv

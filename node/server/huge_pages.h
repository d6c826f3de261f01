// Only in a program whose allocator is that of gperftools: elsewhere the function is null.
#pragma once

namespace kv {

// Keeps the kernel from filling what the allocator has released, which it would do to make huge
// pages of it again. For one thread, from time to time.
[[gnu::weak]] void exempt_released_memory();

}  // namespace kv

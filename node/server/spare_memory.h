// Gives memory back to the machine that the node has freed. The allocator would keep it: after a
// burst of large values several times what is in use, until the kernel ends the process for it.
#pragma once

#include <cstddef>
#include <thread>

namespace kv {

class SpareMemory {
 public:
  // As long as it lives. Up to `kept` stays while it is freed and taken again all the time.
  explicit SpareMemory(std::size_t kept);

 private:
  std::jthread thread_;
};

}  // namespace kv

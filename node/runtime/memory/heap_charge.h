// Charges a Lua heap to the budget while it grows and shrinks. It never refuses: the code that runs
// must not fail because of other clients. The budget makes room instead. Not thread-safe.
#pragma once

#include <cstddef>
#include <utility>

#include "node/runtime/memory/budget.h"

namespace kv {

class HeapCharge {
 public:
  // In whole steps, so that a small heap touches nothing that threads share.
  static constexpr std::size_t kStepBytes = 256 * 1024;

  HeapCharge(MemoryBudget& budget, MemoryKind kind) : budget_(budget), kind_(kind) {}
  ~HeapCharge() { set(0); }
  HeapCharge(const HeapCharge&) = delete;
  HeapCharge& operator=(const HeapCharge&) = delete;

  void set(std::size_t bytes) {
    const auto now = static_cast<std::ptrdiff_t>(bytes / kStepBytes * kStepBytes);
    if (now != charged_) budget_.add(kind_, now - std::exchange(charged_, now));
  }

 private:
  MemoryBudget& budget_;
  const MemoryKind kind_;
  std::ptrdiff_t charged_ = 0;
};

}  // namespace kv

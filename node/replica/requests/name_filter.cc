#include "node/replica/requests/name_filter.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv {
namespace {

// With these two, a full layer has about 0.15 % of false positives.
constexpr std::size_t kFilterBytesPerName = 3;
constexpr unsigned kFilterBitsSet = 5;
constexpr std::uint64_t kSmallestLayer = 256;  // In names.

// Names are hashes. The low half chooses the bits, and the high half chooses the word.
std::uint64_t bits_of_name(std::uint64_t name) {
  std::uint64_t bits = 0;
  for (unsigned i = 0; i < kFilterBitsSet; ++i) bits |= std::uint64_t{1} << (name >> (6 * i) & 63U);
  return bits;
}

std::size_t word_of_name(std::uint64_t name, std::size_t words) {
  return (name >> 32U) * words >> 32U;
}

}  // namespace

NameFilter::~NameFilter() {
  for (const auto& layer : layers_) budget_->used -= layer.size() * sizeof(std::uint64_t);
}

// Once half of the budget is used, layers shrink in proportion to what is left. So all filters lose
// precision evenly, and the newest one is not left without memory.
void NameFilter::grow() {
  const std::uint64_t names = std::max({capacity_, expected_, kSmallestLayer});
  const std::size_t left = budget_->limit - budget_->used;
  std::size_t bytes = names * kFilterBytesPerName;
  if (left < budget_->limit / 2) bytes = bytes * left / (budget_->limit / 2);
  bytes = std::min(bytes, left / 2);
  if (bytes < names * kFilterBytesPerName) KV_MARK(kRequestFilterShrunk);
  const std::size_t words = bytes / sizeof(std::uint64_t);
  layers_.emplace_back(words);
  budget_->used += words * sizeof(std::uint64_t);
  capacity_ += names;
}

void NameFilter::add(std::uint64_t name) {
  if (size_++ == capacity_) grow();
  std::vector<std::uint64_t>& layer = layers_.back();
  if (!layer.empty()) layer[word_of_name(name, layer.size())] |= bits_of_name(name);
}

bool NameFilter::may_contain(std::uint64_t name) const {
  const std::uint64_t bits = bits_of_name(name);
  for (const auto& layer : layers_) {
    if (KV_PLANTED(kRequestsBeyondMemoryLost) && layer.empty()) continue;
    if (layer.empty() || (layer[word_of_name(name, layer.size())] & bits) == bits) return true;
  }
  return false;
}

}  // namespace kv

#include "node/redis/key/memory_order.h"

#include <algorithm>

namespace kv::redis {

std::size_t MemoryOrder::bytes() const {
  constexpr std::size_t kEmptyTree = 96;
  return sizeof *this + kEmptyTree + bytes_;
}

std::size_t MemoryOrder::bytes_of(const Element& element) {
  constexpr std::size_t kElement = 96;
  constexpr std::size_t kScore = 64;
  const std::size_t size = element.name.size();
  return kElement + (element.score == 0 ? 0 : kScore) +
         (size > std::string().capacity() ? size + 1 : 0);
}

std::vector<Order::Element> MemoryOrder::in(Span span) const {
  std::vector<Element> elements;
  elements.reserve(span.size());
  auto it = elements_.find_by_order(span.first);
  for (std::size_t i = span.first; i < std::min(span.end, size()); ++i) elements.push_back(*it++);
  return elements;
}

std::optional<double> MemoryOrder::score_of(const std::string& name) const {
  if (const auto it = scores_.find(name); it != scores_.end()) return it->second;
  return elements_.find({0, name}) == elements_.end() ? std::nullopt : std::optional(0.0);
}

void MemoryOrder::put(const std::string& name, double score) {
  if (score != 0 || !scores_.empty()) {
    const std::optional<double> before = score_of(name);
    if (before == score) return;
    if (before.has_value()) erase(name);
  }
  const auto [added, is_new] = elements_.insert({score, name});
  if (!is_new) return;
  if (score != 0) scores_.emplace(added->name, score);
  bytes_ += bytes_of(*added);
}

void MemoryOrder::erase(const std::string& name) {
  Element element{0, name};
  if (const auto scored = scores_.find(name); scored != scores_.end()) {
    element.score = scored->second;
    scores_.erase(scored);
  }
  if (elements_.erase(element)) bytes_ -= bytes_of(element);
}

void MemoryOrder::clear() {
  scores_.clear();
  elements_.clear();
  bytes_ = 0;
}

}  // namespace kv::redis

#include "node/redis/order.h"

#include <algorithm>
#include <iterator>

#include "node/base/simulation.h"

namespace kv::redis {

// With what the containers need for it.
std::size_t Order::bytes_of(const Element& element) {
  constexpr std::size_t kElement = 96;
  constexpr std::size_t kScore = 64;
  const std::size_t size = element.name.size();
  return kElement + (element.score == 0 ? 0 : kScore) +
         (size > std::string().capacity() ? size + 1 : 0);
}

std::vector<Order::Element> Order::in(Span span) const {
  std::vector<Element> elements;
  elements.reserve(span.size());
  auto it = elements_.find_by_order(span.first);
  for (std::size_t i = span.first; i < span.end; ++i) elements.push_back(*it++);
  return elements;
}

std::optional<double> Order::score_of(const std::string& name) const {
  if (const auto it = scores_.find(name); it != scores_.end()) return it->second;
  return elements_.find({0, name}) == elements_.end() ? std::nullopt : std::optional(0.0);
}

void Order::put(const std::string& name, double score) {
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

void Order::erase(const std::string& name) {
  Element element{0, name};
  if (const auto scored = scores_.find(name); scored != scores_.end()) {
    element.score = scored->second;
    scores_.erase(scored);
  }
  if (elements_.erase(element)) bytes_ -= bytes_of(element);
}

void Order::clear() {
  scores_.clear();
  elements_.clear();
  bytes_ = 0;
}

Order::Span span_of(std::int64_t first, std::int64_t last, std::size_t size) {
  const auto count = static_cast<std::int64_t>(size);
  const auto place = [count](std::int64_t at) { return at < 0 ? at + count : at; };
  const std::int64_t begin = std::max<std::int64_t>(place(first), 0);
  const std::int64_t end = std::min(place(last), count - 1) + 1;
  if (begin >= end) return {};
  return {static_cast<std::size_t>(begin), static_cast<std::size_t>(end)};
}

const Order* Orders::current(const std::string& prefix, const Reader& reader, bool at_once) {
  const auto found = by_prefix_.find(prefix);
  const bool is_new = found == by_prefix_.end();
  if (is_new) {
    kept_.emplace_front();
    kept_.front().prefix = prefix;
    by_prefix_.emplace(prefix, kept_.begin());
  } else {
    kept_.splice(kept_.begin(), kept_, found->second);
  }
  Kept& kept = kept_.front();
  bytes_ -= is_new ? 0 : bytes_of(kept);
  const bool is_single_partition = read(kept, reader, at_once);
  bytes_ += bytes_of(kept);
  trim();
  return is_single_partition ? &kept.order : nullptr;
}

// What changes while it is read is read again at the end.
bool Orders::read(Kept& kept, const Reader& reader, bool at_once) {
  if (watch_.is_cut(kept.prefix)) kept.next.reset();  // there is nothing more to read
  while (true) {
    if (!kept.next.has_value()) {
      if (auto changed = watch_.take(kept.prefix); changed.has_value()) {
        if (changed->is_cut) kept.order.clear();
        if (KV_PLANTED(kOrderStale) && changed->keys.size() > 1) changed->keys.clear();
        for (const std::string& key : changed->keys) reader.read_again(kept.order, key);
        return true;
      }
      kept.order.clear();
      watch_.watch(kept.prefix);
      kept.next = kept.prefix;
    }
    if (at_once || kept.next == kept.prefix) {  // most are small
      std::size_t left = limits_.leaves_at_once;
      kept.next = reader.read_some(kept.order, *kept.next, left);
      continue;
    }
    if (reading_.empty()) reading_ = kept.prefix;
    const bool is_next = reading_ == kept.prefix;
    is_wanted_ |= is_next;
    if (!is_next || left_ == 0) return false;
    kept.next = reader.read_some(kept.order, *kept.next, left_);
    if (!kept.next.has_value()) reading_.clear();
  }
}

void Orders::begin_turn() {
  left_ = limits_.leaves_at_once;
  if (!std::exchange(is_wanted_, false)) reading_.clear();
}

bool Orders::has(const std::string& prefix) const {
  const auto found = by_prefix_.find(prefix);
  return found != by_prefix_.end() && !found->second->next.has_value();
}

void Orders::drop(const std::string& prefix) {
  const auto found = by_prefix_.find(prefix);
  if (found == by_prefix_.end()) return;
  bytes_ -= bytes_of(*found->second);
  watch_.end(prefix);
  kept_.erase(found->second);
  by_prefix_.erase(found);
}

bool Orders::is_reserved(const std::string& storage_key, WallMs now) {
  std::erase_if(reserved_, [&](const auto& each) { return each.second.ms <= now.ms; });
  return reserved_.contains(storage_key);
}

// An empty one takes its key, three times.
std::size_t Orders::bytes_of(const Kept& kept) {
  constexpr std::size_t kEmpty = 400;
  return kEmpty + 3 * kept.prefix.size() + kept.order.bytes();
}

void Orders::trim() {
  while (kept_.size() > 1 && bytes_ > limits_.bytes) {
    if (kept_.back().prefix == reading_) {
      if (kept_.size() == 2) return;
      kept_.splice(std::next(kept_.begin()), kept_, std::prev(kept_.end()));
    }
    drop(std::string(kept_.back().prefix));
  }
}

}  // namespace kv::redis

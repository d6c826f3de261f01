#include "node/redis/key/order.h"

#include <algorithm>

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

struct Orders::Kept final : KeyIndex::Content {
  static Kept& in(const KeyIndex& index) { return static_cast<Kept&>(*index.content); }

  std::size_t elements() const override { return order.size(); }
  std::size_t bytes() const override {
    constexpr std::size_t kEmptyTree = 96;
    return sizeof *this + kEmptyTree + order.bytes() + (next.has_value() ? next->size() : 0);
  }

  Order order;
  std::optional<std::string> next;  // to be read from here on; none: it is whole
  bool is_large = false;            // one turn was not enough to read it
};

namespace {

void hold_once(std::vector<std::shared_ptr<KeyIndexes>>& all,
               const std::shared_ptr<KeyIndexes>& one) {
  if (std::find(all.begin(), all.end(), one) == all.end()) all.push_back(one);
}

}  // namespace

const Order* Orders::current(const Source& source, std::shared_ptr<KeyIndexes>& held,
                             bool at_once) {
  if (held == nullptr) held = source.cache.indexes(source.key);
  KeyIndex& index = held->of(source.kind);
  if (index.content == nullptr) index.content = std::make_unique<Kept>();
  const Kept& kept = Kept::in(index);
  if (index.state() != KeyIndex::State::kTracked || index.changes() > 0 || kept.next.has_value()) {
    const bool is_whole = read(source, held, at_once);
    source.cache.charge(source.key);
    if (!is_whole) return nullptr;
  }
  if (kept.is_large && attempted_.has_value()) hold_once(*attempted_, held);
  return &kept.order;
}

// What changes while it is read is read again at the end.
bool Orders::read(const Source& source, const std::shared_ptr<KeyIndexes>& indexes, bool at_once) {
  KeyIndex& index = indexes->of(source.kind);
  Kept& kept = Kept::in(index);
  if (index.state() != KeyIndex::State::kTracked) {
    kept.order.clear();
    kept.next.reset();
  }
  if (index.state() == KeyIndex::State::kInvalid) {
    index.begin(KeyIndex::State::kTracked);
    std::size_t left = limits_.leaves_at_once;  // most are small
    kept.next = source.read_some(kept.order, "", left);
    kept.is_large = kept.next.has_value();
  }
  while (kept.next.has_value() && at_once) {
    source.cache.charge(source.key);
    std::size_t left = limits_.leaves_at_once;
    kept.next = source.read_some(kept.order, *kept.next, left);
  }
  while (kept.next.has_value()) {
    if (reading_ == nullptr) reading_ = indexes;
    if (reading_ != indexes) return false;
    is_wanted_ = true;
    if (attempted_.has_value())
      for (const auto& used : *attempted_) hold_once(before_reading_, used);
    if (left_ == 0) return false;
    kept.next = source.read_some(kept.order, *kept.next, left_);
    if (!kept.next.has_value()) end_reading();
  }
  if (KV_PLANTED(kOrderStale) && index.changes() > 1) index.begin(KeyIndex::State::kTracked);
  index.visit_changed([&](std::string_view leaf) { source.read_again(kept.order, leaf); });
  index.begin(KeyIndex::State::kTracked);
  return true;
}

void Orders::end_reading() {
  reading_.reset();
  before_reading_.clear();
}

void Orders::begin_turn() {
  left_ = limits_.leaves_at_once;
  if (!std::exchange(is_wanted_, false)) end_reading();
}

bool Orders::has(KeyCache& cache, const KeyCache::Name& key, char kind) {
  const KeyIndexes* const indexes = cache.find_indexes(key);
  const KeyIndex* const index = indexes == nullptr ? nullptr : indexes->find(kind);
  return index != nullptr && index->state() != KeyIndex::State::kInvalid &&
         index->content != nullptr && !Kept::in(*index).next.has_value();
}

bool Orders::is_reserved(const std::string& storage_key, WallMs now) {
  std::erase_if(reserved_, [&](const auto& each) { return each.second.ms <= now.ms; });
  return reserved_.contains(storage_key);
}

}  // namespace kv::redis

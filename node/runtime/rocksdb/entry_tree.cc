#include "node/runtime/rocksdb/entry_tree.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <utility>

#include "node/base/prefetch.h"

namespace kv::storage {
namespace {

constexpr std::size_t kSlots = 31;  // With its counts, a node's heads then fill four cache lines.
constexpr std::size_t kTagBytes = 8;

std::string_view user_key(std::string_view key) { return {key.data(), key.size() - kTagBytes}; }

std::uint64_t load(const char* bytes) {
  std::uint64_t number = 0;
  std::memcpy(&number, bytes, sizeof number);
  return number;
}

bool is_before(std::string_view a, std::string_view b) {
  if (const int order = user_key(a).compare(user_key(b)); order != 0) return order < 0;
  return load(a.data() + a.size() - kTagBytes) > load(b.data() + b.size() - kTagBytes);
}

// Returns 8 bytes of the user key from `offset` on as a number, padded with zeros. The tag follows
// the user key, so 8 bytes can always be read.
std::uint64_t head_of(std::string_view key, std::size_t offset) {
  const std::uint64_t head = __builtin_bswap64(load(key.data() + offset));
  const std::size_t left = key.size() - kTagBytes - offset;
  return left >= sizeof head ? head : head & ~(UINT64_MAX >> (8 * left));
}

// Returns the length of the prefix that all user keys between the two entries share.
std::size_t shared_prefix(const char* low, const char* high) {
  if (low == nullptr || high == nullptr) return 0;
  const std::string_view a = user_key(EntryTree::key_of(low));
  const std::string_view b = user_key(EntryTree::key_of(high));
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

}  // namespace

struct EntryTree::Node {
  Node() { truncate(0); }

  // Drops the entries from slot `size` on. Unused slots get the greatest head, which rank() relies on.
  void truncate(std::uint32_t size) {
    count = size;
    std::fill(heads.begin() + size, heads.end(), UINT64_MAX);
  }

  // Returns how many of the node's entries are before `key`, which must have the node's prefix.
  std::size_t rank(std::string_view key) const {
    const std::uint64_t head = head_of(key, prefix);
    // A binary search without branches, which the processor would mispredict.
    std::size_t first = 0;
#pragma GCC unroll 5
    for (std::size_t step = (kSlots + 1) / 2; step > 0; step /= 2)
      first += step * static_cast<std::size_t>(heads[first + step - 1] < head);
    std::size_t end = first;
    while (end < count && heads[end] == head) __builtin_prefetch(entries[end++]);
    if (first == end) return first;
    const auto is_earlier = [key](const char* entry) { return is_before(key_of(entry), key); };
    const char* const* all = entries.data();
    return static_cast<std::size_t>(std::partition_point(all + first, all + end, is_earlier) - all);
  }

  void insert(std::size_t slot, const char* entry) {
    std::copy_backward(heads.data() + slot, heads.data() + count, heads.data() + count + 1);
    std::copy_backward(entries.data() + slot, entries.data() + count, entries.data() + count + 1);
    heads[slot] = head_of(key_of(entry), prefix);
    entries[slot] = entry;
    ++count;
  }

  // Fills this empty node with the entries of the full node `from`, beginning at slot `first`.
  void copy_tail(const Node& from, std::size_t first) {
    prefix = from.prefix;
    count = static_cast<std::uint32_t>(kSlots - first);
    std::copy_n(from.heads.data() + first, count, heads.data());
    std::copy_n(from.entries.data() + first, count, entries.data());
  }

  // Takes the heads from further back in the keys, if the node's new range allows it.
  void narrow(const char* low, const char* high) {
    const std::size_t shared = shared_prefix(low, high);
    if (shared == prefix) return;
    prefix = static_cast<std::uint32_t>(shared);
    for (std::size_t i = 0; i < count; ++i) __builtin_prefetch(entries[i]);
    for (std::size_t i = 0; i < count; ++i) heads[i] = head_of(key_of(entries[i]), prefix);
  }

  std::uint32_t count = 0;
  std::uint32_t prefix = 0;  // The length of the prefix that the heads omit.
  std::array<std::uint64_t, kSlots> heads{};
  std::array<const char*, kSlots> entries{};
};

struct EntryTree::Leaf : Node {
  const Leaf* next = nullptr;
};

// Entry i is the first entry under child i + 1.
struct EntryTree::Inner : Node {
  std::array<Node*, kSlots + 1> children{};
};

template <typename Kind>
Kind* EntryTree::make_node() {
  std::size_t bytes = sizeof(Kind) + kCacheLineBytes - 1;
  void* memory = allocate_(bytes);
  return new (std::align(kCacheLineBytes, sizeof(Kind), memory, bytes)) Kind();
}

EntryTree::EntryTree(std::function<char*(std::size_t)> allocate)
    : allocate_(std::move(allocate)), root_(make_node<Leaf>()) {}

std::string_view EntryTree::key_of(const char* entry) {
  std::size_t length = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*entry++);
    length |= std::size_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return {entry, length};
  }
}

// A batch is sorted, so the leaves of one Redis key or the entries of a log arrive one after another.
bool EntryTree::insert_near_last(const char* entry) {
  if (last_.leaf == nullptr || last_.leaf->count == kSlots) return false;
  const std::string_view key = key_of(entry);
  if (!user_key(key).starts_with(last_.prefix)) return false;
  const std::size_t slot = last_.leaf->rank(key);
  if (slot == 0) return false;
  if (slot == last_.leaf->count && last_.high != nullptr && !is_before(key, key_of(last_.high)))
    return false;
  last_.leaf->insert(slot, entry);
  return true;
}

// Splits full nodes on the way down, so that a parent always has room for another child.
void EntryTree::insert(const char* entry) {
  ++size_;
  if (insert_near_last(entry)) return;
  const std::string_view key = key_of(entry);
  if (root_->count == kSlots) {
    auto* const root = make_node<Inner>();
    root->children[0] = std::exchange(root_, root);
    split(*root, 0, height_++ == 0, nullptr, nullptr);
  }
  Node* node = root_;
  const char* low = nullptr;
  const char* high = nullptr;
  for (std::size_t level = height_; level > 0; --level) {
    auto& parent = static_cast<Inner&>(*node);
    std::size_t slot = parent.rank(key);
    prefetch(parent.children[slot], sizeof(Node));
    if (slot > 0) low = parent.entries[slot - 1];
    if (slot < parent.count) high = parent.entries[slot];
    if (parent.children[slot]->count == kSlots) {
      split(parent, slot, level == 1, low, high);
      if (is_before(key_of(parent.entries[slot]), key))
        low = parent.entries[slot++];
      else
        high = parent.entries[slot];
    }
    node = parent.children[slot];
  }
  node->insert(node->rank(key), entry);
  last_ = {node, key.substr(0, node->prefix), high};
}

void EntryTree::split(Inner& parent, std::size_t slot, bool is_leaf, const char* low,
                      const char* high) {
  constexpr std::size_t kKept = kSlots / 2;
  Node& left = *parent.children[slot];
  const char* const middle = left.entries[kKept];
  Node* right = nullptr;
  if (is_leaf) {
    auto* const leaf = make_node<Leaf>();
    leaf->copy_tail(left, kKept);
    leaf->next = std::exchange(static_cast<Leaf&>(left).next, leaf);
    right = leaf;
  } else {
    auto* const inner = make_node<Inner>();
    inner->copy_tail(left, kKept + 1);
    std::copy_n(static_cast<Inner&>(left).children.data() + kKept + 1, kSlots - kKept,
                inner->children.data());
    right = inner;
  }
  left.truncate(kKept);
  left.narrow(low, middle);
  right->narrow(middle, high);
  Node** const children = parent.children.data();
  std::copy_backward(children + slot + 1, children + parent.count + 1, children + parent.count + 2);
  children[slot + 1] = right;
  parent.insert(slot, middle);
}

EntryTree::Position EntryTree::find(std::string_view key) const {
  const Node* node = root_;
  for (std::size_t level = height_; level > 0; --level) {
    node = static_cast<const Inner*>(node)->children[node->rank(key)];
    prefetch(node, sizeof(Node));
  }
  return {nullptr, node, node->rank(key)};
}

EntryTree::Position EntryTree::first() const {
  const Node* node = root_;
  for (std::size_t level = height_; level > 0; --level)
    node = static_cast<const Inner*>(node)->children[0];
  return {node->entries[0], node, 0};
}

EntryTree::Position EntryTree::last() const {
  if (size_ == 0) return {};
  const Node* node = root_;
  for (std::size_t level = height_; level > 0; --level)
    node = static_cast<const Inner*>(node)->children[node->count];
  return {node->entries[node->count - 1], node, node->count - 1};
}

EntryTree::Position EntryTree::lower_bound(std::string_view key) const {
  const Position found = find(key);
  if (found.slot < found.leaf->count)
    return {found.leaf->entries[found.slot], found.leaf, found.slot};
  const Leaf* const following = static_cast<const Leaf*>(found.leaf)->next;
  return following == nullptr ? Position{} : Position{following->entries[0], following, 0};
}

EntryTree::Position EntryTree::before(std::string_view key) const {
  const Position found = find(key);
  if (found.slot == 0) return {};  // Only the first leaf can begin with a later entry.
  return {found.leaf->entries[found.slot - 1], found.leaf, found.slot - 1};
}

EntryTree::Position EntryTree::next(Position position) const {
  const bool has_moved = position.slot >= position.leaf->count ||
                         position.leaf->entries[position.slot] != position.entry;
  if (has_moved) position = lower_bound(key_of(position.entry));
  const auto* leaf = static_cast<const Leaf*>(position.leaf);
  std::size_t slot = position.slot + 1;
  if (slot == leaf->count) {
    leaf = leaf->next;
    slot = 0;
    if (leaf == nullptr) return {};
    if (leaf->next != nullptr) prefetch(leaf->next, sizeof(Node));
  }
  constexpr std::size_t kAhead = 3;  // Entries lie in the order of insertion, so each is a miss.
  if (slot + kAhead < leaf->count) __builtin_prefetch(leaf->entries[slot + kAhead]);
  return {leaf->entries[slot], leaf, slot};
}

// Assumes that all children of a node hold equally many entries.
std::uint64_t EntryTree::estimate_rank(std::string_view key) const {
  double earlier = 0;
  auto below = static_cast<double>(size_);
  const Node* node = root_;
  for (std::size_t level = height_; level > 0; --level) {
    const std::size_t slot = node->rank(key);
    below /= node->count + 1;
    earlier += below * static_cast<double>(slot);
    node = static_cast<const Inner*>(node)->children[slot];
  }
  if (node->count > 0) earlier += below * static_cast<double>(node->rank(key)) / node->count;
  return static_cast<std::uint64_t>(earlier);
}

}  // namespace kv::storage

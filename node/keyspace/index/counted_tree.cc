#include "node/keyspace/index/counted_tree.h"

#include <algorithm>
#include <utility>

#include "node/base/bytes.h"
#include "node/base/prefetch.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

// Both halves of a split page have at least two slots, however long the keys are.
constexpr std::size_t kFewestSlotsToSplit = 4;

// A page is a sequence of *slots* in key order. In a bottom page, a slot is a key after its length.
// In an inner page, the key is a lower bound of a child's keys, and is followed by their number and
// by the child's page number. The bound of the first child is ignored. All numbers are varints.
struct TreeSlot {
  std::string_view key{};
  std::uint64_t size = 1;
  std::uint64_t child = 0;
  std::size_t begin = 0;  // The slot's offsets in its page.
  std::size_t end = 0;
};

[[gnu::always_inline]] inline TreeSlot slot_at(std::string_view page, std::size_t at,
                                               bool is_inner) {
  ByteReader reader(page.substr(at));
  TreeSlot slot{.key = reader.sized(), .begin = at};
  if (is_inner) {
    slot.size = reader.varint();
    slot.child = reader.varint();
  }
  slot.end = page.size() - reader.left();
  return slot;
}

std::string bottom_slot(std::string_view key) {
  std::string slot;
  append_sized(slot, key);
  return slot;
}

std::string inner_slot(std::string_view lower_bound, std::uint64_t size, std::uint64_t child) {
  std::string slot = bottom_slot(lower_bound);
  append_varint(slot, size);
  append_varint(slot, child);
  return slot;
}

void set_child_size(const PageEditor& page, const TreeSlot& slot, std::uint64_t size) {
  std::string encoded;
  append_varint(encoded, size);
  const std::size_t end = slot.end - varint_bytes(slot.child);
  page.replace(end - varint_bytes(slot.size), end, encoded);
}

// Returns 8 bytes as a number that sorts as they do.
[[gnu::always_inline]] inline std::uint64_t sortable_word(const char* bytes) {
  return __builtin_bswap64(ByteReader({bytes, sizeof(std::uint64_t)}).fixed64());
}

// Like `a < b`. Most keys of a page differ within a few bytes, so a call of memcmp would cost more.
[[gnu::always_inline]] inline bool sorts_before(std::string_view a, std::string_view b) {
  const std::size_t common = std::min(a.size(), b.size());
  if (common < sizeof(std::uint64_t)) {
    for (std::size_t at = 0; at < common; ++at)
      if (a[at] != b[at])
        return static_cast<unsigned char>(a[at]) < static_cast<unsigned char>(b[at]);
    return a.size() < b.size();
  }
  // The last word overlaps the one before it.
  const std::size_t last = common - sizeof(std::uint64_t);
  for (std::size_t at = 0;; at = std::min(at + sizeof(std::uint64_t), last)) {
    const std::uint64_t left = sortable_word(a.data() + at);
    const std::uint64_t right = sortable_word(b.data() + at);
    if (left != right) return left < right;
    if (at == last) return a.size() < b.size();
  }
}

// Returns the slot of the child that `key` belongs to, and adds the earlier keys to `rank`.
[[gnu::flatten]] TreeSlot child_for(std::string_view page, std::string_view key,
                                    std::uint64_t& rank) {
  prefetch(page.data(), page.size());
  ByteReader reader(page);
  reader.sized();
  for (std::size_t at = 0;;) {
    const std::uint64_t size = reader.varint();
    reader.varint();
    const std::size_t next = page.size() - reader.left();
    if (reader.at_end() || sorts_before(key, reader.sized())) return slot_at(page, at, true);
    rank += size;
    at = next;
  }
}

// Returns the slot of `key` in a bottom page, or an empty slot at the offset where it belongs. Adds
// the earlier keys to `rank`.
[[gnu::flatten]] TreeSlot slot_for(std::string_view page, std::string_view key,
                                   std::uint64_t& rank) {
  prefetch(page.data(), page.size());
  std::size_t at = 0;
  for (ByteReader reader(page); !reader.at_end(); at = page.size() - reader.left(), ++rank) {
    const std::string_view stored = reader.sized();
    if (sorts_before(stored, key)) continue;
    if (stored == key) return slot_at(page, at, false);
    break;
  }
  return {.begin = at, .end = at};
}

// Returns the slot that contains the key of this rank, and makes `rank` relative to that slot.
TreeSlot slot_of_rank(std::string_view page, bool is_inner, std::uint64_t& rank) {
  TreeSlot slot = slot_at(page, 0, is_inner);
  for (; rank >= slot.size && slot.end < page.size(); slot = slot_at(page, slot.end, is_inner))
    rank -= slot.size;
  return slot;
}

// Returns the shortest prefix of `upper` that is greater than `lower`.
std::string_view shortest_bound(std::string_view lower, std::string_view upper) {
  const auto common = std::ranges::mismatch(lower, upper).in2 - upper.begin();
  return upper.substr(0, static_cast<std::size_t>(common) + 1);
}

}  // namespace

absl::StatusOr<std::string_view> CountedTree::read(std::uint64_t page) const {
  return pages_.read(view_, {index_, page});
}

absl::StatusOr<PageEditor> CountedTree::edit(std::uint64_t page) {
  return pages_.edit(view_, {index_, page});
}

std::uint64_t CountedTree::add_page(std::string_view contents) {
  pages_.add({index_, root_.next_page}, contents);
  return root_.next_page++;
}

// ---- Reads --------------------------------------------------------------------------------------

absl::StatusOr<std::uint64_t> CountedTree::count_before(std::string_view key) const {
  std::uint64_t rank = 0;
  if (root_.size == 0) return rank;
  auto page = read(root_.page);
  for (std::uint64_t height = root_.height; height > 0 && page.ok(); --height)
    page = read(child_for(*page, key, rank).child);
  if (!page.ok()) return page.status();
  slot_for(*page, key, rank);
  return rank;
}

absl::Status CountedTree::visit(std::uint64_t first, std::uint64_t end,
                                absl::FunctionRef<void(std::string_view key)> visit) const {
  end = std::min(end, root_.size);
  while (first < end) {
    std::uint64_t rank = first;
    auto page = read(root_.page);
    for (std::uint64_t height = root_.height; height > 0 && page.ok(); --height)
      page = read(slot_of_rank(*page, true, rank).child);
    if (!page.ok()) return page.status();
    std::size_t at = slot_of_rank(*page, false, rank).begin;
    if (rank > 0) return broken_index_error();
    for (; first < end && at < page->size(); ++first) {
      const TreeSlot slot = slot_at(*page, at, false);
      visit(slot.key);
      at = slot.end;
    }
  }
  return absl::OkStatus();
}

// ---- Changes ------------------------------------------------------------------------------------

absl::Status CountedTree::insert(std::string_view key) {
  if (root_.size++ == 0) {
    root_.page = add_page(bottom_slot(key));
    return absl::OkStatus();
  }
  const auto result = insert_below(root_.page, root_.height, key);
  if (!result.ok() || !result->has_value()) return result.status();
  const Split& upper = **result;
  root_.page = add_page(inner_slot("", root_.size - upper.size, root_.page) +
                        inner_slot(upper.lower_bound, upper.size, upper.page));
  ++root_.height;
  return absl::OkStatus();
}

absl::StatusOr<std::optional<CountedTree::Split>> CountedTree::insert_below(std::uint64_t page,
                                                                            std::uint64_t height,
                                                                            std::string_view key) {
  const auto editor = edit(page);
  if (!editor.ok()) return editor.status();
  const PageEditor& slots = *editor;
  std::uint64_t rank = 0;
  if (height == 0) {
    const TreeSlot slot = slot_for(slots.bytes(), key, rank);
    if (slot.end > slot.begin) return broken_index_error();
    slots.replace(slot.begin, slot.begin, bottom_slot(key));
    return split_if_full(slots, false);
  }
  const TreeSlot slot = child_for(slots.bytes(), key, rank);
  const auto result = insert_below(slot.child, height - 1, key);
  if (!result.ok()) return result.status();
  const std::optional<Split>& upper = *result;
  if (upper.has_value())
    slots.replace(slot.end, slot.end, inner_slot(upper->lower_bound, upper->size, upper->page));
  set_child_size(slots, slot, slot.size + 1 - (upper.has_value() ? upper->size : 0));
  return split_if_full(slots, true);
}

std::optional<CountedTree::Split> CountedTree::split_if_full(const PageEditor& editor,
                                                             bool is_inner) {
  const std::string_view page = editor.bytes();
  if (page.size() <= page_bytes_) return std::nullopt;
  std::size_t slots = 0;
  std::uint64_t upper_size = 0;
  for (TreeSlot slot; slot.end < page.size(); ++slots) {
    slot = slot_at(page, slot.end, is_inner);
    upper_size += slot.size;
  }
  if (slots < kFewestSlotsToSplit) return std::nullopt;
  KV_MARK(kIndexPageSplit);
  TreeSlot last;
  for (std::size_t i = 0; i < slots / 2; ++i) {
    last = slot_at(page, last.end, is_inner);
    upper_size -= last.size;
  }
  const std::string_view next = slot_at(page, last.end, is_inner).key;
  Split upper{std::string(is_inner ? next : shortest_bound(last.key, next)), upper_size,
              add_page(page.substr(last.end))};
  editor.replace(last.end, page.size(), "");
  return upper;
}

// A page that loses its last slot is empty, which frees it.
absl::Status CountedTree::erase(std::string_view key) {
  if (root_.size == 0) return broken_index_error();
  --root_.size;
  std::uint64_t rank = 0;
  auto page = edit(root_.page);
  for (std::uint64_t height = root_.height; height > 0 && page.ok(); --height) {
    const TreeSlot slot = child_for(page->bytes(), key, rank);
    if (slot.size == 1)
      page->replace(slot.begin, slot.end, "");
    else
      set_child_size(*page, slot, slot.size - 1);
    page = edit(slot.child);
  }
  if (!page.ok()) return page.status();
  const TreeSlot slot = slot_for(page->bytes(), key, rank);
  if (slot.end == slot.begin) return broken_index_error();
  page->replace(slot.begin, slot.end, "");
  return page->bytes().empty() ? shrink() : absl::OkStatus();
}

absl::Status CountedTree::shrink() {
  for (; root_.height > 0; --root_.height) {
    const auto page = read(root_.page);
    if (!page.ok()) return page.status();
    const TreeSlot first = slot_at(*page, 0, true);
    if (first.end < page->size()) break;
    const auto old_root = edit(std::exchange(root_.page, first.child));
    if (!old_root.ok()) return old_root.status();
    old_root->replace(0, first.end, "");
  }
  return absl::OkStatus();
}

}  // namespace kv

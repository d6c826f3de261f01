#include "node/keyspace/cache/cached_key.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "node/base/prefetch.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

// A page is searched from its start, so it is split beyond this size.
constexpr std::size_t kPageBytes = 1024;
constexpr std::size_t kLargeBytes = 4 * kPageBytes;  // such a record has a page of its own
constexpr std::size_t kPageOverhead = 128;           // in the tree, which is at least half full

// Precedes the name and the record of each leaf.
struct Sizes {
  std::uint32_t leaf;
  std::uint32_t record;
};

struct PageEntry {
  std::string_view leaf;
  std::string_view record;
  std::size_t end;  // in the page
};

PageEntry entry_at(const std::string& page, std::size_t at) {
  Sizes sizes{};
  std::memcpy(&sizes, page.data() + at, sizeof sizes);
  const char* const leaf = page.data() + at + sizeof sizes;
  return {{leaf, sizes.leaf},
          {leaf + sizes.leaf, sizes.record},
          at + sizeof sizes + sizes.leaf + sizes.record};
}

std::size_t entry_bytes(std::string_view leaf, std::string_view record) {
  return sizeof(Sizes) + leaf.size() + record.size();
}

void write_entry(char* to, std::string_view leaf, std::string_view record) {
  const Sizes sizes{static_cast<std::uint32_t>(leaf.size()),
                    static_cast<std::uint32_t>(record.size())};
  std::memcpy(to, &sizes, sizeof sizes);
  std::copy(record.begin(), record.end(), std::copy(leaf.begin(), leaf.end(), to + sizeof sizes));
}

// Most names that are compared differ in their first byte.
bool is_before(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty() || a.front() == b.front()) return a < b;
  return static_cast<unsigned char>(a.front()) < static_cast<unsigned char>(b.front());
}

// Returns the offset of the first entry whose name is not less than `leaf`.
std::size_t place_in(const std::string& page, std::string_view leaf) {
  prefetch(page.data(), std::min(page.size(), kPageBytes));
  std::size_t at = 0;
  while (at < page.size()) {
    const PageEntry entry = entry_at(page, at);
    if (!is_before(entry.leaf, leaf)) break;
    at = entry.end;
  }
  return at;
}

absl::string_view as_key(std::string_view name) { return {name.data(), name.size()}; }

std::size_t memory_of(const std::string& bytes) {
  return bytes.capacity() > std::string().capacity() ? bytes.capacity() : 0;
}

}  // namespace

void CachedKey::Leaves::append(std::string_view leaf, std::string_view record) {
  const std::size_t at = bytes_.size();
  bytes_.resize(at + entry_bytes(leaf, record));
  write_entry(bytes_.data() + at, leaf, record);
}

CachedKey::Page& CachedKey::page_of(std::string_view leaf) {
  if (rest_ == nullptr) return first_;
  // Commands ask for the leaves before and behind the elements first.
  if (is_before(leaf, rest_->begin()->first)) return first_;
  if (const auto last = rest_->rbegin(); !is_before(leaf, last->first)) return last->second;
  return std::prev(rest_->upper_bound(as_key(leaf)))->second;
}

[[gnu::flatten]] std::optional<std::string_view> CachedKey::find(std::string_view leaf) {
  Page& page = page_of(leaf);
  if (!page.is_known) return std::nullopt;
  page.is_used = true;
  const std::size_t at = place_in(page.leaves, leaf);
  if (at == page.leaves.size()) return std::string_view();
  const PageEntry entry = entry_at(page.leaves, at);
  return is_before(leaf, entry.leaf) ? std::string_view() : entry.record;
}

std::optional<std::string> CachedKey::visit(std::string_view from, std::string_view end,
                                            Visitor visit) {
  std::optional<Pages::iterator> next;  // looked for once it is needed
  Page* page = &page_of(from);
  for (std::size_t at = place_in(page->leaves, from);; at = 0) {
    if (!page->is_known) return std::string(from);
    page->is_used = true;
    while (at < page->leaves.size()) {
      const PageEntry entry = entry_at(page->leaves, at);
      if ((!end.empty() && !is_before(entry.leaf, end)) || !visit(entry.leaf, entry.record))
        return std::nullopt;
      at = entry.end;
    }
    if (rest_ == nullptr) return std::nullopt;
    next = next.has_value() ? std::next(*next) : rest_->upper_bound(as_key(from));
    if (*next == rest_->end() || (!end.empty() && (*next)->first >= end)) return std::nullopt;
    from = (*next)->first;
    page = &(*next)->second;
  }
}

void CachedKey::put(std::string_view leaf, std::string_view record) {
  Page& page = page_of(leaf);
  if (!page.is_known) return;
  page.is_used = true;
  std::string& leaves = page.leaves;
  const std::size_t at = place_in(leaves, leaf);
  std::size_t had = 0;
  if (at < leaves.size())
    if (const PageEntry entry = entry_at(leaves, at); entry.leaf == leaf) had = entry.end - at;
  if (KV_PLANTED(kResidentKeepsDeleted) && record.empty()) return;
  const std::size_t has = record.empty() ? 0 : entry_bytes(leaf, record);
  if (has > 0 && leaves.size() > had && std::max(has, leaves.size()) > kLargeBytes) {
    set_apart(leaf, at, had);
    return put(leaf, record);
  }
  if (has != had) {
    bytes_ -= memory_of(leaves);
    leaves.replace(at, had, has, '\0');
    if (leaves.capacity() > 2 * leaves.size() + kPageBytes) leaves.shrink_to_fit();
    bytes_ += memory_of(leaves);
  }
  if (has > 0) write_entry(leaves.data() + at, leaf, record);
  if (leaves.size() > kPageBytes && has > had)
    split(leaf, at);
  else if (leaves.empty())
    merge_empty(leaf);
}

void CachedKey::add_page(std::string_view from, Page page) {
  if (rest_ == nullptr) rest_ = std::make_unique<Pages>();
  bytes_ += kPageOverhead + from.size() + memory_of(page.leaves);
  rest_->emplace(std::string(from), std::move(page));
}

void CachedKey::set_leaves(Page& page, std::string leaves) {
  bytes_ -= memory_of(page.leaves);
  page.leaves.swap(leaves);
  bytes_ += memory_of(page.leaves);
}

// Splits a page in the middle, or next to a new entry at either end. Lists and streams grow there,
// and leave full pages behind.
void CachedKey::split(std::string_view leaf, std::size_t changed_at) {
  Page& page = page_of(leaf);
  const std::string& leaves = page.leaves;
  std::size_t at = entry_at(leaves, 0).end;
  if (at == leaves.size()) return;
  if (changed_at > 0 && entry_at(leaves, changed_at).end == leaves.size())
    at = changed_at;
  else if (changed_at > 0)
    while (2 * at < leaves.size() && entry_at(leaves, at).end < leaves.size())
      at = entry_at(leaves, at).end;
  KV_MARK(kResidentSplit);
  Page second{leaves.substr(at), true, true};
  const std::string from(entry_at(leaves, at).leaf);
  set_leaves(page, leaves.substr(0, at));
  add_page(from, std::move(second));
}

// Gives the leaf a page of its own, so that no change of a neighbour moves a large record. Its entry
// of `had` bytes is at `at`.
void CachedKey::set_apart(std::string_view leaf, std::size_t at, std::size_t had) {
  Page& page = page_of(leaf);
  Page own{page.leaves.substr(at, had), true, true};
  Page behind{"", true, true};
  if (at + had == 0) {
    bytes_ -= memory_of(page.leaves);
    behind.leaves.swap(page.leaves);
  } else if (at < page.leaves.size()) {
    behind.leaves = page.leaves.substr(at + had);
    set_leaves(page, page.leaves.substr(0, at > 0 ? at : had));
  }
  if (at > 0) add_page(leaf, std::move(own));
  if (behind.leaves.empty()) return;
  const std::string from(entry_at(behind.leaves, 0).leaf);
  add_page(from, std::move(behind));
}

// An empty page goes into a neighbour that is known, so that elements which come and go leave nothing.
void CachedKey::merge_empty(std::string_view leaf) {
  if (rest_ == nullptr) return;
  const auto next = rest_->upper_bound(as_key(leaf));
  auto gone = next;
  if (next != rest_->end() && next->second.is_known) {
    page_of(leaf).leaves.swap(next->second.leaves);
  } else if (next == rest_->begin()) {
    return;
  } else {
    gone = std::prev(next);
    if (!(gone == rest_->begin() ? first_ : std::prev(gone)->second).is_known) return;
  }
  bytes_ -= kPageOverhead + gone->first.size() + memory_of(gone->second.leaves);
  rest_->erase(gone);
  if (rest_->empty()) rest_.reset();
}

std::string CachedKey::end_of_unknown(std::string_view from) const {
  if (rest_ == nullptr) return "";
  const auto next = rest_->upper_bound(as_key(from));
  return next == rest_->end() ? "" : next->first;
}

void CachedKey::learn(std::string_view from, std::string_view end, Leaves leaves) {
  const auto begin_page = [&](std::string_view name) {
    if (!name.empty() && (rest_ == nullptr || !rest_->contains(as_key(name)))) add_page(name, {});
  };
  begin_page(end);
  begin_page(from);
  std::string& all = leaves.encoded();
  for (std::size_t first = 0;;) {
    std::size_t last = first;
    while (last < all.size() && (last == first || entry_at(all, last).end - first <= kPageBytes))
      last = entry_at(all, last).end;
    Page& page = page_of(from);
    set_leaves(page, all.substr(first, last - first));
    page.is_known = page.is_used = true;
    if (last == all.size()) break;
    from = entry_at(all, last).leaf;
    add_page(from, {});
    first = last;
  }
  if (all.empty()) merge_empty(from);
}

void CachedKey::forget_unused() {
  const auto sweep = [&](Page& page) {
    if (std::exchange(page.is_used, false)) return;
    set_leaves(page, {});
    page.is_known = false;
  };
  sweep(first_);
  if (rest_ == nullptr) return;
  bool is_last_known = first_.is_known;
  for (auto it = rest_->begin(); it != rest_->end();) {
    sweep(it->second);
    const bool follows_unknown = !std::exchange(is_last_known, it->second.is_known);
    if (is_last_known || !follows_unknown) {
      ++it;
      continue;
    }
    bytes_ -= kPageOverhead + it->first.size();
    it = rest_->erase(it);
  }
  if (rest_->empty()) rest_.reset();
}

}  // namespace kv

#include "node/keyspace/cache/key_indexes.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>

#include "node/keyspace/layout/key_layout.h"

namespace kv {
namespace {

// An index tracks as many distinct changes as it has elements, within these bounds. The upper one
// is what a command can apply in one turn.
constexpr std::size_t kFewChanges = 4096;
constexpr std::size_t kMostChanges = 65'536;
// Duplicates are removed when the list has doubled and grown by this many entries.
constexpr std::size_t kChangesUnsorted = 64;
// The list keeps this much capacity for the next command.
constexpr std::size_t kChangedBytesKept = 256;

void visit_names(std::string_view names, absl::FunctionRef<void(std::string_view)> visit) {
  while (!names.empty()) {
    std::uint32_t size = 0;
    std::memcpy(&size, names.data(), sizeof size);
    visit(names.substr(sizeof size, size));
    names.remove_prefix(sizeof size + size);
  }
}

}  // namespace

KeyIndex::KeyIndex(char kind) : first_(layout::ordered_prefix("", kind)), kind_(kind) {}

void KeyIndex::begin(State state) {
  state_ = state;
  has_hidden_leaves_ |= state == State::kTruncated;
  changes_ = distinct_ = 0;
  changed_.clear();
  if (changed_.capacity() > kChangedBytesKept) changed_.shrink_to_fit();
}

void KeyIndex::visit_changed(absl::FunctionRef<void(std::string_view leaf)> visit) const {
  visit_names(changed_, visit);
}

void KeyIndex::append(std::string_view leaf) {
  const auto size = static_cast<std::uint32_t>(leaf.size());
  changed_.append(reinterpret_cast<const char*>(&size), sizeof size).append(leaf);
  ++changes_;
}

void KeyIndex::remove_repeated() {
  const std::string all = std::exchange(changed_, {});
  std::vector<std::string_view> leaves;
  leaves.reserve(std::exchange(changes_, 0));
  visit_names(all, [&](std::string_view leaf) { leaves.push_back(leaf); });
  std::sort(leaves.begin(), leaves.end());
  leaves.erase(std::unique(leaves.begin(), leaves.end()), leaves.end());
  for (const std::string_view leaf : leaves) append(leaf);
  distinct_ = changes_;
}

std::size_t KeyIndex::most_changes() const {
  if (has_hidden_leaves_) return kMostChanges;
  return std::clamp(content == nullptr ? 0 : content->elements(), kFewChanges, kMostChanges);
}

void KeyIndex::note(std::string_view leaf) {
  if (state_ == State::kInvalid || !leaf.starts_with(first_)) return;
  append(leaf);
  if (changes_ < kChangesUnsorted + 2 * distinct_) return;
  remove_repeated();
  if (changes_ > most_changes()) begin(State::kInvalid);
}

KeyIndex& KeyIndexes::of(char kind) {
  for (KeyIndex& index : all_)
    if (index.kind() == kind) return index;
  return all_.emplace_front(kind);
}

const KeyIndex* KeyIndexes::find(char kind) const {
  for (const KeyIndex& index : all_)
    if (index.kind() == kind) return &index;
  return nullptr;
}

void KeyIndexes::note(std::string_view leaf) {
  for (KeyIndex& index : all_) index.note(leaf);
}

void KeyIndexes::truncate(const std::vector<std::string_view>& survivors) {
  for (const char kind : layout::kOrdered) of(kind).begin(KeyIndex::State::kTruncated);
  for (const std::string_view leaf : survivors) note(leaf);
}

void KeyIndexes::invalidate(bool only_truncated) {
  for (KeyIndex& index : all_)
    if (!only_truncated || index.state() == KeyIndex::State::kTruncated)
      index.begin(KeyIndex::State::kInvalid);
}

void KeyIndexes::use_horizon(Hlc horizon) {
  const bool has_moved = std::exchange(horizon_, horizon) != horizon;
  for (KeyIndex& index : all_) {
    if (horizon != Hlc{}) index.expect_hidden_leaves();
    if (has_moved && index.state() == KeyIndex::State::kTracked)
      index.begin(KeyIndex::State::kInvalid);
  }
}

void KeyIndexes::erase_invalid() {
  all_.remove_if([](const KeyIndex& index) { return index.state() == KeyIndex::State::kInvalid; });
}

std::size_t KeyIndexes::bytes() const {
  constexpr std::size_t kInList = 16;
  std::size_t bytes = 0;
  for (const KeyIndex& index : all_) bytes += sizeof index + kInList + index.bytes();
  return bytes;
}

}  // namespace kv

#include "node/replica/key_indexes.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>

#include "node/storage/database.h"

namespace kv {
namespace {

// Distinct ones, which are counted whenever they may have doubled.
constexpr std::size_t kFewChanges = 4096;     // are caught up with, however small the index is
constexpr std::size_t kMostChanges = 65'536;  // for that takes one turn
constexpr std::size_t kChangesUnsorted = 64;
constexpr std::size_t kChangedBytesKept = 256;  // for the next command

void visit_names(std::string_view names, absl::FunctionRef<void(std::string_view)> visit) {
  while (!names.empty()) {
    std::uint32_t size = 0;
    std::memcpy(&size, names.data(), sizeof size);
    visit(names.substr(sizeof size, size));
    names.remove_prefix(sizeof size + size);
  }
}

}  // namespace

KeyIndex::KeyIndex(char kind) : first_(storage::ordered_prefix("", kind)), kind_(kind) {}

void KeyIndex::begin(State state) {
  state_ = state;
  was_cut_ |= state == State::kCut;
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
  if (was_cut_) return kMostChanges;
  return std::clamp(content == nullptr ? 0 : content->elements(), kFewChanges, kMostChanges);
}

void KeyIndex::note(std::string_view leaf) {
  if (state_ == State::kLost || !leaf.starts_with(first_)) return;
  append(leaf);
  if (changes_ < kChangesUnsorted + 2 * distinct_) return;
  remove_repeated();
  if (changes_ > most_changes()) begin(State::kLost);
}

KeyIndex& KeyIndexes::of(char kind) {
  for (KeyIndex& index : all_)
    if (index.kind_ == kind) return index;
  return all_.emplace_front(kind);
}

const KeyIndex* KeyIndexes::find(char kind) const {
  for (const KeyIndex& index : all_)
    if (index.kind_ == kind) return &index;
  return nullptr;
}

void KeyIndexes::note(std::string_view leaf) {
  for (KeyIndex& index : all_) index.note(leaf);
}

void KeyIndexes::cut(const std::vector<std::string_view>& left) {
  for (const char kind : storage::kOrdered) of(kind).begin(KeyIndex::State::kCut);
  for (const std::string_view leaf : left) note(leaf);
}

void KeyIndexes::lose(bool only_cut) {
  for (KeyIndex& index : all_)
    if (!only_cut || index.state_ == KeyIndex::State::kCut) index.begin(KeyIndex::State::kLost);
}

void KeyIndexes::erase_lost() {
  all_.remove_if([](const KeyIndex& index) { return index.state_ == KeyIndex::State::kLost; });
}

std::size_t KeyIndexes::bytes() const {
  constexpr std::size_t kInList = 16;
  std::size_t bytes = 0;
  for (const KeyIndex& index : all_)
    bytes += sizeof index + kInList + index.changed_.capacity() +
             (index.content == nullptr ? 0 : index.content->bytes());
  return bytes;
}

}  // namespace kv

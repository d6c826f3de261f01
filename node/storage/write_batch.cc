#include "node/storage/write_batch.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "node/base/check.h"

namespace kv::storage {
namespace {

constexpr std::size_t kLargeBytes = 1 << 10;

// Hands out memory piece by piece, and takes all of it back at once.
class Arena final : public std::pmr::memory_resource {
 public:
  std::string_view copy(std::string_view bytes) {
    if (bytes.size() > kLargeBytes)
      return *large_.emplace_back(std::make_unique<std::string>(bytes));
    char* const place = static_cast<char*>(do_allocate(bytes.size(), 1));
    std::copy(bytes.begin(), bytes.end(), place);
    return {place, bytes.size()};
  }

  void clear() {
    if (blocks_.size() > kBlocksKept) blocks_.resize(kBlocksKept);
    large_.clear();
    in_use_ = 0;
    used_ = kBlockBytes;
  }

 private:
  static constexpr std::size_t kBlockBytes = 16 << 10;
  static constexpr std::size_t kBlocksKept = 64;
  using Block = std::array<char, kBlockBytes>;

  void* do_allocate(std::size_t bytes, std::size_t alignment) override {
    used_ = (used_ + alignment - 1) & ~(alignment - 1);
    if (in_use_ == 0 || used_ + bytes > kBlockBytes) {
      if (in_use_ == blocks_.size()) blocks_.push_back(std::make_unique_for_overwrite<Block>());
      ++in_use_;
      used_ = 0;
    }
    return blocks_[in_use_ - 1]->data() + std::exchange(used_, used_ + bytes);
  }
  void do_deallocate(void* /*place*/, std::size_t /*bytes*/, std::size_t /*alignment*/) override {}
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }

  std::vector<std::unique_ptr<Block>> blocks_;
  std::size_t in_use_ = 0;          // blocks
  std::size_t used_ = kBlockBytes;  // of the last of those
  std::vector<std::unique_ptr<std::string>> large_;
};

}  // namespace

struct WriteBatch::Memory {
  Arena arena;
  Changes changes{&arena};
  Changes::iterator last = changes.end();  // that was changed
};

WriteBatch::WriteBatch() = default;
WriteBatch::WriteBatch(WriteBatch&& other) noexcept = default;
WriteBatch::~WriteBatch() = default;

WriteBatch::WriteBatch(const WriteBatch& other) { append(other); }

void WriteBatch::append(const WriteBatch& later) {
  for (const Range& range : later.ranges_) erase_obsolete_range(range.family, range.from, range.to);
  erases_live_range_ |= later.erases_live_range_;
  format_ = std::max(format_, later.format_);
  for (const auto& [key, theirs] : later.changes()) {
    if (theirs.value.has_value())
      put(key.first, key.second, *theirs.value);
    else
      erase(key.first, key.second);
    if (theirs.announced.has_value()) announce(key.second, *theirs.announced);
  }
}

WriteBatch& WriteBatch::operator=(WriteBatch other) noexcept {
  memory_.swap(other.memory_);
  ranges_.swap(other.ranges_);
  erases_live_range_ = other.erases_live_range_;
  format_ = other.format_;
  return *this;
}

const WriteBatch::Changes& WriteBatch::changes() const {
  static const Changes none;
  return memory_ == nullptr ? none : memory_->changes;
}

[[gnu::flatten]] WriteBatch::Change& WriteBatch::change(Family family, std::string_view key) {
  if (memory_ == nullptr) memory_ = std::make_unique<Memory>();
  Changes& changes = memory_->changes;
  auto at = changes.lower_bound(Key{family, key});
  if (at == changes.end() || at->first != Key{family, key})
    at = changes.try_emplace(at, Key{family, memory_->arena.copy(key)});
  memory_->last = at;
  return at->second;
}

void WriteBatch::put(Family family, std::string_view key, std::string_view value) {
  Change& made = change(family, key);
  made.large = value.size() > kLargeBytes ? std::make_unique<std::string>(value) : nullptr;
  made.value = made.large != nullptr ? std::string_view(*made.large) : memory_->arena.copy(value);
}

void WriteBatch::erase(Family family, std::string_view key) {
  Change& made = change(family, key);
  made.value.reset();
  made.large.reset();
}

void WriteBatch::erase_range(Family family, std::string from, std::string to) {
  erase_obsolete_range(family, std::move(from), std::move(to));
  erases_live_range_ = true;
}

void WriteBatch::erase_obsolete_range(Family family, std::string from, std::string to) {
  if (memory_ != nullptr) {
    Changes& changes = memory_->changes;
    changes.erase(changes.lower_bound(Key{family, from}), changes.lower_bound(Key{family, to}));
    memory_->last = changes.end();
  }
  ranges_.push_back({family, std::move(from), std::move(to)});
}

void WriteBatch::announce(std::string_view object_key, const Clock& dots) {
  KV_CHECK(memory_ != nullptr, "what is announced has been changed");
  const Key key{Family::kObjects, object_key};
  auto at = memory_->last;
  if (at == memory_->changes.end() || at->first != key) at = memory_->changes.find(key);
  KV_CHECK(at != memory_->changes.end(), "what is announced has been changed");
  std::optional<Clock>& announced = at->second.announced;
  if (announced.has_value())
    announced->join(dots);
  else
    announced = dots;
}

void WriteBatch::clear() {
  ranges_.clear();
  erases_live_range_ = false;
  format_ = 1;
  if (memory_ == nullptr) return;
  memory_->changes.clear();
  memory_->last = memory_->changes.end();
  memory_->arena.clear();
}

}  // namespace kv::storage

#include "node/keyspace/cache/key_filter.h"

#include <algorithm>
#include <bit>

#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

// A key sets four bits of one word. When it is full, one absent key in 200 seems to be there.
constexpr std::size_t kKeysPerWord = 4;
constexpr std::uint64_t kLeastWords = 1024;
constexpr std::uint64_t kLeastMisses = 8;

// Filling reads so many leaves for each miss, and those of several misses at once.
constexpr std::size_t kLeavesPerMiss = 64;
constexpr std::uint64_t kMissesPerStep = 4;
constexpr unsigned kMostFailures = 16;

std::uint64_t bits_of(std::uint64_t hash) {
  std::uint64_t bits = 0;
  for (const unsigned shift : {40U, 46U, 52U, 58U})
    bits |= std::uint64_t{1} << (hash >> shift & 63U);
  return bits;
}

}  // namespace

bool KeyFilter::is_absent(std::string_view key) const {
  if (words_.empty() || (next_.has_value() && key >= *next_)) return false;
  const std::uint64_t hash = stable_hash(key);
  return (bits_of(hash) & ~words_[hash & (words_.size() - 1)]) != 0;
}

void KeyFilter::add(std::string_view key) {
  if (words_.empty()) return;
  const std::uint64_t hash = stable_hash(key);
  std::uint64_t& word = words_[hash & (words_.size() - 1)];
  if ((bits_of(hash) & ~word) == 0) return;
  word |= bits_of(hash);
  if (++keys_ > kKeysPerWord * words_.size()) drop();
}

void KeyFilter::drop() {
  if (next_.has_value()) failures_ = std::min(failures_ + 1, kMostFailures);
  words_ = std::vector<std::uint64_t>();
  keys_ = 0;
  misses_ = 0;
}

void KeyFilter::note_miss(const storage::View& view, std::uint64_t leaves, std::size_t most_bytes) {
  ++misses_;
  if (words_.empty()) {
    if (misses_ < std::max(kLeastMisses, leaves / kLeavesPerMiss) << failures_) return;
    words_.resize(std::min(std::bit_ceil(std::max(leaves, kLeastWords)),
                           std::bit_floor(most_bytes / sizeof(std::uint64_t))));
    next_ = std::string(1, static_cast<char>(PolicyKind::kRedis));
  }
  if (!words_.empty() && next_.has_value() && misses_ % kMissesPerStep == 0) fill_some(view);
}

// A read error is not reported here. A command that needs the data will meet it.
void KeyFilter::fill_some(const storage::View& view) {
  const std::string all = storage::object_key(partition_, next_->substr(0, 1));
  std::size_t left = kLeavesPerMiss * kMissesPerStep;
  std::optional<std::string> next;
  const absl::Status scanned = view.scan(
      storage::Family::kObjects, storage::object_key(partition_, *next_), storage::prefix_end(all),
      [&](std::string_view at, std::string_view record) {
        constexpr std::size_t kBytesAsALeaf = 1024;
        const std::string_view key = storage::collection_prefix(at.substr(all.size() - 1));
        add(key);
        left -= std::min(left, 1 + record.size() / kBytesAsALeaf);
        if (left == 0) next = storage::prefix_end(key);
        return left > 0 && !words_.empty();
      });
  if (!scanned.ok()) drop();
  if (words_.empty()) return;
  next_ = std::move(next);
  if (next_.has_value()) return;
  KV_MARK(kKeysFiltered);
  failures_ = 0;
}

}  // namespace kv

#include "node/replica/object_cache.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "node/base/hash.h"

namespace kv {
namespace {

constexpr std::size_t kUsualBytes = 512;   // of an entry: so many are provided for
constexpr std::size_t kLeastEntries = 64;  // none takes more than its share of so many

// Never 0, which stands for no entry.
std::uint64_t hash_of(std::string_view key) { return std::max<std::uint64_t>(stable_hash(key), 1); }

std::size_t size_of(std::string_view key, const Object& object) {
  std::size_t bytes = key.size() + object.versions.size() * sizeof(Version) +
                      object.context.runs().size() * sizeof(Clock::Run);
  for (const Version& version : object.versions) {
    if (version.value.has_value()) bytes += version.value->size();
    if (version.lineage)
      bytes += sizeof(Lineage) + version.lineage->proposals.capacity() * sizeof(Hlc) +
               version.lineage->requests.capacity() * sizeof(Lineage::Request);
  }
  return bytes;
}

}  // namespace

ObjectCache::ObjectCache(std::size_t most_bytes)
    : most_bytes_(most_bytes), rows_(std::bit_floor(most_bytes / kUsualBytes / kPlaces)) {}

std::size_t ObjectCache::find_in(const Row& row, std::uint64_t hash, std::string_view key) {
  std::size_t place = 0;
  while (place < kPlaces && (row.hashes[place] != hash || row.entries[place].key != key)) ++place;
  return place;
}

// One that is free, or else has not been used since it came; so what is read once pushes out nothing else.
std::size_t ObjectCache::place_in(Row& row, std::uint64_t hash) {
  const auto free = std::find(row.hashes.begin(), row.hashes.end(), 0);
  if (free != row.hashes.end()) return static_cast<std::size_t>(free - row.hashes.begin());
  const std::size_t first = hash >> 32;
  for (std::size_t i = 0; i < kPlaces; ++i)
    if (const std::size_t place = (first + i) % kPlaces; !row.entries[place].is_used) return place;
  for (Entry& entry : row.entries) entry.is_used = false;
  return first % kPlaces;
}

const Object* ObjectCache::find(std::string_view object_key) {
  if (rows_.empty()) return nullptr;
  const std::uint64_t hash = hash_of(object_key);
  const std::unique_ptr<Row>& row = row_of(hash);
  const std::size_t place = row == nullptr ? kPlaces : find_in(*row, hash, object_key);
  if (place == kPlaces) return nullptr;
  Entry& entry = row->entries[place];
  entry.is_used = true;
  return &entry.object;
}

void ObjectCache::put(std::string_view object_key, Object object) {
  if (rows_.empty()) return;
  const std::uint64_t hash = hash_of(object_key);
  std::unique_ptr<Row>& rows_place = row_of(hash);
  if (rows_place == nullptr) rows_place = std::make_unique<Row>();
  Row& row = *rows_place;
  std::size_t place = find_in(row, hash, object_key);
  const bool is_new = place == kPlaces;
  const std::size_t bytes = size_of(object_key, object);
  if (bytes > most_bytes_ / kLeastEntries) {
    if (!is_new) drop(row, place);
    return;
  }
  if (is_new) place = place_in(row, hash);
  Entry& entry = row.entries[place];
  bytes_ -= entry.bytes;
  if (is_new) entry.key = object_key;
  row.hashes[place] = hash;
  entry.object = std::move(object);
  entry.bytes = bytes;
  entry.is_used = !is_new;
  bytes_ += bytes;
  if (bytes_ > most_bytes_) make_room();
}

void ObjectCache::drop(Row& row, std::size_t place) {
  bytes_ -= row.entries[place].bytes;
  row.hashes[place] = 0;
  row.entries[place] = {};
}

// What was used since the last time stays for one more round.
void ObjectCache::make_room() {
  while (bytes_ > most_bytes_) {
    if (Row* row = rows_[next_row_].get(); row != nullptr)
      for (std::size_t place = 0; place < kPlaces; ++place)
        if (!std::exchange(row->entries[place].is_used, false)) drop(*row, place);
    next_row_ = (next_row_ + 1) % rows_.size();
  }
}

void ObjectCache::clear() {
  for (std::unique_ptr<Row>& row : rows_) row.reset();
  bytes_ = 0;
}

}  // namespace kv

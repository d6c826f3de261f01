#include "node/replica/object_cache.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "node/base/hash.h"
#include "node/storage/database.h"

namespace kv {
namespace {

constexpr std::size_t kUsualBytes = 512;   // of an entry: so many are provided for
constexpr std::size_t kLeastEntries = 64;  // none takes more than its share of so many

// Companions: what was added to a value, and the time at which a key expires.
constexpr std::uint8_t kNoSum = 1;
constexpr std::uint8_t kNoTime = 2;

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

// By the end of the key alone. Other keys may end so, too: all that matters is that no two share a bit.
ObjectCache::Companion ObjectCache::as_companion(std::string_view object_key) {
  constexpr char kRegister = static_cast<char>(PolicyKind::kRegister);
  constexpr std::array<char, 3> kSum{'\0', '\0', static_cast<char>(PolicyKind::kCounter)};
  constexpr std::array<char, 4> kTime{storage::kExpiryField, '\0', '\0', kRegister};
  const bool is_sum = object_key.ends_with({kSum.data(), kSum.size()});
  if (!is_sum && !object_key.ends_with({kTime.data(), kTime.size()})) return {};
  companion_of_ = object_key;
  if (is_sum)
    companion_of_.back() = kRegister;
  else
    companion_of_[object_key.size() - kTime.size()] = storage::kStringField;
  return {companion_of_, is_sum ? kNoSum : kNoTime};
}

ObjectCache::Entry* ObjectCache::entry_of(std::string_view object_key) {
  const std::uint64_t hash = hash_of(object_key);
  const std::unique_ptr<Row>& row = row_of(hash);
  const std::size_t place = row == nullptr ? kPlaces : find_in(*row, hash, object_key);
  return place == kPlaces ? nullptr : &row->entries[place];
}

// Precondition: there is none. Nothing is known in it.
ObjectCache::Entry& ObjectCache::add_entry(std::string_view object_key) {
  const std::uint64_t hash = hash_of(object_key);
  std::unique_ptr<Row>& row = row_of(hash);
  if (row == nullptr) row = std::make_unique<Row>();
  const std::size_t place = place_in(*row, hash);
  drop(*row, place);
  row->hashes[place] = hash;
  Entry& entry = row->entries[place];
  entry.key = object_key;
  set(entry, std::nullopt);
  return entry;
}

const Object* ObjectCache::find(std::string_view object_key) {
  static const Object kNothing;
  if (rows_.empty()) return nullptr;
  if (const Companion companion = as_companion(object_key); companion.bit != 0)
    if (Entry* entry = entry_of(companion.of);
        entry != nullptr && (entry->absent & companion.bit) != 0) {
      entry->is_used = true;
      return &kNothing;
    }
  Entry* entry = entry_of(object_key);
  if (entry == nullptr || !entry->is_known) return nullptr;
  entry->is_used = true;
  return &entry->object;
}

void ObjectCache::put(std::string_view object_key, Object object) {
  if (rows_.empty()) return;
  const Companion companion = as_companion(object_key);
  Entry* beside = companion.bit == 0 ? nullptr : entry_of(companion.of);
  if (beside != nullptr) beside->absent &= static_cast<std::uint8_t>(~companion.bit);
  Entry* own = entry_of(object_key);
  if (size_of(object_key, object) > most_bytes_ / kLeastEntries) {
    if (own != nullptr) set(*own, std::nullopt);
  } else if (own != nullptr) {
    own->is_used |= own->is_known;
    set(*own, std::move(object));
  } else if (companion.bit != 0 && object == Object{}) {  // an empty one may hold a vote
    (beside != nullptr ? *beside : add_entry(companion.of)).absent |= companion.bit;
  } else {
    set(add_entry(object_key), std::move(object));
  }
  if (bytes_ > most_bytes_) make_room();
}

void ObjectCache::set(Entry& entry, std::optional<Object> object) {
  entry.is_known = object.has_value();
  entry.object = std::move(object).value_or(Object{});
  bytes_ -= entry.bytes;
  entry.bytes = size_of(entry.key, entry.object);
  bytes_ += entry.bytes;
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

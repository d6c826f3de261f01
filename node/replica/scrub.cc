#include "node/replica/scrub.h"

#include <limits>

#include "node/base/hash.h"
#include "node/storage/keys.h"

namespace kv {

absl::StatusOr<LastingRange> read_lasting(const Replica& replica, const storage::View& view,
                                          const std::string& after, const std::string& last,
                                          std::size_t max_bytes, WallMs horizon) {
  LastingRange range;
  const absl::Status status = replica.read_range(
      view, storage::next_key(after), last.empty() ? "" : storage::next_key(last),
      std::numeric_limits<std::size_t>::max(), max_bytes, range.items, range.more);
  if (!status.ok()) return status;
  range.last = range.more ? range.items.back().key : last;
  std::string all;
  for (Item& item : range.items) {
    range.bytes += item.key.size();
    for (const Version& version : item.object.versions)
      range.bytes += version.value.has_value() ? version.value->size() : 0;
    std::erase_if(item.object.versions,
                  [&](const Version& version) { return !outlasts(version, horizon); });
    item.object.voted = {};  // Votes differ between replicas.
    if (item.object.versions.empty()) continue;
    const std::string object = storage::encode_object({item.object.versions, {}});
    for (const std::string_view part : {std::string_view(item.key), std::string_view(object)}) {
      const std::uint64_t hash = stable_hash(part);
      all.append(reinterpret_cast<const char*>(&hash), sizeof hash);
    }
  }
  std::erase_if(range.items, [](const Item& item) { return item.object.empty(); });
  range.digest = stable_hash(all);
  return range;
}

}  // namespace kv

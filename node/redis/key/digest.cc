#include "node/redis/key/digest.h"

#include <cstddef>
#include <string>
#include <string_view>

#include "node/keyspace/layout/segment_layout.h"

namespace kv::redis {
namespace {

// Returns the digest of the visible versions in a range. Digests are sums, so the order in which
// ranges are added does not matter.
std::uint64_t digest_of_range(KeyView& view, const storage::KeyRange& range) {
  std::uint64_t digest = 0;
  view.visit_records(range, [&](std::string_view leaf, std::string_view record) {
    for (const Version& version : view.decode(layout::policy_named(leaf), record).versions)
      if (is_value(version)) digest += layout::digest_of_version(version.dot);
    return view.status().ok();
  });
  return digest;
}

// Returns the storage keys of the segments of the visible string.
storage::KeyRange visible_segments(KeyView& view) {
  const Object strings = view.string_metadata();
  const Version* visible = latest_of(strings.versions);
  const std::string prefix =
      view.storage_key(layout::segments_of(visible == nullptr ? Dot{} : visible->dot));
  return {prefix, storage::prefix_end(prefix)};
}

// Returns what the segments of all other strings contribute to KeyView::stored_digest().
std::uint64_t digest_of_other_segments(KeyView& view) {
  bool has_segments = false;
  view.visit_records(layout::kSegmentsFrom, layout::kSegmentsEnd,
                     [&](std::string_view, std::string_view) {
                       has_segments = true;
                       return false;
                     });
  if (!has_segments) return 0;
  const storage::KeyRange visible = visible_segments(view);
  const std::uint64_t before =
      digest_of_range(view, {view.storage_key(layout::kSegmentsFrom), visible.from});
  return before + digest_of_range(view, {visible.end, view.storage_key(layout::kSegmentsEnd)});
}

std::uint64_t digest_of_collection(Key& key, char kind) {
  KeyView& view = key.view();
  if (kind == layout::kStreamField) {
    // Every change of a stream's entries also changes a part that sorts before them.
    const std::string parts = key.stream().prefix();
    return digest_of_range(view, {parts, parts + layout::kStreamEntries});
  }
  if (!view.may_hide_many() || key.orders().count(kind) > kMaxElementLookups)
    return digest_of_range(view, view.leaves_under({layout::field_of(kind)}));
  const Order& elements = key.orders().of(kind);
  std::uint64_t digest = 0;
  for (std::size_t i = 0; i < elements.size(); ++i)
    digest += digest_of_range(view, leaves_of_element(view, kind, elements.at(i).name));
  return digest;
}

// Garbage collection deletes TTL records, which is no change of the key. So only their result counts.
std::uint64_t digest_of_ttl(KeyView& view) {
  const Lifetime::Deadline& deadline = view.lifetime().deadline;
  if (deadline.ms == 0 || !has_ttl_records(view.keyspace().replica())) return 0;
  return view.type() == KeyType::kNone ? 0 : layout::digest_of_version(deadline.dot);
}

}  // namespace

std::uint64_t watch_digest(Key& key) {
  KeyView& view = key.view();
  if (view.is_expired()) return 0;
  std::uint64_t digest = digest_of_ttl(view);
  if (const auto stored = view.stored_digest(); stored.has_value())
    return digest + *stored - digest_of_other_segments(view);
  for (const char field : {layout::kExpiryField, layout::kStringField})
    digest += digest_of_range(view, view.leaves_under({layout::field_of(field)}));
  digest += digest_of_range(view, visible_segments(view));
  for (const auto& [kind, type] : kCollections) digest += digest_of_collection(key, kind);
  return view.status().ok() ? digest : 0;
}

}  // namespace kv::redis

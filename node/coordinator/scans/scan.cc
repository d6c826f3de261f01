#include "node/coordinator/scans/scan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>

#include "node/base/check.h"
#include "node/coordinator/join_answers.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

struct ScanOrder {
  bool is_reverse;
  bool operator()(std::string_view a, std::string_view b) const {
    return is_reverse ? b < a : a < b;
  }
};

bool has_value(const ReadItem& item) {
  return std::any_of(item.versions.begin(), item.versions.end(),
                     [](const Version& v) { return v.value.has_value(); });
}

std::size_t bytes_of(const ReadItem& item) {
  std::size_t bytes = item.key.size();
  for (const Version& version : item.versions) bytes += version.value ? version.value->size() : 0;
  return bytes;
}

ReadItem to_scan_item(std::string_view key, Joined joined, const Policy& policy, WallMs now,
                      MergeStrings merge) {
  std::vector<Version> concurrent;
  if (merge != nullptr && joined.object.versions.size() > 1 && layout::is_string(key))
    concurrent = joined.object.versions;
  ReadItem item = to_read_item(std::string(key), std::move(joined), policy, now);
  if (concurrent.empty()) return item;
  for (Version& shown : item.versions)
    if (shown.value.has_value()) shown.value = merge(*shown.value, concurrent);
  return item;
}

// Each replica has folded the segments of a Redis string into it (read_visible_range), so one
// version may have several values. The value counts whose replica has seen all segments that the
// others have, for it has those or what replaced them. False: there is no such replica.
bool take_complete_fold(const std::vector<const Item*>& items,
                        const std::vector<ScanAnswer>& answers, Object& joined) {
  const Version* const latest = latest_of(joined.versions);
  if (latest == nullptr) return true;
  const auto shown = std::ranges::find(joined.versions, latest->dot, &Version::dot);
  Clock segments;
  for (const Item* item : items)
    if (item != nullptr && item->dots.contains(shown->dot)) segments.join(item->dots);
  if (segments.empty()) return true;
  segments = segments.minus(dots_of(joined));
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (items[i] == nullptr || !answers[i].clock->covers(segments.minus(items[i]->dots))) continue;
    for (const Version& version : items[i]->object.versions) {
      if (version.dot != shown->dot) continue;
      shown->value = version.value;
      return true;
    }
  }
  return false;
}

}  // namespace

void join_scan(const std::vector<ScanAnswer>& answers, WallMs now, ClientReadReply& reply,
               MergeStrings merge, bool is_reverse) {
  const ScanOrder precedes{is_reverse};
  std::optional<std::string_view> horizon;
  // By key, with one slot for each answer.
  std::map<std::string_view, std::vector<const Item*>, ScanOrder> objects(precedes);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    for (const Item& item : *answers[i].items) {
      auto& slots = objects[item.key];
      slots.resize(answers.size());
      slots[i] = &item;
    }
    if (!answers[i].more) continue;
    KV_CHECK(!answers[i].items->empty(), "a chunk that was cut holds the key at which it was");
    const std::string_view last = answers[i].items->back().key;
    horizon = horizon.has_value() ? std::min(*horizon, last, precedes) : last;
  }
  const Object absent;
  for (const auto& [key, slots] : objects) {
    if (horizon.has_value() && precedes(*horizon, key)) break;
    std::vector<ReplicaObject> replicas;
    replicas.reserve(answers.size());
    for (std::size_t i = 0; i < answers.size(); ++i)
      replicas.push_back(
          {slots[i] != nullptr ? &slots[i]->object : &absent, answers[i].clock, answers[i].floor});
    const Policy& policy = storage::policy_of(key);
    Joined joined = join_answers(replicas, policy, now);
    reply.agreed &= joined.agreed;
    if (!joined.agreed && !take_complete_fold(slots, answers, joined.object)) {
      reply.items.clear();
      reply.code = absl::StatusCode::kUnavailable;
      reply.message =
          "no replica that answered has all changes of a large Redis string yet; try again";
      return;
    }
    ReadItem item = to_scan_item(key, std::move(joined), policy, now, merge);
    if (has_value(item)) reply.items.push_back(std::move(item));
  }
  reply.more = horizon.has_value();
  if (reply.more) reply.last = *horizon;
}

ScanPage merge_chunks(std::vector<ClientReadReply> chunks, std::size_t max_items,
                      std::size_t max_bytes, bool is_reverse) {
  const ScanOrder precedes{is_reverse};
  KV_CHECK(max_items > 0, "a page holds something");
  ScanPage page;
  std::vector<ReadItem> all;
  for (ClientReadReply& chunk : chunks) {
    if (chunk.more && (!page.more || precedes(chunk.last, page.last))) {
      page.more = true;
      page.last = chunk.last;
    }
    for (ReadItem& item : chunk.items) all.push_back(std::move(item));
  }
  if (chunks.size() > 1) std::ranges::sort(all, precedes, &ReadItem::key);
  std::size_t bytes = 0;
  for (ReadItem& item : all) {
    if (page.more && precedes(page.last, item.key)) break;
    const std::size_t size = bytes_of(item);
    if (page.items.size() >= max_items || (!page.items.empty() && bytes + size > max_bytes)) {
      page.more = true;
      page.last = page.items.back().key;
      break;
    }
    bytes += size;
    page.items.push_back(std::move(item));
  }
  return page;
}

std::uint32_t chunk_bytes(std::size_t page_bytes, std::uint32_t partitions) {
  return static_cast<std::uint32_t>(std::max<std::size_t>(page_bytes / partitions * 3 / 2, 1024));
}

ScanRange scan_range(const storage::Bucket& bucket, std::string_view start, std::string_view end,
                     std::string_view prefix) {
  const auto first_of = [&](std::string_view key) {
    return storage::keys_with_prefix(bucket, key).from;
  };
  storage::KeyRange range = storage::keys_with_prefix(bucket, prefix);
  if (!end.empty()) range.end = std::min(range.end, first_of(end));
  ScanRange scan{std::max(range.from, first_of(start)), std::move(range.end)};
  const std::string_view first = std::max(prefix, start);
  const std::size_t at =
      bucket.separator.empty() ? std::string_view::npos : first.find(bucket.separator);
  if (at != std::string_view::npos &&
      scan.end <=
          storage::keys_with_prefix(bucket, first.substr(0, at + bucket.separator.size())).end)
    scan.group = storage::placement_of(bucket, first);
  return scan;
}

}  // namespace kv

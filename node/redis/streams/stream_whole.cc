#include "node/redis/streams/stream_whole.h"

#include <algorithm>
#include <utility>

namespace kv::redis {

WholeStream whole_stream(Key& key, std::vector<std::pair<std::string, std::string>> parts) {
  const StreamSummary summary = Stream(key).summary();
  WholeStream whole{.last = summary.last, .deleted = summary.deleted};
  whole.groups = StreamGroup::wholes(key, parts);
  for (auto& [part, content] : parts) {
    auto entry = StreamEntry::of(part, std::move(content));
    if (!entry.has_value()) continue;
    // After a partition two entries may have one id. The second gets the next one.
    if (!whole.entries.empty() && entry->id <= whole.entries.back().id)
      entry->id = after(whole.entries.back().id).value_or(kLastId);
    whole.last = std::max(whole.last, entry->id);
    whole.entries.push_back(*std::move(entry));
  }
  whole.added = std::max(summary.added, static_cast<std::int64_t>(whole.entries.size()));
  return whole;
}

// The summary comes last, for it names the others.
void put_whole_stream(Key& key, WholeStream whole) {
  const std::string line = line_of(key.stream().writer());
  StreamSummary summary{.length = static_cast<std::int64_t>(whole.entries.size()),
                        .last = whole.last,
                        .deleted = whole.deleted,
                        .added = whole.added};
  for (StreamEntry& entry : whole.entries) {
    entry.line = line;
    std::string name = entry.name();
    if (summary.first.empty()) summary.first = name;
    key.stream().put(name, std::move(entry.content));
  }
  if (!whole.entries.empty()) {
    summary.lines[line] = whole.entries.back().id;
    summary.begins[line] = whole.entries.front().id;
  }
  for (const StreamGroup::Whole& group : whole.groups) StreamGroup::put_whole(key, group, summary);
  key.stream().put(layout::kStreamSummary, summary.to_text());
}

}  // namespace kv::redis

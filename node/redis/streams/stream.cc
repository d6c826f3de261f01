#include "node/redis/streams/stream.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/redis/streams/stream_group.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {
namespace {

constexpr std::size_t kFromEnd = 100;  // that are looked for from the end
constexpr std::size_t kMany = 10'000;  // then it is quicker to read all of them
constexpr char kAfterAll = '\x7f';     // comes after whatever goes on after an id

std::string first_name(const StreamId& id) {
  return std::string(1, layout::kStreamEntries) + sorted_text(id);
}
std::string end_name(const StreamId& id) { return first_name(id) + kAfterAll; }

std::string or_dash(std::string text) { return text.empty() ? "-" : text; }

void append(std::vector<StreamEntry>& entries, ElementPage parts) {
  for (auto& [name, content] : parts.elements)
    if (auto entry = StreamEntry::of(name, std::move(content)); entry.has_value())
      entries.push_back(*std::move(entry));
}

__extension__ using Wide = unsigned __int128;
Wide to_wide(const StreamId& id) { return (Wide{id.ms} << 64) | id.number; }
StreamId of_wide(Wide number) {
  return {static_cast<std::uint64_t>(number >> 64), static_cast<std::uint64_t>(number)};
}

// By their size, as long as that differs much.
Wide between(Wide narrow, Wide wide) {
  int bits = 0;
  for (Wide rest = wide; rest > std::max<Wide>(narrow, 1); rest >>= 1) ++bits;
  return bits > 3 ? wide >> (bits / 2) : narrow + (wide - narrow) / 2;
}

}  // namespace

// ---- How it is written ------------------------------------------------------------------------------------------------

std::string line_of(std::uint64_t writer) {
  constexpr std::string_view kDigits = "0123456789abcdefghijklmnopqrstuv";
  std::string line;
  for (int i = 0; i < 7; ++i, writer >>= 5) line += kDigits[writer % kDigits.size()];
  return line;
}

void join(Lines& mine, const Lines& theirs) {
  for (const auto& [line, id] : theirs) {
    StreamId& known = mine[line];
    known = std::max(known, id);
  }
}

std::string to_text(const Lines& lines) {
  std::string text;
  for (const auto& [line, id] : lines)
    absl::StrAppend(&text, text.empty() ? "" : ",", line, "=", to_string(id));
  return or_dash(std::move(text));
}

Lines to_lines(std::string_view text) {
  Lines lines;
  for (const std::string_view each : words_in(text, ',')) {
    const auto parts = words_in(each, '=');
    const auto id = parts.size() == 2 ? to_id(parts[1]) : std::nullopt;
    if (id.has_value()) lines[std::string(parts[0])] = *id;
  }
  return lines;
}

std::string StreamSummary::to_text() const {
  return absl::StrCat(length.has_value() ? absl::StrCat(*length) : "?", " ", or_dash(first), " ",
                      to_string(last), " ", to_string(deleted), " ", added, " ",
                      redis::to_text(lines), " ", redis::to_text(begins),
                      merged.is_zero() ? "" : " " + to_string(merged));
}

std::optional<StreamSummary> StreamSummary::of(std::string_view text) {
  const auto words = words_in(text, ' ');
  if (words.size() < 7) return std::nullopt;
  StreamSummary summary;
  const auto last = to_id(words[2]);
  const auto deleted = to_id(words[3]);
  const auto added = to_number(words[4]);
  if (!last.has_value() || !deleted.has_value() || !added.has_value()) return std::nullopt;
  summary.length = to_number(words[0]);
  summary.added = *added;
  summary.first = words[1] == "-" ? "" : words[1];
  summary.last = *last;
  summary.deleted = *deleted;
  summary.lines = to_lines(words[5]);
  summary.begins = to_lines(words[6]);
  if (words.size() > 7) summary.merged = to_id(words[7]).value_or(StreamId{});
  return summary;
}

void StreamSummary::join(const StreamSummary& other) {
  length.reset();
  if (first.empty() || (!other.first.empty() && other.first < first)) first = other.first;
  last = std::max(last, other.last);
  deleted = std::max(deleted, other.deleted);
  merged = std::max(merged, other.merged);
  added = std::max(added, other.added);
  redis::join(lines, other.lines);
  for (const auto& [line, id] : other.begins)
    if (const auto known = begins.emplace(line, id).first; id < known->second) known->second = id;
}

std::string StreamEntry::name() const { return first_name(id) + line; }

std::optional<StreamEntry> StreamEntry::of(std::string_view name, std::string content) {
  if (name.empty() || name.front() != layout::kStreamEntries) return std::nullopt;
  name.remove_prefix(1);
  const auto id = take_sorted(name);
  if (!id.has_value()) return std::nullopt;
  return StreamEntry{*id, std::string(name), std::move(content)};
}

// Each with its size before it, as 3:key5:value.
std::string to_content(const std::string* begin, const std::string* end) {
  std::string content;
  for (; begin != end; ++begin) absl::StrAppend(&content, begin->size(), ":", *begin);
  return content;
}

std::vector<std::string> to_fields(std::string_view content) {
  std::vector<std::string> fields;
  while (!content.empty()) {
    const std::size_t colon = content.find(':');
    const auto number = to_number(content.substr(0, colon));
    if (colon == std::string_view::npos || !number.has_value() || *number < 0) break;
    const auto size = static_cast<std::size_t>(*number);
    content.remove_prefix(colon + 1);
    fields.emplace_back(content.substr(0, size));
    content.remove_prefix(std::min(size, content.size()));
  }
  return fields;
}

RedisReply reply_of(const StreamEntry& entry) {
  return RedisReply::list(
      RedisReply::Kind::kArray,
      {reply_of(entry.id), RedisReply::texts(RedisReply::Kind::kArray, to_fields(entry.content))});
}

RedisReply reply_of(const std::vector<StreamEntry>& entries) {
  std::vector<RedisReply> items;
  items.reserve(entries.size());
  for (const StreamEntry& entry : entries) items.push_back(reply_of(entry));
  return RedisReply::list(RedisReply::Kind::kArray, std::move(items));
}

std::string summary_prefix(std::string_view key) {
  if (KV_PLANTED(kReaderNotWoken)) return layout::ordered_prefix(key, layout::kListField);
  return layout::ordered_prefix(key, layout::kStreamField) + '\1' + layout::kStreamSummary;
}

// ---- What there is ------------------------------------------------------------------------------------------------------

Stream::Stream(Key& key) : key_(key) {
  bool is_known = false;
  for (const std::string& text : key.stream().concurrent_values(layout::kStreamSummary)) {
    auto summary = StreamSummary::of(text);
    if (!summary.has_value()) continue;
    if (is_known)
      summary_.join(*summary);
    else
      summary_ = *std::move(summary);
    if (is_known && key.region() != 0) summary_.merged = summary_.last;
    is_known = true;
  }
  bool is_merged = !summary_.merged.is_zero() && !summary_.first.empty() &&
                   summary_.first < end_name(summary_.merged);
  if (KV_PLANTED(kMergedLengthTrusted)) is_merged = false;
  if (is_merged) summary_.length.reset();
  if (!is_known && key.view().type() == KeyType::kStream) count_anew();
  // Who has added nothing that the summary names brings one of its own.
  lacks_some_ = key.stream().awaits_earlier_writes(
      layout::kStreamSummary,
      [this](std::uint64_t writer) { return summary_.lines.contains(line_of(writer)); });
  if (lacks_some_) summary_.length.reset();
  first_before_ = summary_.first;
}

// Somebody has deleted the stream while others went on with a part of it.
void Stream::count_anew() {
  const Order& entries = key_.orders().of(layout::kStreamEntries);
  summary_ = {};
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const auto entry = StreamEntry::of(entries.at(i).name, "");
    if (!entry.has_value()) continue;
    summary_.last = entry->id;
    summary_.lines[entry->line] = entry->id;
    summary_.begins.emplace(entry->line, entry->id);
  }
  summary_.length = static_cast<std::int64_t>(entries.size());
  summary_.added = *summary_.length;
  if (entries.size() > 0) summary_.first = entries.at(0).name;
}

void Stream::look_for_first() {
  if (std::exchange(has_first_, true) || summary_.first.empty()) return;
  if (added_.has_value() && summary_.first == added_->name()) return;
  if (summary_.length.has_value() && key_.stream().get(summary_.first).has_value()) return;
  const auto found = next(StreamId{}, 1, false);
  summary_.first = found.empty() ? "" : found.front().name();
  summary_.length = found.empty() ? std::optional<std::int64_t>(0) : std::nullopt;
}

std::int64_t Stream::length() {
  look_for_first();
  if (!summary_.length.has_value()) {
    // Entries before the first one were removed elsewhere, and their deletes have yet to arrive. No
    // command reaches them, so a trim that counted them would remove later entries in their place.
    const Order& stored = key_.orders().of(layout::kStreamEntries);
    const std::size_t shown =
        summary_.first.empty() ? 0 : stored.size() - stored.count_before(0, summary_.first);
    summary_.length = static_cast<std::int64_t>(shown + (added_.has_value() ? 1 : 0));
  }
  // Of concurrent additions only one side's were counted.
  if (key_.region() != 0) summary_.added = std::max(summary_.added, *summary_.length);
  return *summary_.length;
}

StreamId Stream::first() {
  look_for_first();
  const auto entry = StreamEntry::of(summary_.first, "");
  return entry.has_value() ? entry->id : StreamId{};
}

bool Stream::has_gap_from(const StreamId& id) {
  const StreamId& deleted = summary_.deleted;
  return length() > 0 && !deleted.is_zero() && first() <= deleted && id <= deleted;
}

std::optional<std::int64_t> Stream::place_of(const StreamId& id) {
  if (summary_.added == 0) return 0;
  if (id == summary_.last || (length() == 0 && id < summary_.last)) return summary_.added;
  const bool is_known = id <= first() && id < summary_.last &&
                        (summary_.deleted.is_zero() || summary_.deleted < first());
  if (!is_known) return std::nullopt;
  return summary_.added - length() + (id == first() ? 1 : 0);
}

std::vector<StreamEntry> Stream::next(const StreamId& from, std::size_t count, bool with_content) {
  if (summary_.first.empty()) return {};
  std::vector<StreamEntry> entries;
  append(entries, key_.stream().range(std::max(first_name(from), summary_.first), end_name(kLastId),
                                      count, with_content));
  if (added_.has_value() && added_->id >= from && entries.size() < count)
    entries.push_back(*added_);
  return entries;
}

std::optional<StreamEntry> Stream::find(const StreamId& id, const std::string& line) {
  StreamEntry entry{id, line, {}};
  auto content = key_.stream().get(entry.name());
  if (!content.has_value()) return std::nullopt;
  entry.content = *std::move(content);
  return entry;
}

bool Stream::lacks_some_before(const StreamEntry& entry) {
  return lacks_some_ && key_.stream().follows_gap(entry.name());
}

std::vector<StreamEntry> Stream::before(const StreamId& end, std::size_t count) {
  std::vector<StreamEntry> entries;
  if (!summary_.first.empty())
    append(entries, key_.stream().range(summary_.first, first_name(end), count, false));
  if (added_.has_value() && added_->id < end && entries.size() < count) entries.push_back(*added_);
  return entries;
}

std::vector<StreamEntry> Stream::in(const StreamId& from, const StreamId& to, std::size_t count,
                                    bool from_end) {
  if (from > to || count == 0 || summary_.first.empty()) return {};
  if (from_end && count < kMany) return last_in(from, to, count);
  std::vector<StreamEntry> entries;
  append(entries, key_.stream().range(std::max(first_name(from), summary_.first), end_name(to),
                                      from_end ? kNoLimit : count));
  if (entries.size() == count && summary_.lines.size() > 1)
    append(entries, key_.stream().range(entries.back().name() + '\1', end_name(entries.back().id),
                                        kFromEnd));
  if (from_end) std::reverse(entries.begin(), entries.end());
  if (from_end && entries.size() > count) entries.resize(count);
  return entries;
}

// What is stored can only be read forwards: so the last ones are looked for in a range before the end, which is made wider where it has too
// few, and narrower where it has too many.
std::vector<StreamEntry> Stream::last_in(StreamId from, StreamId to, std::size_t count) {
  constexpr Wide kMillisecond = Wide{1} << 64;
  std::vector<StreamEntry> entries;
  if (const auto first = StreamEntry::of(summary_.first, ""); first.has_value())
    from = std::max(from, first->id);
  to = std::min(to, summary_.last);
  Wide width = 2 * std::min(count, kFromEnd);  // those of one millisecond are numbered
  Wide too_narrow = 0;
  Wide too_wide = 0;  // 0: none is known to be
  while (from <= to && entries.size() < count) {
    const Wide end = to_wide(to);
    const bool is_all = end - to_wide(from) <= width;
    const StreamId begin = is_all ? from : of_wide(end - width);
    const std::size_t wanted = std::min(count - entries.size(), kFromEnd);
    ElementPage parts = key_.stream().range(first_name(begin), end_name(to), 2 * wanted + 32);
    if (!key_.view().status().ok()) return {};
    if (parts.has_more && begin < to) {
      too_wide = width;
      width = between(too_narrow, too_wide);
      continue;
    }
    const bool is_enough =
        is_all || parts.elements.size() >= wanted || (too_wide != 0 && !parts.elements.empty());
    if (!is_enough) {
      too_narrow = width;
      const Wide wider = width > ~Wide{0} / 16 ? ~Wide{0} : std::max(width * 16, kMillisecond);
      width = too_wide == 0 ? wider : between(too_narrow, too_wide);
      if (width > too_narrow) continue;
    }
    for (auto it = parts.elements.rbegin(); it != parts.elements.rend(); ++it) {
      auto entry = StreamEntry::of(it->first, std::move(it->second));
      if (!entry.has_value()) continue;
      if (entries.size() >= count && entries.back().id != entry->id) break;
      entries.push_back(*std::move(entry));
    }
    const auto rest = redis::before(begin);
    if (is_all || !rest.has_value()) break;
    to = *rest;
    too_narrow = too_wide = 0;
  }
  return entries;
}

// ---- Changes ------------------------------------------------------------------------------------------------------------

void Stream::add(const StreamId& id, std::string content) {
  if (!summary_.length.has_value() && key_.orders().is_indexed(layout::kStreamEntries)) length();
  added_ = StreamEntry{id, line_of(key_.stream().writer()), {}};
  const StreamEntry& entry = *added_;
  const std::string name = entry.name();
  key_.stream().put(name, std::move(content));
  if (summary_.length.has_value()) ++*summary_.length;
  if (summary_.first.empty()) summary_.first = name;
  ++summary_.added;
  summary_.last = id;
  summary_.lines[entry.line] = id;
  StreamId& begin = summary_.begins.emplace(entry.line, id).first->second;
  begin = std::min(begin, id);  // XSETID may have set the ids back
}

void Stream::put_back(StreamEntry entry) {
  const std::string name = entry.name();
  if (summary_.length.has_value() && !key_.stream().get(name).has_value()) ++*summary_.length;
  if (summary_.first.empty() || name < summary_.first) summary_.first = name;
  summary_.last = std::max(summary_.last, entry.id);
  summary_.added = std::max(summary_.added, summary_.length.value_or(0));
  join(summary_.lines, {{entry.line, entry.id}});
  StreamId& begin = summary_.begins.emplace(entry.line, entry.id).first->second;
  begin = std::min(begin, entry.id);
  key_.stream().put(name, std::move(entry.content));
}

void Stream::remove(const std::vector<StreamEntry>& entries) {
  look_for_first();
  if (!summary_.length.has_value() && key_.orders().is_indexed(layout::kStreamEntries)) length();
  for (const StreamEntry& entry : entries) removed_.push_back(entry.name());
  if (summary_.length.has_value())
    *summary_.length -= std::min(*summary_.length, static_cast<std::int64_t>(entries.size()));
}

void Stream::remove_first(const std::vector<StreamEntry>& entries) {
  remove(entries);
  removes_first_ = true;
}

// What was added comes first, and what was removed last: so whoever has heard of a part of it knows all entries that the summary names.
// Many removals are made over several turns, the last of which may never come: until then the summary names what was there.
void Stream::save() {
  constexpr std::size_t kInOneTurn = 100;
  const bool is_long = removed_.size() > kInOneTurn;
  if (is_long) {
    StreamSummary meanwhile = summary_;
    meanwhile.length.reset();
    meanwhile.first = first_before_;
    key_.stream().put(layout::kStreamSummary, meanwhile.to_text());
  }
  if (!removed_.empty()) {
    const std::set<std::string> removed(removed_.begin(), removed_.end());
    std::string from = summary_.first;
    if (summary_.length == 0) from.clear();
    if (removes_first_ && removed.contains(from)) from = *removed.rbegin();
    const std::size_t at_once = removes_first_ ? 1 : std::min<std::size_t>(removed.size() + 1, 64);
    while (removed.contains(from)) {
      const ElementPage parts = key_.stream().range(from + '\1', end_name(kLastId), at_once, false);
      const auto left =
          std::find_if(parts.elements.begin(), parts.elements.end(),
                       [&](const auto& part) { return !removed.contains(part.first); });
      from = left != parts.elements.end() ? left->first
             : parts.has_more             ? parts.elements.back().first
                                          : "";
    }
    if (from.empty() && added_.has_value() && !removed.contains(added_->name()))
      from = added_->name();
    summary_.first = std::move(from);
  }
  if (lacks_some_) {
    summary_.length.reset();
    if (!first_before_.empty() && (summary_.first.empty() || first_before_ < summary_.first))
      summary_.first = first_before_;
  }
  if (!is_long) key_.stream().put(layout::kStreamSummary, summary_.to_text());
  for (const std::string& name : removed_) key_.stream().remove(name);
  if (is_long) key_.stream().put(layout::kStreamSummary, summary_.to_text());
  removed_.clear();
}

// ---- Backups --------------------------------------------------------------------------------------------------------------

bool is_stream_part(const std::string& name, const std::string& value) {
  if (name == layout::kStreamSummary) return StreamSummary::of(value).has_value();
  if (name.size() > 1 && name.front() == layout::kStreamGroups) return true;
  return StreamEntry::of(name, "").has_value();
}

void restore_part(Key& key, const std::string& name, const std::string& value) {
  if (name.front() == layout::kStreamGroups) {
    if (key.view().type() == KeyType::kNone) Stream(key).save();
    return StreamGroup::restore(key, name, value);
  }
  Stream stream(key);
  if (auto entry = StreamEntry::of(name, value); entry.has_value()) {
    stream.put_back(*std::move(entry));
  } else {
    // The entries are counted as they come.
    StreamSummary& summary = stream.change();
    const auto length = summary.length;
    const std::string first = summary.first;
    summary.join(StreamSummary::of(value).value_or(StreamSummary{}));
    summary.length = length;
    summary.first = first;
  }
  stream.save();
}

}  // namespace kv::redis

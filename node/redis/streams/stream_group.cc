#include "node/redis/streams/stream_group.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/base/wide_hash.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {
namespace {

constexpr char kGroups = layout::kStreamGroups;
constexpr std::size_t kMostPlain = 200;  // bytes of a name
constexpr char kBeside = '\1';           // between what a name is made of; no plain one holds it
constexpr char kByDigest = '\2';
constexpr char kConsumer = 'c';
constexpr char kPending = 'p';
constexpr std::size_t kFew = 1000;  // that are read in one turn

bool is_plain(std::string_view name) {
  return !name.empty() && name.size() <= kMostPlain &&
         std::none_of(name.begin(), name.end(),
                      [](char c) { return static_cast<unsigned char>(c) < ' '; });
}

// What is stored by a digest has its name in its value.
std::string with_name(std::string text, const std::string& name) {
  return is_plain(name) ? std::move(text) : absl::StrCat(text, "\n", name);
}
std::string name_in(std::string_view value, std::string_view stored) {
  const std::size_t line = value.find('\n');
  return std::string(line == std::string_view::npos ? stored : value.substr(line + 1));
}

std::int64_t seen_in(std::string_view value) {
  return to_number(value.substr(0, value.find('\n'))).value_or(0);
}

// Among the lines: an entry that was given before an earlier one of its line.
constexpr char kEarly = '+';
constexpr std::size_t kMostEarly = 1000;
std::string early(const StreamEntry& entry) {
  return absl::StrCat(entry.line, std::string(1, kEarly), to_string(entry.id));
}

std::string beside(const std::string& part, char kind) { return part + std::string{kBeside, kind}; }

}  // namespace

std::string StreamGroup::stored(const std::string& name) {
  if (is_plain(name)) return name;
  return kByDigest + absl::BytesToHexString(wide_hash(name));
}

// ---- Groups ---------------------------------------------------------------------------------------------------------------

std::optional<StreamGroup> StreamGroup::find(Key& key, const std::string& name) {
  StreamGroup group(key, kGroups + stored(name), name);
  const auto texts = key.stream().concurrent_values(group.part_);
  if (texts.empty()) return std::nullopt;
  group.read(texts);
  return group;
}

std::vector<StreamGroup> StreamGroup::all(Key& key) {
  std::vector<StreamGroup> groups;
  const Order& order = key.orders().of(kGroups);
  std::vector<std::string> parts;
  for (std::size_t at = 0; at < order.size();) {
    std::string part = order.at(at).name;
    part.erase(std::ranges::find(part, kBeside), part.end());
    at = order.count_before(0, part + kByDigest);  // behind all that is its
    parts.push_back(std::move(part));
  }
  for (std::string& part : parts) {
    const auto texts = key.stream().concurrent_values(part);
    if (texts.empty()) continue;
    std::string name = name_in(texts.front(), std::string_view(part).substr(1));
    groups.push_back(StreamGroup(key, std::move(part), std::move(name)));
    groups.back().read(texts);
  }
  return groups;
}

// Without what another of the name may have left.
StreamGroup StreamGroup::make(Key& key, const std::string& name) {
  StreamGroup group(key, kGroups + stored(name), name);
  group.remove();
  return group;
}

StreamGroup StreamGroup::of_reader(Key& key, std::string_view progress) {
  StreamGroup group(key, "", "");
  group.read({std::string(progress)});
  return group;
}

void StreamGroup::remove() {
  for (const Order::Element& each : key_->orders().of(kGroups).in(span(part_, part_ + kByDigest)))
    key_->stream().remove(each.name);
}

// Of concurrent ones, what either has been given counts as given.
void StreamGroup::read(const std::vector<std::string>& texts) {
  bool is_first = true;
  for (const std::string& text : texts) {
    const auto words = words_in(std::string_view(text).substr(0, text.find('\n')), ' ');
    if (words.size() < 4) continue;
    if (KV_PLANTED(kGroupForgetsOthers) && !is_first) continue;
    const StreamId last = to_id(words[0]).value_or(StreamId{});
    const StreamId later = to_id(words[2]).value_or(StreamId{});
    Lines lines = to_lines(words[3]);
    entries_read_ = is_first ? to_number(words[1]) : std::nullopt;
    for (auto& [line, id] : lines_)
      if (!lines.contains(line)) id = std::max(id, later);
    for (auto& [line, id] : lines)
      if (!lines_.contains(line)) id = std::max(id, later_);
    join(lines_, lines);
    last_ = std::max(last_, last);
    later_ = std::max(later_, later);
    is_first = false;
  }
}

std::string StreamGroup::progress() const {
  return absl::StrCat(to_string(last_), " ",
                      entries_read_.has_value() ? absl::StrCat(*entries_read_) : "-", " ",
                      to_string(later_), " ", redis::to_text(lines_));
}

std::string StreamGroup::to_text() const { return with_name(progress(), name_); }

void StreamGroup::save() { key_->stream().put(part_, to_text()); }

std::string StreamGroup::joined(Key& key, const std::string& part, std::string shown) {
  if (part == layout::kStreamSummary) return Stream(key).summary().to_text();
  if (part.front() != kGroups || part.find(kBeside) != std::string::npos) return shown;
  StreamGroup group(key, part, name_in(shown, std::string_view(part).substr(1)));
  group.read(key.stream().concurrent_values(part));
  return group.to_text();
}

void StreamGroup::restore(Key& key, const std::string& part, const std::string& value) {
  const auto texts = key.stream().concurrent_values(part);
  if (texts.empty()) return key.stream().put(part, value);
  if (part.find(kBeside) != std::string::npos) return;
  StreamGroup group(key, part, name_in(value, std::string_view(part).substr(1)));
  group.read(texts);
  const StreamId last = group.last_;
  const auto entries_read = group.entries_read_;
  group.read({value});
  if (group.last_ == last) group.entries_read_ = entries_read;
  group.save();
}

std::vector<StreamGroup::Whole> StreamGroup::wholes(
    Key& key, const std::vector<std::pair<std::string, std::string>>& parts) {
  std::vector<Whole> wholes;
  std::optional<StreamGroup> group;
  std::map<std::string, std::string, std::less<>>
      names;  // of its consumers, by how they are stored
  for (const auto& [part, value] : parts) {
    if (part.front() != kGroups) continue;
    const std::size_t end = part.find(kBeside);
    if (end == std::string::npos) {
      group = StreamGroup(key, part, name_in(value, std::string_view(part).substr(1)));
      group->read({joined(key, part, value)});
      names.clear();
      wholes.push_back({group->name(), group->last(), group->entries_read(), {}, {}});
    } else if (group.has_value() && part.starts_with(group->part_ + kBeside)) {
      if (part[end + 1] == kConsumer) {
        const std::string stored = part.substr(end + 2);
        const std::string& name = names[stored] = name_in(value, stored);
        wholes.back().consumers.push_back({name, seen_in(value)});
      } else {
        Pending pending = group->to_pending(part, value);
        const auto name = names.find(pending.consumer);
        if (name != names.end()) pending.consumer = name->second;
        wholes.back().pending.push_back(std::move(pending));
      }
    }
  }
  return wholes;
}

void StreamGroup::put_whole(Key& key, const Whole& whole, const StreamSummary& summary) {
  StreamGroup group(key, kGroups + stored(whole.name), whole.name);
  group.set(whole.last, whole.entries_read, summary);
  group.save();
  for (const Consumer& each : whole.consumers)
    key.stream().put(group.consumer_part(stored(each.name)),
                     with_name(absl::StrCat(each.seen_ms), each.name));
  for (Pending each : whole.pending) {
    each.consumer = stored(each.consumer);
    each.line = line_of(key.stream().writer());
    group.put(each);
  }
}

void StreamGroup::set(const StreamId& id, std::optional<std::int64_t> entries_read,
                      const StreamSummary& summary) {
  last_ = id;
  entries_read_ = entries_read;
  lines_.clear();
  for (const auto& [line, last] : summary.lines) lines_[line] = id;
  later_ = id > summary.last ? id : StreamId{};
}

// ---- What it is given -----------------------------------------------------------------------------------------------------

const StreamId& StreamGroup::given(const std::string& line) const {
  const auto known = lines_.find(line);
  return known == lines_.end() ? later_ : known->second;
}

bool StreamGroup::was_given(const StreamEntry& entry) const {
  if (KV_PLANTED(kGroupSkipsLate) && entry.id <= last_) return true;
  return entry.id <= given(entry.line) || lines_.contains(early(entry));
}

// The first id from `at` on that may be new to the group.
std::optional<StreamId> StreamGroup::next_id(const StreamSummary& summary,
                                             const StreamId& at) const {
  std::optional<StreamId> next;
  for (const auto& [line, last] : summary.lines) {
    if (given(line) >= last || last < at) continue;
    StreamId first = std::max(at, after(given(line)).value_or(last));
    if (const auto begin = summary.begins.find(line); begin != summary.begins.end())
      first = std::max(first, begin->second);
    next = std::min(next.value_or(first), first);
  }
  return next;
}

std::vector<StreamEntry> StreamGroup::next(Stream& stream, std::size_t count) {
  constexpr std::size_t kAfterwards = 200;
  std::vector<StreamEntry> found;
  std::string last;  // that was looked at
  std::size_t at_once = count;
  for (auto from = next_id(stream.summary(), {}); from.has_value(); at_once = kAfterwards) {
    std::vector<StreamEntry> entries = stream.next(*from, at_once);
    const bool is_end = entries.size() < at_once;
    if (!entries.empty()) from = next_id(stream.summary(), entries.back().id);
    const std::string next = entries.empty() ? last : entries.back().name();
    for (StreamEntry& entry : entries) {
      if (entry.name() <= last || was_given(entry)) continue;
      if (lines_.size() + found.size() > kMostEarly && stream.lacks_some_before(entry)) continue;
      if (found.size() == count) return found;
      found.push_back(std::move(entry));
    }
    if (is_end || next == last || found.size() == count) return found;
    last = next;
  }
  return found;
}

bool StreamGroup::note_given(Stream& stream, const std::vector<StreamEntry>& entries,
                             bool are_all) {
  bool has_changed = !entries.empty();
  for (const StreamEntry& entry : entries) {
    if (entry.id <= last_) continue;
    if (!stream.is_counted())
      entries_read_.reset();
    else if (entries_read_.has_value() && !stream.has_gap_from(entry.id))
      ++*entries_read_;
    else
      entries_read_ = stream.place_of(entry.id);
    last_ = entry.id;
  }
  for (const StreamEntry& entry : entries)
    lines_[stream.lacks_some_before(entry) ? early(entry) : entry.line] = entry.id;
  if (stream.lacks_some()) return has_changed;
  for (const auto& [line, last] : stream.summary().lines) {
    StreamId until = last;
    if (!are_all) {
      // They came in the order of their ids, and of their lines.
      const StreamEntry& end = entries.back();
      until = std::min(last, line <= end.line ? end.id : before(end.id).value_or(StreamId{}));
    }
    if (until <= given(line)) continue;
    lines_[line] = until;
    has_changed = true;
  }
  std::erase_if(lines_, [this](const auto& each) {
    const std::size_t line = each.first.find(kEarly);
    return line != std::string::npos && each.second <= given(each.first.substr(0, line));
  });
  return has_changed;
}

// ---- Consumers --------------------------------------------------------------------------------------------------------------

std::string StreamGroup::consumer_part(const std::string& stored) const {
  return beside(part_, kConsumer) + stored;
}

std::string StreamGroup::shown(const std::string& stored_consumer) {
  if (!stored_consumer.starts_with(kByDigest)) return stored_consumer;
  return name_in(key_->stream().get(consumer_part(stored_consumer)).value_or(""), stored_consumer);
}

bool StreamGroup::has_consumer(const std::string& name) {
  return key_->stream().get(consumer_part(stored(name))).has_value();
}

// When it was there is written ten times a second at most.
bool StreamGroup::touch(const std::string& consumer) {
  constexpr std::int64_t kExactMs = 100;
  const std::string part = consumer_part(stored(consumer));
  const auto known = key_->stream().get(part);
  if (known.has_value() && key_->view().now().ms < seen_in(*known) + kExactMs) return false;
  key_->stream().put(part, with_name(absl::StrCat(key_->view().now().ms), consumer));
  return !known.has_value();
}

Order::Span StreamGroup::span(const std::string& from, const std::string& end) const {
  const Order& order = key_->orders().of(kGroups);
  const std::size_t first = order.count_before(0, from);
  return {first, std::max(first, order.count_before(0, end))};
}

std::size_t StreamGroup::consumers_count() {
  return span(beside(part_, kConsumer), beside(part_, kConsumer + 1)).size();
}

std::vector<StreamGroup::Consumer> StreamGroup::consumers() {
  const std::string before = beside(part_, kConsumer);
  std::vector<Consumer> consumers;
  for (const Order::Element& each :
       key_->orders().of(kGroups).in(span(before, beside(part_, kConsumer + 1)))) {
    const std::string value = key_->stream().get(each.name).value_or("");
    consumers.push_back(
        {name_in(value, std::string_view(each.name).substr(before.size())), seen_in(value)});
  }
  return consumers;
}

void StreamGroup::remove_consumer(const std::string& consumer) {
  key_->stream().remove(consumer_part(stored(consumer)));
}

// ---- What has yet to be acknowledged ------------------------------------------------------------------------------------------

std::string StreamGroup::pending_part(const StreamId& id) const {
  return beside(part_, kPending) + sorted_text(id);
}

StreamGroup::Pending StreamGroup::to_pending(std::string_view part, std::string_view value) const {
  Pending pending;
  part.remove_prefix(std::min(part.size(), part_.size() + 2));  // It is empty after a failed read.
  pending.id = take_sorted(part).value_or(StreamId{});
  pending.line = part;
  const auto words = words_in(value, ' ', 3);
  if (words.size() < 3) return pending;
  pending.given_ms = to_number(words[0]).value_or(0);
  pending.count = to_number(words[1]).value_or(0);
  pending.consumer = words[2];
  return pending;
}

std::size_t StreamGroup::pending_count() {
  return span(beside(part_, kPending), beside(part_, kPending + 1)).size();
}

std::optional<std::pair<StreamId, StreamId>> StreamGroup::pending_ends() {
  const Order::Span all = span(beside(part_, kPending), beside(part_, kPending + 1));
  if (all.size() == 0) return std::nullopt;
  const Order& order = key_->orders().of(kGroups);
  return std::pair(to_pending(order.at(all.first).name, "").id,
                   to_pending(order.at(all.end - 1).name, "").id);
}

std::vector<StreamGroup::Pending> StreamGroup::pending(const StreamId& from, const StreamId& to,
                                                       std::size_t count) {
  Order::Span all = span(pending_part(from), pending_part(to) + '\x7f');
  all.end = all.first + std::min(all.size(), count);
  std::vector<Pending> found;
  if (all.size() <= kFew) {
    for (const Order::Element& each : key_->orders().of(kGroups).in(all))
      found.push_back(to_pending(each.name, key_->stream().get(each.name).value_or("")));
    return found;
  }
  for (const auto& [part, value] : key_->elements().in_span(all, kGroups))
    found.push_back(to_pending(part, value));
  return found;
}

// Most often those of others that lie between are few.
std::vector<StreamGroup::Pending> StreamGroup::pending_of(const std::string& consumer,
                                                          const StreamId& from, std::size_t count) {
  std::vector<Pending> found;
  for (const std::size_t at_once : {kFew, kNoLimit}) {
    found = pending(from, kLastId, at_once);
    const bool are_all = found.size() < at_once;
    std::erase_if(found, [&](const Pending& each) { return each.consumer != consumer; });
    if (are_all || found.size() >= count) break;
  }
  if (found.size() > count) found.resize(count);
  return found;
}

std::vector<StreamGroup::Pending> StreamGroup::pending_with_id(const StreamId& id) {
  std::vector<Pending> found;
  for (const auto& [part, value] :
       key_->stream().range(pending_part(id), pending_part(id) + '\x7f', 16).elements)
    found.push_back(to_pending(part, value));
  return found;
}

StreamGroup::PendingCounts StreamGroup::pending_counts() {
  PendingCounts counts;
  for (const Pending& each : pending()) ++counts[each.consumer];
  return counts;
}

void StreamGroup::put(const Pending& pending) {
  key_->stream().put(pending_part(pending.id) + pending.line,
                     absl::StrCat(pending.given_ms, " ", pending.count, " ", pending.consumer));
}

void StreamGroup::remove(const Pending& pending) {
  key_->stream().remove(pending_part(pending.id) + pending.line);
}

}  // namespace kv::redis

#include "proto/shared/rdb/stream_codec.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "proto/shared/rdb/packed.h"

namespace kv::rdb {
namespace {

constexpr std::size_t kEntriesAtOnce = 100;
constexpr std::size_t kBytesAtOnce = 4096;
constexpr std::uint64_t kNotKnown = ~std::uint64_t{0};

enum Flag : std::uint8_t { kDeleted = 1, kSameFields = 2 };

void add_id(std::string& bytes, const StreamId& id) {
  add_length(bytes, id.ms);
  add_length(bytes, id.number);
}
StreamId read_id(Reader& reader) {
  const std::uint64_t ms = reader.length();
  return {ms, reader.length()};
}

void add_raw_id(std::string& bytes, const StreamId& id) {
  add_big(bytes, id.ms, 8);
  add_big(bytes, id.number, 8);
}
StreamId read_raw_id(Reader& reader) {
  const std::uint64_t ms = reader.big(8);
  return {ms, reader.big(8)};
}

std::int64_t read_time(Reader& reader) {
  const auto ms = static_cast<std::int64_t>(reader.little(8));
  if (ms > kLatestMs) reader.give_up();
  return reader.is_broken() ? 0 : std::max<std::int64_t>(ms, 0);
}

// ---- Entries ----------------------------------------------------------------------------------------------------------

void add_entry(Listpack& pack, const StreamEntry& entry, const StreamId& first) {
  const Texts& fields = entry.fields;
  pack.add_number(0);  // no flags
  pack.add_number(static_cast<std::int64_t>(entry.id.ms - first.ms));
  pack.add_number(static_cast<std::int64_t>(entry.id.number - first.number));
  pack.add_number(static_cast<std::int64_t>(fields.size() / 2));
  for (const std::string& each : fields) pack.add(each);
  pack.add_number(static_cast<std::int64_t>(fields.size() + 4));
}

// Reads numbers and texts of a listpack one after another.
class Items {
 public:
  Items(Texts texts, Reader& reader) : texts_(std::move(texts)), reader_(reader) {}
  bool is_at_end() const { return at_ == texts_.size(); }
  std::int64_t number() {
    std::int64_t number = 0;
    if (at_ < texts_.size() && absl::SimpleAtoi(texts_[at_++], &number)) return number;
    reader_.give_up();
    return 0;
  }
  // So many of the next ones; null: there are fewer.
  const std::string* next(std::int64_t count) {
    const bool has_them = count >= 0 && static_cast<std::size_t>(count) <= texts_.size() - at_;
    if (!has_them) reader_.give_up();
    if (!has_them) return nullptr;
    const std::string* first = texts_.data() + at_;
    at_ += static_cast<std::size_t>(count);
    return first;
  }

 private:
  const Texts texts_;
  Reader& reader_;
  std::size_t at_ = 0;
};

void read_entry(Items& items, Reader& reader, const StreamId& first, const Texts& same_fields,
                std::vector<StreamEntry>& entries) {
  const std::int64_t flags = items.number();
  const StreamId id{first.ms + static_cast<std::uint64_t>(items.number()),
                    first.number + static_cast<std::uint64_t>(items.number())};
  const bool has_same = (flags & kSameFields) != 0;
  const std::int64_t count =
      has_same ? static_cast<std::int64_t>(same_fields.size()) : items.number();
  if (count < 0 || count > std::numeric_limits<std::int32_t>::max()) reader.give_up();
  const std::string* texts =
      reader.is_broken() ? nullptr : items.next(has_same ? count : 2 * count);
  items.number();  // of the items of this entry, for who reads backwards
  if (reader.is_broken() || (flags & kDeleted) != 0) return;
  Texts fields;
  fields.reserve(2 * static_cast<std::size_t>(count));
  for (std::int64_t i = 0; i < count; ++i) {
    const std::string* field = has_same ? &same_fields[static_cast<std::size_t>(i)] : texts + 2 * i;
    const std::string* value = has_same ? texts + i : field + 1;
    if (!reader.keep(field->size() + value->size())) return;
    fields.push_back(*field);
    fields.push_back(*value);
  }
  const bool is_next = entries.empty() ? id != StreamId{} : id > entries.back().id;
  if (!is_next || count == 0) return reader.give_up();
  entries.push_back({id, std::move(fields)});
}

std::vector<StreamEntry> read_entries(Reader& reader) {
  std::vector<StreamEntry> entries;
  for (std::uint64_t packs = reader.length(); packs > 0 && !reader.is_broken(); --packs) {
    const std::string text = reader.text();
    Room plenty(text.size());
    Reader name(text, plenty);
    const StreamId first = read_raw_id(name);
    if (name.is_broken() || !name.is_at_end()) reader.give_up();
    Items items(read_listpack(reader), reader);
    std::int64_t count = items.number();
    const std::int64_t deleted = items.number();
    const std::int64_t fields = items.number();
    const std::string* names = items.next(fields);
    if (names == nullptr || items.number() != 0 || count < 0 || deleted < 0) reader.give_up();
    if (reader.is_broken()) break;
    const Texts same_fields(names, names + fields);
    while (!reader.is_broken() && !items.is_at_end()) {
      read_entry(items, reader, first, same_fields, entries);
      --count;
    }
    if (count != -deleted) reader.give_up();
  }
  return entries;
}

// ---- Groups -----------------------------------------------------------------------------------------------------------

void add_group(std::string& bytes, const StreamGroup& group) {
  add_text(bytes, group.name);
  add_id(bytes, group.last);
  add_length(bytes, group.entries_read.has_value() ? static_cast<std::uint64_t>(*group.entries_read)
                                                   : kNotKnown);
  // After a partition there may be two with one id, or one whose consumer is gone: neither can be in Redis.
  std::map<StreamId, const StreamGroup::Pending*> pending;
  struct Consumer {
    std::int64_t seen_ms = 0;
    std::vector<StreamId> ids;
  };
  std::map<std::string, Consumer> consumers;
  for (const StreamGroup::Consumer& each : group.consumers)
    consumers[each.name] = {each.seen_ms, {}};
  for (const StreamGroup::Pending& each : group.pending)
    if (pending.emplace(each.id, &each).second) consumers[each.consumer].ids.push_back(each.id);
  add_length(bytes, pending.size());
  for (const auto& [id, each] : pending) {
    add_raw_id(bytes, id);
    add_little(bytes, static_cast<std::uint64_t>(each->given_ms), 8);
    add_length(bytes, static_cast<std::uint64_t>(each->count));
  }
  add_length(bytes, consumers.size());
  for (const auto& [name, consumer] : consumers) {
    add_text(bytes, name);
    add_little(bytes, static_cast<std::uint64_t>(consumer.seen_ms), 8);
    add_length(bytes, consumer.ids.size());
    for (const StreamId& id : consumer.ids) add_raw_id(bytes, id);
  }
}

// Moves the pending entries of one consumer into the group.
void read_owned(Reader& reader, const std::string& name, StreamGroup& group,
                std::map<StreamId, StreamGroup::Pending>& pending) {
  for (std::uint64_t ids = reader.length(); ids > 0 && !reader.is_broken(); --ids) {
    const auto found = pending.find(read_raw_id(reader));
    if (found == pending.end() || !reader.keep(name.size())) return reader.give_up();
    found->second.consumer = name;
    group.pending.push_back(found->second);
    pending.erase(found);
  }
}

// Each has to be a consumer's.
void read_consumers(Reader& reader, StreamVersion version, StreamGroup& group,
                    std::map<StreamId, StreamGroup::Pending>& pending) {
  std::set<std::string> names;
  for (std::uint64_t consumers = reader.length(); consumers > 0 && !reader.is_broken();
       --consumers) {
    const std::string name = reader.text();
    if (!names.insert(name).second) reader.give_up();
    group.consumers.push_back({name, read_time(reader)});
    if (version >= StreamVersion::kThird) reader.little(8);  // -1: it was never active
    read_owned(reader, name, group, pending);
  }
  if (version >= StreamVersion::kFifth) {
    // Released entries have no owner. XPENDING of Redis shows an empty name for them.
    if (!pending.empty() && !names.contains("")) group.consumers.emplace_back();
    read_owned(reader, "", group, pending);
  }
  if (!pending.empty()) reader.give_up();
}

// How many entries were ever added up to this one, as far as it can be told of a stream from which none was deleted.
std::optional<std::int64_t> place_of_id(const Stream& stream, const StreamId& id) {
  if (stream.entries.empty() || id < stream.entries.front().id) return 0;
  if (id == stream.last) return stream.added;
  return id == stream.entries.front().id ? std::optional<std::int64_t>(1) : std::nullopt;
}

StreamGroup read_group(Reader& reader, StreamVersion version, const Stream& stream) {
  StreamGroup group;
  group.name = reader.text();
  group.last = read_id(reader);
  if (version == StreamVersion::kFirst) {
    group.entries_read = place_of_id(stream, group.last);
  } else if (const std::uint64_t read = reader.length(); read != kNotKnown) {
    if (read > static_cast<std::uint64_t>(kLatestMs)) reader.give_up();
    group.entries_read = static_cast<std::int64_t>(read);
  }
  std::map<StreamId, StreamGroup::Pending> pending;
  for (std::uint64_t left = reader.length(); left > 0 && !reader.is_broken(); --left) {
    const StreamId id = read_raw_id(reader);
    const std::int64_t given_ms = read_time(reader);
    const std::int64_t count = reader.count();
    if (!reader.keep(0) ||
        !pending.emplace(id, StreamGroup::Pending{id, "", given_ms, count}).second)
      reader.give_up();
  }
  read_consumers(reader, version, group, pending);
  std::sort(group.pending.begin(), group.pending.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  return group;
}

// What XADD IDMP remembers for a while, to drop duplicates. Nodes do not have that option.
void skip_producers(Reader& reader) {
  reader.length();  // for how long
  reader.length();  // how many
  for (std::uint64_t left = reader.length(); left > 0 && !reader.is_broken(); --left) {
    reader.text();
    for (std::uint64_t ids = reader.length(); ids > 0 && !reader.is_broken(); --ids) {
      reader.text();
      read_id(reader);
    }
  }
  reader.length();  // two statistics
  reader.length();
}

}  // namespace

std::uint64_t add_stream_packs(std::string& packs, const std::vector<StreamEntry>& entries) {
  std::uint64_t count = 0;
  for (std::size_t at = 0; at < entries.size(); ++count) {
    const StreamId first = entries[at].id;
    Listpack pack;
    std::int64_t here = 0;
    while (at < entries.size() && here < static_cast<std::int64_t>(kEntriesAtOnce) &&
           pack.size() < kBytesAtOnce) {
      add_entry(pack, entries[at++], first);
      ++here;
    }
    Listpack
        head;  // how many there are and were deleted, and which fields most have: each names its own
    for (const std::int64_t number : {here, std::int64_t{0}, std::int64_t{0}, std::int64_t{0}})
      head.add_number(number);
    head.append(pack);
    std::string id;
    add_raw_id(id, first);
    add_text(packs, id);
    add_text(packs, head.take());
  }
  return count;
}

void add_stream(std::string& bytes, const Stream& stream) {
  std::string packs;
  add_length(bytes, add_stream_packs(packs, stream.entries));
  bytes.append(packs);
  add_stream_end(bytes, stream, stream.entries.size(),
                 stream.entries.empty() ? StreamId{} : stream.entries.front().id);
}

void add_stream_end(std::string& bytes, const Stream& stream, std::uint64_t length,
                    const StreamId& first) {
  add_length(bytes, length);
  add_id(bytes, stream.last);
  add_id(bytes, first);
  add_id(bytes, stream.deleted);
  add_length(bytes, static_cast<std::uint64_t>(stream.added));
  add_length(bytes, stream.groups.size());
  for (const StreamGroup& group : stream.groups) add_group(bytes, group);
}

Stream read_stream(Reader& reader, StreamVersion version) {
  Stream stream;
  stream.entries = read_entries(reader);
  if (reader.length() != stream.entries.size()) reader.give_up();
  stream.last = read_id(reader);
  stream.added = static_cast<std::int64_t>(stream.entries.size());
  if (version != StreamVersion::kFirst) {
    read_id(reader);  // the first one: it is known
    stream.deleted = read_id(reader);
    stream.added = reader.count();
  }
  const bool is_consistent = stream.entries.empty() || stream.entries.back().id <= stream.last;
  if (!is_consistent || stream.added < static_cast<std::int64_t>(stream.entries.size()))
    reader.give_up();
  std::set<std::string> names;
  for (std::uint64_t groups = reader.length(); groups > 0 && !reader.is_broken(); --groups) {
    stream.groups.push_back(read_group(reader, version, stream));
    if (!names.insert(stream.groups.back().name).second) reader.give_up();
  }
  if (version >= StreamVersion::kFourth) skip_producers(reader);
  return stream;
}

}  // namespace kv::rdb

// Streams, whose entries have the one field f.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

std::string id_of(std::int64_t id) { return absl::StrCat("0-", id); }

std::int64_t id_in(const std::string& word) { return number(word.substr(word.find('-') + 1)); }

Words entries_after(const Stream& stream, std::int64_t after) {
  Words entries;
  for (const auto& [id, text] : stream.entries)
    if (id > after) entries.push_back(listed({id_of(id), listed({"f", text})}));
  return entries;
}

Stream& existing_stream(Keyspace& keys, const std::string& key) {
  Value* value = keys.find(key, Type::kStream);
  if (value == nullptr) throw Unfit("no such key");
  return value->stream;
}

Stream& stream_with_group(Keyspace& keys, const std::string& key) {
  Stream& stream = existing_stream(keys, key);
  if (!stream.given.has_value()) throw Unfit("no such group");
  return stream;
}

std::string read_stream(const Call& call) {
  const Words& args = call.args;
  if (args[0] == "XREAD") {  // STREAMS, two keys and two ids
    Words shown;
    for (std::size_t i = 2; i < 4; ++i) {
      const Words entries =
          entries_after(call.keys.copy_of(args[i], Type::kStream).stream, id_in(args[i + 2]));
      if (!entries.empty()) shown.push_back(listed({args[i], listed(entries)}));
    }
    return shown.empty() ? kNil : listed(shown);
  }
  Words entries = entries_after(call.keys.copy_of(args[1], Type::kStream).stream, 0);
  if (args[0] == "XREVRANGE") std::reverse(entries.begin(), entries.end());
  return args[0] == "XLEN" ? absl::StrCat(entries.size()) : listed(entries);
}

// XINFO STREAM. Its other fields are estimates, or follow from what the model does not keep.
std::string describe_stream(const Call& call) {
  const Stream& stream = existing_stream(call.keys, call.args[2]);
  const Words entries = entries_after(stream, 0);
  const Items known{{"length", absl::StrCat(entries.size())},
                    {"last-generated-id", id_of(stream.last)},
                    {"groups", one_if(stream.given.has_value())},
                    {"first-entry", entries.empty() ? kNil : entries.front()},
                    {"last-entry", entries.empty() ? kNil : entries.back()}};
  Words fields = items_in(call.told);
  for (const auto& [name, text] : known) {
    const auto found = std::find(fields.begin(), fields.end(), name);
    if (fields.end() - found > 1)
      found[1] = text;
    else
      fields.insert(fields.end(), {name, text});
  }
  return listed(fields);
}

// As MAXLEN or MINID says. Answers how many have gone.
std::string trim(Stream& stream, const Words& args) {
  auto& entries = stream.entries;
  const std::size_t before = entries.size();
  if (has_word(args, "MINID"))
    entries.erase(entries.begin(), entries.lower_bound(id_in(behind(args, "MINID"))));
  while (has_word(args, "MAXLEN") && entries.size() > std::stoul(behind(args, "MAXLEN")))
    entries.erase(entries.begin());
  return absl::StrCat(before - entries.size());
}

std::string add_entry(const Call& call) {
  const Words& args = call.args;
  if (args[2] == "NOMKSTREAM" && !call.keys.values.contains(args[1])) return kNil;
  Stream& stream = call.keys.make(args[1], Type::kStream).stream;
  ++stream.last;
  if (const std::int64_t suffix = call.keys.id_suffix; suffix != 0)
    stream.last += (suffix + kIdSuffixes - stream.last % kIdSuffixes) % kIdSuffixes;
  stream.entries[stream.last] = args.back();
  trim(stream, args);
  return id_of(stream.last);
}

std::string remove_entries(const Call& call) {
  const Words& args = call.args;
  Value* value = call.keys.find(args[1], Type::kStream);
  if (value == nullptr) return "0";
  Stream& stream = value->stream;
  if (args[0] == "XTRIM") return trim(stream, args);
  const std::int64_t id = id_in(args.back());
  return absl::StrCat(args[0] == "XACK" ? stream.pending.erase(id) : stream.entries.erase(id));
}

std::string set_last_id(const Call& call) {
  Stream& stream = existing_stream(call.keys, call.args[1]);
  const std::int64_t id = id_in(call.args[2]);
  if (stream.entries.upper_bound(id) != stream.entries.end()) throw Unfit("below an entry");
  stream.last = id;
  return kOk;
}

std::string change_group(const Call& call) {
  const Words& args = call.args;
  if (args[1] == "CREATE") {
    Stream& stream = call.keys.make(args[2], Type::kStream).stream;
    if (stream.given.has_value()) throw Unfit("there is such a group");
    stream.given = 0;
    return kOk;
  }
  if (args[1] == "DESTROY") {
    Stream& stream = existing_stream(call.keys, args[2]);
    stream.pending.clear();
    return one_if(std::exchange(stream.given, std::nullopt).has_value());
  }
  Stream& stream = stream_with_group(call.keys, args[2]);
  if (args[1] == "DELCONSUMER")
    return absl::StrCat(
        std::erase_if(stream.pending, [&](const auto& entry) { return entry.second == args[4]; }));
  stream.given = id_in(args[4]);
  return kOk;
}

// One new entry.
std::string read_group(const Call& call) {
  const std::string& key = behind(call.args, "STREAMS");
  Stream& stream = stream_with_group(call.keys, key);
  const Words entries = entries_after(stream, *stream.given);
  if (entries.empty()) return kNil;
  stream.given = stream.entries.upper_bound(*stream.given)->first;
  stream.pending[*stream.given] = call.args[3];
  return listed({listed({key, listed({entries[0]})})});
}

std::string show_pending(const Call& call) {
  const auto& pending = stream_with_group(call.keys, call.args[1]).pending;
  if (pending.empty()) return listed({"0", kNil, kNil, kNil});
  std::map<std::string, int> counts;
  for (const auto& [id, consumer] : pending) ++counts[consumer];
  Words consumers;
  consumers.reserve(counts.size());
  for (const auto& [name, count] : counts) consumers.push_back(listed({name, absl::StrCat(count)}));
  return listed({absl::StrCat(pending.size()), id_of(pending.begin()->first),
                 id_of(pending.rbegin()->first), listed(consumers)});
}

// However briefly they were idle, and with JUSTID. XCLAIM names one entry; XAUTOCLAIM takes all.
std::string claim(const Call& call) {
  const Words& args = call.args;
  Stream& stream = stream_with_group(call.keys, args[1]);
  Words claimed;
  Words deleted;
  for (auto& [id, consumer] : stream.pending) {
    if (args[0] == "XCLAIM" && id != id_in(args[5])) continue;
    consumer = args[3];
    (stream.entries.contains(id) ? claimed : deleted).push_back(id_of(id));
  }
  for (const std::string& id : deleted) stream.pending.erase(id_in(id));
  return args[0] == "XCLAIM" ? listed(claimed) : listed({"0-0", listed(claimed), listed(deleted)});
}

}  // namespace

std::vector<Family> stream_commands() {
  return {{read_stream, "XLEN XRANGE XREAD XREVRANGE"},
          {describe_stream, "XINFO"},
          {add_entry, "", "XADD"},
          {remove_entries, "", "XACK XDEL XTRIM"},
          {set_last_id, "", "XSETID"},
          {change_group, "", "XGROUP"},
          {read_group, "", "XREADGROUP"},
          {show_pending, "XPENDING"},
          {claim, "", "XAUTOCLAIM XCLAIM"}};
}

}  // namespace kv::check::model

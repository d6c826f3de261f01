#include "client/cli/commands/migrate/key_copy.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <algorithm>
#include <map>
#include <set>
#include "proto/shared/rdb/payload.h"

namespace kv::cli::migrate {
namespace {

using rdb::Type;
using AddCommand = std::function<void(Words)>;

constexpr std::size_t kItemWeight = 64;

std::string id_text(const rdb::StreamId& id) { return absl::StrCat(id.ms, "-", id.number); }

void add_elements(const std::string& key, const rdb::Value& value, const AddCommand& add) {
  constexpr std::size_t kCommandWeight = 64 << 10;
  const bool is_hash = value.type == Type::kHash;
  const Words head{is_hash                     ? "HSET"
                   : value.type == Type::kList ? "RPUSH"
                   : value.type == Type::kSet  ? "SADD"
                                               : "ZADD",
                   key};
  Words words = head;
  std::size_t weight = 0;
  for (std::size_t i = 0; i < value.items.size(); ++i) {
    if (!value.scores.empty()) words.push_back(absl::StrFormat("%.17g", value.scores[i]));
    words.push_back(value.items[i]);
    weight += kItemWeight + value.items[i].size();
    if ((is_hash && i % 2 == 0) || (weight < kCommandWeight && i + 1 < value.items.size()))
      continue;
    add(std::exchange(words, head));
    weight = 0;
  }
  for (std::size_t i = 0; i < value.expires_ms.size(); ++i)
    if (value.expires_ms[i] != 0)
      add({"HPEXPIREAT", key, absl::StrCat(value.expires_ms[i]), "FIELDS", "1",
           value.items[2 * i]});
}

void add_group(const std::string& key, const rdb::StreamGroup& group, const AddCommand& add) {
  add({"XGROUP", "CREATE", key, group.name, id_text(group.last), "MKSTREAM", "ENTRIESREAD",
       absl::StrCat(group.entries_read.value_or(-1))});
  for (const auto& each : group.consumers)
    add({"XGROUP", "CREATECONSUMER", key, group.name, each.name});
  for (const auto& each : group.pending)
    add({"XCLAIM", key, group.name, each.consumer, "0", id_text(each.id), "TIME",
         absl::StrCat(each.given_ms), "RETRYCOUNT", absl::StrCat(each.count), "FORCE", "JUSTID"});
}

// XCLAIM needs the entry, so one that is pending but deleted is added for a moment.
void add_stream(const std::string& key, const rdb::Stream& stream, const AddCommand& add) {
  const Words placeholder{"", ""};
  std::map<rdb::StreamId, const Words*> entries;
  for (const rdb::StreamEntry& entry : stream.entries) entries.emplace(entry.id, &entry.fields);
  for (const rdb::StreamGroup& group : stream.groups)
    for (const auto& each : group.pending) entries.emplace(each.id, &placeholder);
  for (const auto& [id, fields] : entries) {
    Words words{"XADD", key, id_text(id)};
    words.insert(words.end(), fields->begin(), fields->end());
    add(std::move(words));
  }
  for (const rdb::StreamGroup& group : stream.groups) add_group(key, group, add);
  for (const auto& [id, fields] : entries)
    if (fields == &placeholder && id <= stream.deleted) add({"XDEL", key, id_text(id)});
  add({"XTRIM", key, "MAXLEN", absl::StrCat(stream.entries.size())});
  add({"XSETID", key, id_text(stream.last), "ENTRIESADDED", absl::StrCat(stream.added),
       "MAXDELETEDID", id_text(stream.deleted)});
}

// A byte for each register, whatever the encoding and the cached count. Empty: no HyperLogLog.
std::string registers_of(const std::string& text) {
  constexpr std::size_t kHeader = 16;
  constexpr std::size_t kRegisters = 1 << 14;
  if (!text.starts_with("HYLL") || text.size() <= kHeader) return "";
  const auto byte = [&](std::size_t at) -> unsigned {
    return static_cast<unsigned char>(text[at]);
  };
  std::string registers;
  if (text[4] == 0 && text.size() == kHeader + kRegisters * 6 / 8)
    for (std::size_t bit = 8 * kHeader; bit < 8 * text.size(); bit += 6)
      registers.push_back(
          static_cast<char>((byte(bit / 8) | byte(bit / 8 + 1) << 8) >> bit % 8 & 63));
  for (std::size_t at = kHeader; text[4] == 1 && at < text.size(); ++at) {
    const unsigned run = byte(at);
    if (run >= 128)
      registers.append((run & 3) + 1, static_cast<char>((run >> 2 & 31) + 1));
    else
      registers.append((run < 64 ? run : (run & 63) << 8 | byte(++at)) + 1, '\0');
    if (registers.size() > kRegisters) break;
  }
  return registers.size() == kRegisters ? registers : "";
}

// Sorts what has no order, and drops what has expired.
void normalise(KeyCopy& copy, std::int64_t now_ms) {
  const auto is_over = [&](std::int64_t ms) { return ms != 0 && ms <= now_ms; };
  copy.expires_ms = std::min(copy.expires_ms, rdb::kLatestMs);
  if (is_over(copy.expires_ms)) copy.value.reset();
  if (!copy.value.has_value()) return;
  rdb::Value& value = *copy.value;
  if (value.type != Type::kHash && value.type != Type::kSet && value.type != Type::kSortedSet)
    return;
  const std::size_t width = value.type == Type::kHash ? 2 : 1;
  value.expires_ms.resize(value.items.size() / width);
  std::vector<std::size_t> order;
  for (std::size_t i = 0; i < value.expires_ms.size(); ++i)
    if (!is_over(value.expires_ms[i])) order.push_back(i);
  std::sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
    return value.items[a * width] < value.items[b * width];
  });
  rdb::Value sorted{value.type};
  for (const std::size_t i : order) {
    for (std::size_t j = 0; j < width; ++j)
      sorted.items.push_back(std::move(value.items[i * width + j]));
    if (!value.scores.empty()) sorted.scores.push_back(value.scores[i]);
    sorted.expires_ms.push_back(value.expires_ms[i]);
  }
  value = std::move(sorted);
  if (order.empty()) copy.value.reset();
}

std::set<Words> facts_of_groups(const rdb::Stream& stream) {
  std::set<Words> facts;
  for (const rdb::StreamGroup& group : stream.groups) {
    facts.insert({group.name, id_text(group.last)});
    for (const auto& each : group.pending)
      facts.insert({group.name, id_text(each.id), each.consumer});
  }
  return facts;
}

bool have_same_items(const rdb::Value& a, const rdb::Value& b) {
  if (a.items == b.items) return true;
  const std::string registers = a.type == Type::kString ? registers_of(a.items[0]) : "";
  return !registers.empty() && registers == registers_of(b.items[0]);
}

}  // namespace

std::string describe(const KeyId& key) {
  constexpr std::size_t kShown = 4096;
  return absl::StrCat("db ", key.database, " \"", absl::CHexEscape(key.name.substr(0, kShown)),
                      key.name.size() > kShown ? "\"..." : "\"");
}

std::size_t weight_of(const KeyCopy& copy) {
  std::size_t weight = kItemWeight + copy.key.name.size();
  if (!copy.value.has_value()) return weight;
  for (const std::string& item : copy.value->items) weight += kItemWeight + item.size();
  for (const rdb::StreamEntry& entry : copy.value->stream.entries)
    for (const std::string& item : entry.fields) weight += kItemWeight + item.size();
  for (const rdb::StreamGroup& group : copy.value->stream.groups)
    weight += 2 * kItemWeight * (1 + group.consumers.size() + group.pending.size());
  return weight;
}

Words as_one_command(const KeyCopy& copy) {
  // Some versions of Redis have saved empty collections.
  if (!copy.value.has_value() || (copy.value->type != Type::kStream && copy.value->items.empty()))
    return {"DEL", copy.key.name};
  return {"RESTORE", copy.key.name, absl::StrCat(copy.expires_ms), rdb::to_payload(*copy.value),
          "REPLACE", "ABSTTL"};
}

void as_many_commands(const KeyCopy& copy, const AddCommand& add) {
  const std::string& key = copy.key.name;
  add({"DEL", key});
  if (copy.value->type == Type::kStream)
    add_stream(key, copy.value->stream, add);
  else
    add_elements(key, *copy.value, add);
  if (copy.expires_ms != 0) add({"PEXPIREAT", key, absl::StrCat(copy.expires_ms)});
}

std::string difference(KeyCopy source, KeyCopy target, std::int64_t now_ms,
                       std::int64_t tolerance_ms) {
  if (!source.error.empty()) return source.error;
  if (!target.error.empty()) return target.error;
  normalise(source, now_ms);
  normalise(target, now_ms);
  if (!source.value.has_value()) return target.value.has_value() ? "only Dunlin has it" : "";
  if (!target.value.has_value()) return "only the source has it";
  const rdb::Value& a = *source.value;
  const rdb::Value& b = *target.value;
  if (a.type != b.type) return "the types differ";
  if (!have_same_items(a, b) || a.stream.entries != b.stream.entries) return "the values differ";
  if (a.scores != b.scores) return "the scores differ";
  if (a.stream.last != b.stream.last) return "the last ids differ";
  if (facts_of_groups(a.stream) != facts_of_groups(b.stream)) return "the consumer groups differ";
  if (a.expires_ms != b.expires_ms) return "the TTLs of fields differ";
  return std::abs(source.expires_ms - target.expires_ms) > tolerance_ms ? "the TTLs differ" : "";
}

}  // namespace kv::cli::migrate

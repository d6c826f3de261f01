// Streams, but for their groups (stream_groups.cc).
#include <algorithm>
#include <optional>
#include <utility>

#include "node/redis/streams/stream.h"
#include "node/redis/streams/stream_group.h"
#include "node/redis/streams/stream_reader.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

// ---- Trimming -----------------------------------------------------------------------------------------------------------

struct Trim {
  enum class By { kNothing, kLength, kId };
  By by = By::kNothing;
  std::int64_t length = 0;
  StreamId first{};
  bool is_about = false;               // ~
  std::optional<std::int64_t> most{};  // entries that may go; 0: any number
};

// MAXLEN, MINID or LIMIT at args[at], which it moves behind them. An error; null: read; kStatus: it is another word.
RedisReply read_trim_word(const Args& args, std::size_t& at, Trim& trim) {
  const std::size_t more = args.size() - at - 1;
  const bool is_length = is_word(args[at], "MAXLEN");
  if (more > 0 && (is_length || is_word(args[at], "MINID"))) {
    if (trim.by != Trim::By::kNothing)
      return RedisReply::error(
          "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    trim.is_about = more > 1 && args[at + 1] == "~";
    if (more > 1 && (trim.is_about || args[at + 1] == "=")) ++at;
    const std::string& limit = args[at + 1];
    if (is_length) {
      const auto length = to_number(limit);
      if (!length.has_value()) return not_a_number();
      if (*length < 0) return RedisReply::error("ERR The MAXLEN argument must be >= 0.");
      trim.length = *length;
    } else {
      const auto id = to_id(limit);
      if (!id.has_value()) return not_an_id();
      trim.first = *id;
    }
    trim.by = is_length ? Trim::By::kLength : Trim::By::kId;
    at += 2;
    return {};
  }
  if (more > 0 && is_word(args[at], "LIMIT")) {
    const auto most = to_number(args[at + 1]);
    if (!most.has_value()) return not_a_number();
    if (*most < 0) return RedisReply::error("ERR The LIMIT argument must be >= 0.");
    trim.most = *most;
    at += 2;
    return {};
  }
  return {Kind::kStatus};
}

RedisReply check(const Trim& trim) {
  if (trim.most.value_or(0) != 0 && trim.by == Trim::By::kNothing)
    return RedisReply::error(
        "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
  if (trim.most.has_value() && !trim.is_about)
    return RedisReply::error("ERR syntax error, LIMIT cannot be used without the special ~ option");
  return {};
}

// Redis keeps a hundred entries together, and with ~ only whole hundreds go: so most additions cost nothing more. As many as are whole
// among the first `count`.
std::size_t whole_hundreds(std::int64_t length, std::int64_t added, std::size_t count) {
  if (count >= static_cast<std::size_t>(length)) return static_cast<std::size_t>(length);
  const std::int64_t gone = std::max<std::int64_t>(added - length, 0);
  return count - std::min(count, (static_cast<std::size_t>(gone) + count) % 100);
}
std::size_t whole_hundreds(Stream& stream, std::size_t count) {
  const std::int64_t length = stream.length();
  return whole_hundreds(length, stream.summary().added, count);
}

// By the summary alone, which need not be checked against the entries while nothing goes.
bool is_about_short_enough(const StreamSummary& summary, const Trim& trim) {
  if (!trim.is_about || trim.by != Trim::By::kLength || !summary.length.has_value()) return false;
  const std::int64_t excess = *summary.length - trim.length;
  return excess <= 0 ||
         whole_hundreds(*summary.length, summary.added, static_cast<std::size_t>(excess)) == 0;
}

// Returns how many have gone.
std::size_t trim_to(Stream& stream, const Trim& trim) {
  constexpr std::int64_t kMostAtOnce = 10'000;
  if (trim.by == Trim::By::kNothing || is_about_short_enough(stream.summary(), trim)) return 0;
  const std::int64_t most = trim.most.value_or(trim.is_about ? kMostAtOnce : 0);
  std::size_t count = most == 0 ? kNoLimit : static_cast<std::size_t>(most);
  if (trim.by == Trim::By::kLength) {
    const std::int64_t length = stream.length();
    if (length <= trim.length) return 0;
    count = std::min(count, static_cast<std::size_t>(length - trim.length));
  } else if (stream.first() >= trim.first) {
    return 0;
  }
  if (trim.is_about) count = whole_hundreds(stream, count);
  if (count == 0) return 0;
  std::vector<StreamEntry> gone = trim.by == Trim::By::kLength ? stream.next({}, count, false)
                                                               : stream.before(trim.first, count);
  if (trim.is_about) gone.resize(whole_hundreds(stream, gone.size()));
  if (!gone.empty()) stream.remove_first(gone);
  return gone.size();
}

// ---- Changes --------------------------------------------------------------------------------------------------------------

struct Addition {
  bool only_present = false;
  std::optional<StreamId> id{};  // none: the time
  bool is_numbered = true;       // else the number is to be found
  Trim trim{};
  std::size_t fields = 0;  // where they begin
};

RedisReply read_addition(const Args& args, Addition& addition) {
  std::size_t at = 2;
  while (at < args.size() && args[at] != "*") {
    RedisReply read = read_trim_word(args, at, addition.trim);
    if (read.is_error()) return read;
    if (read.is_null()) continue;
    if (is_word(args[at], "NOMKSTREAM")) {
      addition.only_present = true;
      ++at;
      continue;
    }
    const std::string& id = args[at];
    addition.is_numbered = !id.ends_with("-*");
    addition.id = to_id(addition.is_numbered ? id : id.substr(0, id.size() - 2));
    if (!addition.id.has_value()) return not_an_id();
    break;
  }
  addition.fields = at + 1;
  return check(addition.trim);
}

// Greater than all before it; none: there can be no such id.
std::optional<StreamId> next_id(const Addition& addition, const StreamId& last, const Key& key) {
  if (!addition.id.has_value()) {
    const std::uint64_t ms = std::max(static_cast<std::uint64_t>(key.view().now().ms), last.ms);
    const auto id = first_after(last, ms, key.region());
    return id.has_value() || ms == kMostNumber ? id : first_after(last, ms + 1, key.region());
  }
  if (addition.is_numbered) return *addition.id > last ? addition.id : std::nullopt;
  return first_after(last, addition.id->ms, key.region());
}

RedisReply xadd(Call& call) {
  const Args& args = call.args;
  Addition addition;
  if (RedisReply error = read_addition(args, addition); error.is_error()) return error;
  if (args.size() < addition.fields + 2 || (args.size() - addition.fields) % 2 != 0)
    return wrong_number_of_arguments(args[0]);
  if (addition.id.has_value() && addition.is_numbered && addition.id->is_zero())
    return RedisReply::error("ERR The ID specified in XADD must be greater than 0-0");
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  if (addition.only_present && call.key.view().type() == KeyType::kNone) return {};
  Stream stream(call.key);
  if (stream.summary().last == kLastId)
    return RedisReply::error(
        "ERR The stream has exhausted the last possible ID, unable to add more items");
  const auto id = next_id(addition, stream.summary().last, call.key);
  if (!id.has_value())
    return RedisReply::error(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item");
  stream.add(*id, to_content(args.data() + addition.fields, args.data() + args.size()));
  trim_to(stream, addition.trim);
  stream.save();
  return reply_of(*id);
}

RedisReply xtrim(Call& call) {
  Trim trim;
  for (std::size_t at = 2; at < call.args.size();) {
    RedisReply read = read_trim_word(call.args, at, trim);
    if (read.is_error()) return read;
    if (!read.is_null()) return syntax_error();
  }
  if (RedisReply error = check(trim); error.is_error()) return error;
  if (trim.by == Trim::By::kNothing)
    return RedisReply::error("ERR syntax error, XTRIM must be called with a trimming strategy");
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  Stream stream(call.key);
  const std::size_t gone = trim_to(stream, trim);
  if (gone > 0) stream.save();
  return reply_of_count(gone);
}

RedisReply xdel(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(0);
  const auto ids = to_ids(call.args, 2);
  if (!ids.has_value()) return not_an_id();
  Stream stream(call.key);
  std::vector<StreamEntry> gone;
  for (const StreamId& id : *ids)
    for (StreamEntry& entry : stream.with_id(id)) gone.push_back(std::move(entry));
  if (gone.empty()) return RedisReply::of(0);
  stream.remove(gone);
  stream.change().deleted = std::max(stream.summary().deleted, gone.back().id);
  stream.save();
  return reply_of_count(gone.size());
}

RedisReply xsetid(Call& call) {
  const Args& args = call.args;
  const auto id = to_id(args[2]);
  if (!id.has_value()) return not_an_id();
  std::optional<std::int64_t> added;
  StreamId deleted;
  for (std::size_t at = 3; at < args.size(); at += 2) {
    if (at + 1 == args.size()) return syntax_error();
    if (is_word(args[at], "ENTRIESADDED")) {
      added = to_number(args[at + 1]);
      if (!added.has_value()) return not_a_number();
      if (*added < 0) return RedisReply::error("ERR entries_added must be positive");
    } else if (is_word(args[at], "MAXDELETEDID")) {
      const auto given = to_id(args[at + 1]);
      if (!given.has_value()) return not_an_id();
      if (*id < *given)
        return RedisReply::error(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      deleted = *given;
    } else {
      return syntax_error();
    }
  }
  if (call.key.view().type() == KeyType::kNone) return RedisReply::error("ERR no such key");
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  Stream stream(call.key);
  if (const std::int64_t length = stream.length(); length > 0) {
    const auto last = stream.in({}, kLastId, 1, true);
    if (!last.empty() && *id < last.front().id)
      return RedisReply::error(
          "ERR The ID specified in XSETID is smaller than the target stream top item");
    if (added.has_value() && length > *added)
      return RedisReply::error(
          "ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  StreamSummary& summary = stream.change();
  summary.last = *id;
  if (added.has_value()) summary.added = *added;
  if (!deleted.is_zero()) summary.deleted = deleted;
  stream.save();
  return RedisReply::ok();
}

// ---- Reads ------------------------------------------------------------------------------------------------------------------

RedisReply xlen(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  return RedisReply::of(Stream(call.key).length());
}

RedisReply range(Call& call, bool from_end) {
  const Args& args = call.args;
  IdLimit first = to_first_id(args[from_end ? 3 : 2]);
  if (first.error.is_error()) return std::move(first.error);
  IdLimit last = to_last_id(args[from_end ? 2 : 3]);
  if (last.error.is_error()) return std::move(last.error);
  std::size_t count = kNoLimit;
  for (std::size_t at = 4; at < args.size(); at += 2) {
    if (at + 1 == args.size() || !is_word(args[at], "COUNT")) return syntax_error();
    const auto number = to_number(args[at + 1]);
    if (!number.has_value()) return not_a_number();
    count = static_cast<std::size_t>(std::max<std::int64_t>(*number, 0));
  }
  if (call.key.view().type() == KeyType::kNone) return RedisReply::list(Kind::kArray, {});
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  if (count == 0) return no_array();
  return reply_of(Stream(call.key).in(first.id, last.id, count, from_end));
}
RedisReply xrange(Call& call) { return range(call, false); }
RedisReply xrevrange(Call& call) { return range(call, true); }

// For a StreamReader: what it has not been given, and then its new progress.
RedisReply read_on(Key& key, const StreamId& id, std::string_view progress, std::size_t count) {
  Stream stream(key);
  StreamGroup reader = StreamGroup::of_reader(key, progress);
  if (progress.empty()) reader.set(id, std::nullopt, stream.summary());
  const std::vector<StreamEntry> entries = reader.next(stream, count);
  reader.note_given(stream, entries, entries.size() < count);
  RedisReply reply = reply_of(entries);
  reply.items.push_back(RedisReply::of(reader.progress()));
  return reply;
}

// After an id; $ is the last one. Null: there is nothing.
RedisReply read_stream(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  const std::string_view given = call.args[2];
  const std::size_t end = given.find(kProgress);
  const auto id = given == "$" ? std::optional(kLastId) : to_id(given.substr(0, end));
  const std::int64_t wanted = to_number(call.args[3]).value_or(0);
  const std::size_t count = wanted == 0 ? kNoLimit : static_cast<std::size_t>(wanted);
  if (!id.has_value()) return not_an_id();
  if (end != std::string_view::npos) return read_on(call.key, *id, given.substr(end + 1), count);
  const auto from = after(*id);
  if (!from.has_value() || call.key.view().type() == KeyType::kNone) return {};
  const auto entries = Stream(call.key).in(*from, kLastId, count);
  return entries.empty() ? RedisReply{} : reply_of(entries);
}

RedisReply last_id(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  return reply_of(Stream(call.key).summary().last);
}

}  // namespace

std::vector<Command> stream_commands() {
  return {
      {"XADD", -5, kWrite, xadd},
      {"XTRIM", -4, kWrite | kFreesSpace, xtrim},
      {"XDEL", -3, kWrite | kFreesSpace, xdel},
      {"XSETID", -3, kWrite, xsetid},
      {"XLEN", 2, kRead, xlen},
      {"XRANGE", -4, kRead, xrange},
      {"XREVRANGE", -4, kRead, xrevrange},
      {kReadStream, 4, kPrimaryRead, read_stream},
      {kLastStreamId, 2, kPrimaryRead, last_id},
  };
}

}  // namespace kv::redis

#include "client/cli/commands/export/rdb_streams.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>

#include "proto/shared/rdb/payload.h"
#include "proto/shared/rdb/stream_codec.h"

namespace kv::cli {
namespace {

// The limits of one reply.
constexpr std::uint64_t kStreamPageBytes = 4 << 20;
constexpr std::uint64_t kStreamPageItems = 1000;
constexpr std::size_t kStreamsInPage = 100;

migrate::Fatal unreadable_stream(const std::string& key, const std::string& why) {
  return {kRefused, absl::StrCat("cannot read the stream \"", absl::CHexEscape(key), "\": ", why)};
}

const migrate::Reply& reply_item(const migrate::Reply& reply, std::size_t index) {
  if (index >= reply.items.size())
    throw migrate::Fatal(kRefused, "a node's description of a stream is incomplete");
  return reply.items[index];
}

// Returns a value of a reply that alternates between names and values.
const migrate::Reply& reply_field(const migrate::Reply& reply, const char* name) {
  std::size_t index = 0;
  while (reply_item(reply, index).text != name) index += 2;
  return reply_item(reply, index + 1);
}

rdb::StreamId stream_id_in(const migrate::Reply& reply) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(reply.text, '-');
  rdb::StreamId id;
  if (!absl::SimpleAtoi(parts.first, &id.ms) || !absl::SimpleAtoi(parts.second, &id.number))
    throw migrate::Fatal(kRefused, "a node has sent a malformed stream id");
  return id;
}

rdb::StreamId next_stream_id(const rdb::StreamId& id) {
  return {id.number == UINT64_MAX ? id.ms + 1 : id.ms, id.number + 1};
}

}  // namespace

void RdbStreams::add(const FoundStream& stream) {
  found_.add_text(stream.key);
  found_.add_number(stream.bytes);
  found_.add_number(stream.largest_record);
}

void RdbStreams::write_all() {
  migrate::Words page;
  std::uint64_t bytes = 0;
  while (!found_.is_empty()) {
    FoundStream stream{found_.take_text(), found_.take_number(), found_.take_number()};
    if (stream.bytes > kStreamPageBytes) {
      write_large(stream);
      continue;
    }
    if (bytes + stream.bytes > kStreamPageBytes || page.size() == kStreamsInPage) {
      write_small(std::exchange(page, {}));
      bytes = 0;
    }
    bytes += stream.bytes;
    page.push_back(std::move(stream.key));
  }
  if (!page.empty()) write_small(page);
}

void RdbStreams::begin_key(const std::string& key, std::int64_t expires_ms) {
  writer_.begin_key(key, rdb::ValueEncoder(rdb::Type::kStream, writer_.version()).format(),
                    expires_ms);
}

void RdbStreams::report_gone(const std::string& key) const {
  dialogue_.say(
      absl::StrCat("left out: ", migrate::describe({database_, key}),
                   ": the stream has expired, or was deleted or renamed, during the export"));
}

void RdbStreams::write_small(const migrate::Words& keys) {
  dialogue_.stop_if_interrupted();
  for (const migrate::KeyCopy& copy : server_.read(database_, keys)) {
    if (!copy.error.empty()) throw unreadable_stream(copy.key.name, copy.error);
    if (!copy.value.has_value()) {
      report_gone(copy.key.name);
      continue;
    }
    if (copy.value->type != rdb::Type::kStream)
      throw unreadable_stream(copy.key.name, "a client has replaced it meanwhile. Export again");
    std::string bytes;
    rdb::add_stream(bytes, copy.value->stream);
    begin_key(copy.key.name, copy.expires_ms);
    writer_.write(bytes);
  }
}

migrate::Reply RdbStreams::ask(const std::string& key, const migrate::Words& command) {
  dialogue_.stop_if_interrupted();
  migrate::Reply reply = server_.ask(command, database_);
  if (reply.is_error()) throw unreadable_stream(key, reply.text);
  return reply;
}

// The groups are read before the entries, so that none has advanced past an entry that the snapshot
// lacks.
void RdbStreams::write_large(const FoundStream& found) {
  const std::string& key = found.key;
  if (ask(key, {"EXISTS", key}).number == 0) return report_gone(key);
  rdb::Stream stream;
  const migrate::Reply groups = ask(key, {"XINFO", "GROUPS", key});
  for (const migrate::Reply& group : groups.items) stream.groups.push_back(read_group(key, group));
  const migrate::Reply info = ask(key, {"XINFO", "STREAM", key});
  const migrate::Reply& last = reply_field(info, "last-generated-id");
  Spool packs;
  const Entries entries = read_entries(found, last.text, packs);
  constexpr std::int64_t kNoSuchKey = -2;
  const std::int64_t expires_ms = ask(key, {"PEXPIRETIME", key}).number;
  if (expires_ms == kNoSuchKey) return report_gone(key);
  stream.last = std::max(stream_id_in(last), entries.last);
  stream.deleted = stream_id_in(reply_field(info, "max-deleted-entry-id"));
  stream.added =
      std::max(reply_field(info, "entries-added").number, static_cast<std::int64_t>(entries.count));

  begin_key(key, std::max<std::int64_t>(expires_ms, 0));
  std::string bytes;
  rdb::add_length(bytes, entries.packs);
  writer_.write(std::exchange(bytes, {}));
  while (!packs.is_empty()) writer_.write(packs.take_text());
  rdb::add_stream_end(bytes, stream, entries.count, entries.first);
  writer_.write(bytes);
}

// After a network partition, several entries may have the same id. So each page begins at the last
// id of the one before, and later entries with that id get the next free ones, as in DUMP.
RdbStreams::Entries RdbStreams::read_entries(const FoundStream& found, const std::string& last_id,
                                             Spool& packs) {
  const std::uint64_t page_size =
      std::clamp<std::uint64_t>(kStreamPageBytes / found.largest_record, 1, kStreamPageItems);
  Entries all;
  std::string from = "-";
  std::uint64_t read_at_from = 0;  // the entries with that id that have been read
  while (true) {
    const migrate::Reply page = ask(found.key, {"XRANGE", found.key, from, last_id, "COUNT",
                                                absl::StrCat(page_size + read_at_from)});
    std::vector<rdb::StreamEntry> entries;
    std::uint64_t to_skip = read_at_from;
    for (const migrate::Reply& item : page.items) {
      const migrate::Reply& id = reply_item(item, 0);
      if (id.text != from) {
        from = id.text;
        read_at_from = 0;
        to_skip = 0;
      } else if (to_skip > 0) {
        --to_skip;
        continue;
      }
      ++read_at_from;
      all.last = std::max(stream_id_in(id), next_stream_id(all.last));
      if (all.count++ == 0) all.first = all.last;
      entries.push_back({all.last, migrate::words_of(reply_item(item, 1))});
    }
    if (entries.empty()) return all;
    std::string bytes;
    all.packs += rdb::add_stream_packs(bytes, entries);
    packs.add_text(bytes);
  }
}

rdb::StreamGroup RdbStreams::read_group(const std::string& key, const migrate::Reply& info) {
  rdb::StreamGroup group{reply_field(info, "name").text,
                         stream_id_in(reply_field(info, "last-delivered-id"))};
  const migrate::Reply& entries_read = reply_field(info, "entries-read");
  if (entries_read.kind == migrate::Reply::Kind::kNumber) group.entries_read = entries_read.number;
  const migrate::Reply consumers = ask(key, {"XINFO", "CONSUMERS", key, group.name});
  for (const migrate::Reply& each : consumers.items)
    group.consumers.push_back(
        {reply_field(each, "name").text, migrate::wall_ms() - reply_field(each, "idle").number});
  for (std::string from = "-";;) {
    const migrate::Reply page =
        ask(key, {"XPENDING", key, group.name, from, "+", absl::StrCat(kStreamPageItems)});
    const std::int64_t now_ms = migrate::wall_ms();
    for (const migrate::Reply& each : page.items)
      group.pending.push_back({stream_id_in(reply_item(each, 0)), reply_item(each, 1).text,
                               now_ms - reply_item(each, 2).number, reply_item(each, 3).number});
    if (page.items.size() < kStreamPageItems) return group;
    from = "(" + reply_item(page.items.back(), 0).text;
  }
}

}  // namespace kv::cli

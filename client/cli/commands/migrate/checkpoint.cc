#include "client/cli/commands/migrate/checkpoint.h"

#include <absl/strings/str_cat.h>
#include <sstream>

namespace kv::cli::migrate {

// A row for each fact, encoded like a command.
std::string encode(const Checkpoint& checkpoint) {
  std::string bytes;
  const auto add = [&](const char* what, auto number, const std::string& name = "",
                       const std::string& detail = "") {
    add_command(bytes, {what, absl::StrCat(number), name, detail});
  };
  for (const auto& [id, shard] : checkpoint.shards) {
    add("position", shard.position.offset, shard.position.history, id);
    add("selected", shard.selected, "", id);
    add("scanned", 0, shard.scanned, id);
  }
  add("in sync", checkpoint.was_in_sync ? 1 : 0);
  add("finished", checkpoint.is_finished ? 1 : 0);
  add("writer", 0, checkpoint.writer);
  add("database map", 0, checkpoint.database_map);
  add("size guard", 0, checkpoint.size_guard);
  add("unlisted", checkpoint.rejections.unlisted);
  for (const std::uint64_t database : checkpoint.databases) add("database", database);
  for (const std::string& name : checkpoint.libraries) add("library", 0, name);
  for (const auto& [key, why] : checkpoint.rejections.keys) add("key", key.database, key.name, why);
  for (const auto& [what, why] : checkpoint.rejections.others) add("other", 0, what, why);
  return bytes;
}

Checkpoint decode_checkpoint(const std::string& bytes) try {
  Checkpoint checkpoint;
  for (std::stringbuf rows(bytes); rows.in_avail() > 0;) {
    const Words row = words_of(read_reply(rows));
    if (row.size() != 4) return {};
    const auto number = static_cast<std::uint64_t>(number_in(row[1]));
    if (row[0] == "position") checkpoint.shards[row[3]].position = {row[2], number_in(row[1])};
    if (row[0] == "selected") checkpoint.shards[row[3]].selected = number;
    if (row[0] == "in sync") checkpoint.was_in_sync = number != 0;
    if (row[0] == "finished") checkpoint.is_finished = number != 0;
    if (row[0] == "writer") checkpoint.writer = row[2];
    if (row[0] == "scanned") checkpoint.shards[row[3]].scanned = row[2];
    if (row[0] == "database map") checkpoint.database_map = row[2];
    if (row[0] == "size guard") checkpoint.size_guard = row[2];
    if (row[0] == "unlisted") checkpoint.rejections.unlisted = number;
    if (row[0] == "database") checkpoint.databases.insert(number);
    if (row[0] == "library") checkpoint.libraries.insert(row[2]);
    if (row[0] == "key") checkpoint.rejections.keys[{number, row[2]}] = row[3];
    if (row[0] == "other") checkpoint.rejections.others[row[2]] = row[3];
  }
  return checkpoint;
} catch (const Broken&) {
  return {};
}

}  // namespace kv::cli::migrate

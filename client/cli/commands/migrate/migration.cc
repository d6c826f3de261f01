#include "client/cli/commands/migrate/migration.h"

#include <absl/strings/str_cat.h>
#include <algorithm>
#include <random>
#include "client/cli/commands/migrate/follower.h"
#include "client/cli/commands/migrate/scanner.h"

namespace kv::cli::migrate {

Migration::Migration(Server& from, Server& to, const Dialogue& person, MigrationSettings given,
                     Checkpoint earlier, Load load, Store store)
    : source(from),
      target(to),
      dialogue(person),
      settings(given),
      state(std::move(earlier)),
      copier(to, state.rejections, person, [this](std::uint64_t database) { claim(database); }),
      load_(std::move(load)),
      store_(std::move(store)),
      stored_writer_(state.writer) {
  state.writer = absl::StrCat(wall_ms(), "-", std::random_device()());
}

void Migration::run() {
  target.on_reconnect([this](Link&) { check_is_only_writer(); });
  if (settings.replace || holds_nothing()) forget_earlier_run();
  if (state.is_finished && !settings.resume)
    throw Fatal(
        kCondition,
        "this migration has finished, and clients may have switched. If nothing has changed in "
        "Dunlin since, add --resume; --replace deletes its keys and starts over");
  state.is_finished = false;
  if (!state.scanned.empty()) forbid_source_restart();
  if (settings.scan || !follow(*this)) copy_by_scanning(*this);
  if (info_field(source.ask({"INFO", "replication"}).text, "master_link_status") == "down")
    throw Fatal(kUnreachable,
                "the source is a replica that has lost its primary and may lack writes, so do not "
                "switch yet. Run it again when the replica has caught up");
  state.is_finished = true;
  save();
}

void Migration::forget_earlier_run() {
  const auto used = source.key_counts();
  for (const std::uint64_t database : state.databases)
    if (!used.contains(database) && !target.is_empty(database))
      dialogue.say(absl::StrCat("database ", database,
                                " is now empty at the source, and keeps its keys in Dunlin. If "
                                "they are from the earlier copy, delete them with FLUSHDB"));
  state.databases.clear();
  state.position = {};
  state.was_in_sync = false;
  state.is_finished = false;
  state.scanned.clear();
}

void Migration::check_is_only_writer() {
  const std::string writer = load_().writer;
  if (!writer.empty() && writer != state.writer && writer != stored_writer_)
    throw Fatal(kCondition, "another kv migrate has taken over; go by what that one says");
}

void Migration::forbid_source_restart() {
  const auto check = [this](const Reply& info) {
    if (info.is_error()) throw Broken(info.text);
    const std::string id = info_field(info.text, "run_id");
    if (state.scanned.empty()) state.scanned = id;
    if (id != state.scanned)
      throw Fatal(kCondition,
                  "the source has restarted or failed over, and may have lost keys that Dunlin "
                  "has. If its data is complete, run it again with --replace");
  };
  check(source.require({"INFO", "server"}));
  source.on_reconnect([check](Link& link) { check(link.ask({"INFO", "server"})); });
}

void Migration::claim_libraries() {
  const auto theirs = source.libraries();
  if (!theirs.has_value() || theirs->empty()) return;
  const auto ours = target.libraries();
  if (!ours.has_value()) return;
  for (const auto& [name, code] : *theirs) {
    if (!settings.replace && !state.libraries.contains(name) && ours->contains(name) &&
        ours->at(name) != code)
      throw Fatal(kCondition, absl::StrCat("Dunlin has its own function library ", name,
                                           ", and the source uses that name too. Delete one of "
                                           "them, or start over with --replace"));
    state.libraries.insert(name);
  }
}

void Migration::mirror_libraries() {
  claim_libraries();
  copier.mirror_libraries(source, state.libraries);
}

bool Migration::holds_nothing() {
  return std::all_of(state.databases.begin(), state.databases.end(),
                     [this](std::uint64_t each) { return target.is_empty(each); });
}

void Migration::check_is_free(std::uint64_t database) {
  if (settings.replace || state.databases.contains(database) || target.is_empty(database)) return;
  throw Fatal(
      kCondition,
      absl::StrCat(
          "database ", database,
          " of Dunlin is not empty, and the source uses it too. --replace deletes its keys"));
}

void Migration::start_over(const std::string& why) {
  if (state.was_in_sync)
    throw Fatal(kCondition,
                absl::StrCat(why,
                             ". A new copy would delete what clients have written to Dunlin since "
                             "it was in sync. If none has switched, add --replace"));
  claim_databases();
  claim_libraries();
  state.position = {};
  state.rejections = {};
}

void Migration::claim_databases() {
  for (const auto& [database, keys] : source.key_counts()) {
    if (database >= kDatabases) continue;
    check_is_free(database);
    state.databases.insert(database);
  }
}

void Migration::claim(std::uint64_t database) {
  if (database >= kDatabases || state.databases.contains(database)) return;
  check_is_free(database);
  if (settings.replace) target.require({"FLUSHDB"}, database);
  state.databases.insert(database);
  save();
}

void Migration::flush_databases() {
  for (const std::uint64_t database : state.databases) target.require({"FLUSHDB"}, database);
}

void Migration::mark_in_sync() {
  state.was_in_sync = true;
  settings.replace = false;
  save();
}

void Migration::save() {
  target.retry([this] {
    target.run_once(0, {{"PING"}});  // the connection's name is the lock
    check_is_only_writer();
    store_(encode(state));
  });
  stored_writer_ = state.writer;
}

}  // namespace kv::cli::migrate

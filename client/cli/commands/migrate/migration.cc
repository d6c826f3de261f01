#include "client/cli/commands/migrate/migration.h"

#include <absl/strings/str_cat.h>
#include <algorithm>
#include <random>
#include "client/cli/commands/migrate/follower.h"
#include "client/cli/commands/migrate/scanner.h"
#include "client/cli/text/human.h"

namespace kv::cli::migrate {

Migration::Migration(Source& from, Server& to, SizeGuard& guard, const Dialogue& person,
                     MigrationSettings given, Checkpoint earlier, Load load, Store store)
    : source(from),
      target(to),
      dialogue(person),
      settings(given),
      state(std::move(earlier)),
      copier(to, state.rejections, person, guard,
             [this](std::uint64_t database) { claim(database); }),
      missing(from, to, person),
      guard_(guard),
      load_(std::move(load)),
      store_(std::move(store)),
      stored_writer_(state.writer) {
  state.writer = absl::StrCat(wall_ms(), "-", std::random_device()());
}

void Migration::adopt_checkpoint() {
  // With another map, the earlier run has claimed other databases of Dunlin.
  if (state.database_map != target.databases().text()) state.databases.clear();
  state.database_map = target.databases().text();
  if (settings.replace || holds_nothing()) forget_earlier_run();
  if (state.is_finished && !settings.resume)
    throw Fatal(
        kCondition,
        "this migration has finished, and clients may have switched. If nothing has changed in "
        "Dunlin since, add --resume; --replace deletes its keys and starts over");
  state.is_finished = false;
  guard_.resume(state.size_guard);
  std::set<std::string> ids;
  for (const Shard& shard : source.shards()) ids.insert(shard.id());
  if (std::erase_if(state.shards, [&](const auto& each) { return !ids.contains(each.first); }) > 0)
    start_over("slots of the source have moved since the earlier run");
  const auto was_scanned = [](const auto& each) { return !each.second.scanned.empty(); };
  if (std::any_of(state.shards.begin(), state.shards.end(), was_scanned)) forbid_source_restart();
}

void Migration::report_choice() {
  for (const auto& [database, keys] : source.all_key_counts())
    if (!target.is_chosen(database))
      dialogue.say(absl::StrCat("left out by --databases: database ", database, ", with ",
                                with_commas(keys), " keys"));
  const auto used = source.key_counts();
  for (const auto& each : target.databases().named())
    if (!used.contains(each.first))
      dialogue.say(absl::StrCat("database ", each.first, " has no keys at the source"));
}

void Migration::run() {
  target.on_reconnect([this](Link&) { check_is_only_writer(); });
  adopt_checkpoint();
  report_choice();
  missing.check_statistics();
  if (settings.scan || !follow(*this)) copy_by_scanning(*this);
  source.check_is_current();
  for (const std::string& name : source.disputed_libraries())
    copier.reject_other("function library " + name,
                        "its code differs between the shards; load one version on all");
  missing.summarize();
  verify_size();
  state.is_finished = true;
  save();
}

void Migration::forget_earlier_run() {
  const auto used = source.key_counts();
  for (const std::uint64_t database : state.databases)
    if (!used.contains(database) && !target.is_empty(database))
      dialogue.say(absl::StrCat("database ", database,
                                " is now empty at the source, and keeps its keys in Dunlin. If "
                                "they are from the earlier copy, run FLUSHDB in database ",
                                *target.databases().target_of(database), " of Dunlin"));
  state.databases.clear();
  state.shards.clear();
  state.size_guard.clear();
  state.was_in_sync = false;
  state.is_finished = false;
}

void Migration::check_is_only_writer() {
  const std::string writer = load_().writer;
  if (!writer.empty() && writer != state.writer && writer != stored_writer_)
    throw Fatal(kCondition, "another kv migrate has taken over; go by what that one says");
}

void Migration::forbid_source_restart() {
  for (Shard& shard : source.shards()) {
    const auto check = [this, &shard](const Reply& info) {
      std::string& scanned = progress(shard).scanned;
      if (info.is_error()) throw Broken(info.text);
      const std::string id = info_field(info.text, "run_id");
      if (scanned.empty()) scanned = id;
      if (id != scanned)
        throw Fatal(kCondition,
                    "the source has restarted or failed over, and may have lost keys that Dunlin "
                    "has. If its data is complete, run it again with --replace");
    };
    check(shard.server().require({"INFO", "server"}));
    shard.server().on_reconnect([check](Link& link) { check(link.ask({"INFO", "server"})); });
  }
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
  copier.mirror_libraries(source.libraries(), state.libraries);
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
          "database ", *target.databases().target_of(database),
          " of Dunlin is not empty, and the source uses it too. --replace deletes its keys"));
}

void Migration::forbid_new_copy_after_sync(const std::string& why) const {
  if (state.was_in_sync)
    throw Fatal(kCondition,
                absl::StrCat(why,
                             ". A new copy would delete what clients have written to Dunlin since "
                             "it was in sync. If none has switched, add --replace"));
}

bool Migration::has_other_snapshots(const Shard& shard) const {
  return std::any_of(state.shards.begin(), state.shards.end(), [&](const auto& each) {
    return each.first != shard.id() && !each.second.position.history.empty();
  });
}

void Migration::start_over(const std::string& why) {
  forbid_new_copy_after_sync(why);
  claim_databases();
  claim_libraries();
  for (auto& each : state.shards) each.second.position = {};
  state.rejections = {};
  guard_.reset();
}

void Migration::start_over(const Shard& shard, const std::string& why) {
  if (!has_other_snapshots(shard)) return start_over(why);
  forbid_new_copy_after_sync(why);
  claim_libraries();
  progress(shard).position = {};
  std::erase_if(state.rejections.keys,
                [&](const auto& each) { return shard.owns(each.first.name); });
}

void Migration::claim_databases() {
  for (const auto& [database, keys] : source.key_counts()) {
    if (!target.can_store(database)) continue;
    check_is_free(database);
    state.databases.insert(database);
  }
}

void Migration::claim(std::uint64_t database) {
  if (!target.can_store(database)) return;
  guard_.watch(bucket_of_database(*target.databases().target_of(database)));
  if (state.databases.contains(database)) return;
  check_is_free(database);
  if (settings.replace) target.require({"FLUSHDB"}, database);
  state.databases.insert(database);
  save();
}

void Migration::clear(const Shard& shard, std::uint64_t database) {
  if (!state.databases.contains(database)) return;
  if (!has_other_snapshots(shard)) {
    target.require({"FLUSHDB"}, database);
    return;
  }
  target.scan(database, [&](const Words& page) {
    Words command = shard.own_keys(page);
    if (command.empty()) return;
    command.insert(command.begin(), "DEL");
    target.require(command, database);
  });
}

void Migration::clear_for_snapshot(const Shard& shard) {
  const bool is_first = !has_other_snapshots(shard);
  if (is_first || !cleared_.contains(shard.id()))
    for (const std::uint64_t database : state.databases) clear(shard, database);
  if (is_first) {
    guard_.reset();
    for (const Shard& each : source.shards()) cleared_.insert(each.id());
  }
  cleared_.erase(shard.id());
}

void Migration::verify_size() {
  const std::optional<Fatal> error = guard_.verify();
  if (!error.has_value()) return;
  for (auto& each : state.shards) each.second.position = {};
  save();
  throw Fatal(error->code,
              absl::StrCat(error->what(), ". Do not switch; run kv migrate again with --replace"));
}

void Migration::mark_in_sync() {
  verify_size();
  state.was_in_sync = true;
  settings.replace = false;
  save();
}

void Migration::save() {
  state.size_guard = guard_.state();
  target.retry([this] {
    target.run_once(kAnyDatabase, {{"PING"}});  // the connection's name is the lock
    check_is_only_writer();
    store_(encode(state));
  });
  stored_writer_ = state.writer;
}

}  // namespace kv::cli::migrate

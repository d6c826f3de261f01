#include "client/cli/commands/migrate/migration.h"

#include <absl/strings/str_cat.h>
#include <algorithm>
#include "client/cli/commands/migrate/follower.h"
#include "client/cli/commands/migrate/scanner.h"

namespace kv::cli::migrate {

Migration::Migration(Server& from, Server& to, const Dialogue& person, MigrationSettings given,
                     Checkpoint earlier, Store store)
    : source(from),
      target(to),
      dialogue(person),
      settings(given),
      state(std::move(earlier)),
      copier(to, state.rejections, person, [this](std::uint64_t database) { claim(database); }),
      store_(std::move(store)) {}

void Migration::run() {
  if (settings.replace || holds_nothing()) {
    state.position = {};
    state.was_in_sync = false;
  }
  if (settings.scan || !follow(*this)) copy_by_scanning(*this);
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
  for (const auto& [database, keys] : source.key_counts()) {
    if (database >= kDatabases) continue;
    check_is_free(database);
    state.databases.insert(database);
  }
  state.position = {};
  state.rejections = {};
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
  target.retry([this] { store_(encode(state)); });
}

}  // namespace kv::cli::migrate

#include "client/cli/commands/migrate/scanner.h"

#include <absl/strings/str_cat.h>
#include <thread>
#include "client/cli/text/human.h"

namespace kv::cli::migrate {
namespace {

class Scanner {
 public:
  using Found = std::function<void(const KeyCopy& of_source, const std::string& difference)>;

  Scanner(Source& source, Server& target, const Dialogue& dialogue)
      : source_(source), target_(target), dialogue_(dialogue) {}

  void check(std::uint64_t database, const Words& keys, const Found& found) {
    for (Shard& shard : source_.shards())
      check_at(shard.server(), database, shard.own_keys(keys), found);
  }

  // Returns the number of the source's keys.
  std::uint64_t pass(std::set<std::uint64_t> databases, const Found& found) {
    std::uint64_t total = 0;
    for (const auto& [database, keys] : source_.key_counts()) {
      databases.insert(database);
      total += keys;
    }
    std::uint64_t seen = 0;
    for (const std::uint64_t database : databases) {
      if (target_.can_store(database)) find_extra(database, found);
      for (Shard& shard : source_.shards()) {
        shard.server().scan(database, [&](const Words& page) {
          const Words keys = shard.own_keys(page);
          check_at(shard.server(), database, keys, found);
          seen += keys.size();
          dialogue_.progress(
              absl::StrCat("scanning: ", with_commas(seen), " of ", with_commas(total), " keys"));
        });
      }
    }
    source_.check_slots();
    return seen;
  }

 private:
  void check_at(Server& source, std::uint64_t database, const Words& keys, const Found& found) {
    // Before Redis 7, only the remaining time can be read.
    const std::int64_t tolerance_ms = source.knows("PEXPIRETIME") ? 0 : 2000;
    for (const Words& page : source.cut_by_size(database, keys)) {
      const std::vector<KeyCopy> theirs = source.read(database, page);
      std::vector<KeyCopy> ours = target_.read(database, page);
      const std::int64_t now_ms = wall_ms();
      for (std::size_t i = 0; i < page.size(); ++i) {
        const std::string what = difference(theirs[i], std::move(ours[i]), now_ms, tolerance_ms);
        if (!what.empty()) found(theirs[i], what);
      }
    }
  }

  void find_extra(std::uint64_t database, const Found& found) {
    target_.scan(database, [&](const Words& page) {
      for (Shard& shard : source_.shards()) {
        const Words keys = shard.own_keys(page);
        std::vector<Words> questions(keys.size());
        for (std::size_t i = 0; i < keys.size(); ++i) questions[i] = {"EXISTS", keys[i]};
        const std::vector<Reply> replies = shard.server().run(database, questions);
        Words extra;
        for (std::size_t i = 0; i < keys.size(); ++i)
          if (replies[i].number == 0) extra.push_back(keys[i]);
        check_at(shard.server(), database, extra, found);
      }
    });
  }

  Source& source_;
  Server& target_;
  const Dialogue& dialogue_;
};

std::uint64_t compare_libraries(Source& source, Server& target, const Dialogue& dialogue) {
  const auto theirs = source.libraries();
  auto ours = target.libraries();
  if (!theirs.has_value() || !ours.has_value()) {
    dialogue.say("function libraries are not compared: FUNCTION LIST is rejected");
    return 0;
  }
  std::uint64_t differences = 0;
  for (const auto& [name, code] : *theirs) {
    if ((*ours)[name] == code) continue;
    dialogue.say("differs: function library " + name);
    ++differences;
  }
  return differences;
}

}  // namespace

void copy_by_scanning(Migration& migration) {
  Scanner scanner(migration.source, migration.target, migration.dialogue);
  Copier& copier = migration.copier;
  Clock::time_point changed = Clock::now();
  migration.start_over("scanning makes Dunlin equal to the source");
  migration.forbid_source_restart();
  for (int pass = 1;; ++pass) {
    migration.claim_databases();
    migration.state.rejections = {};
    migration.save();
    const Clock::time_point began = Clock::now();
    const std::uint64_t before = copier.stored();
    migration.mirror_libraries();
    const std::uint64_t keys =
        scanner.pass(migration.state.databases, [&](const KeyCopy& copy, const std::string&) {
          if (pass == 1) copier.count(copy);
          copier.add(copy);
        });
    copier.flush();
    migration.verify_size();
    migration.missing.check_statistics();
    const std::uint64_t copied = copier.stored() - before;
    if (copied == 0) migration.mark_in_sync();
    migration.dialogue.say(absl::StrCat(
        "pass ", pass, ": ", with_commas(keys), " keys, ", with_commas(copied),
        " copied or deleted, in ",
        human_duration(std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began)),
        copied > 0 && pass > 1 ? ". To switch, stop the writers of the source" : ""));
    if (copied > 0) changed = Clock::now();
    if (copied == 0 && began - changed >= migration.settings.until_idle) return;
    std::this_thread::sleep_until(began + std::chrono::seconds(1));
    migration.dialogue.stop_if_interrupted();
  }
}

Comparison compare(Source& source, Server& target, const std::set<std::uint64_t>& databases,
                   const Dialogue& dialogue) {
  constexpr std::size_t kMostSuspects = 10'000;
  constexpr std::size_t kPage = 200;
  constexpr int kLooks = 4;
  Scanner scanner(source, target, dialogue);
  Comparison result{.differences = compare_libraries(source, target, dialogue)};
  std::map<KeyId, std::string> suspects;
  const auto note = [&](const KeyCopy& copy, const std::string& what) {
    suspects[copy.key] = what;
  };
  // A running migration may be about to apply a write.
  const auto settle = [&] {
    for (int look = 0; look < kLooks && !suspects.empty(); ++look) {
      std::this_thread::sleep_for(std::chrono::milliseconds(250));
      std::map<std::uint64_t, Words> pages;
      for (const auto& [key, what] : std::exchange(suspects, {})) {
        Words& page = pages[key.database];
        page.push_back(key.name);
        if (page.size() == kPage) scanner.check(key.database, std::exchange(page, {}), note);
      }
      for (const auto& [database, page] : pages) scanner.check(database, page, note);
    }
    result.differences += suspects.size();
    for (const auto& [key, what] : std::exchange(suspects, {}))
      dialogue.say(absl::StrCat("differs: ", describe(key), ": ", what));
  };
  result.keys = scanner.pass(databases, [&](const KeyCopy& copy, const std::string& what) {
    note(copy, what);
    if (suspects.size() == kMostSuspects) settle();
  });
  settle();
  return result;
}

}  // namespace kv::cli::migrate

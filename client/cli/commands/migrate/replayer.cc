#include "client/cli/commands/migrate/replayer.h"

#include <absl/strings/str_cat.h>
#include <algorithm>

namespace kv::cli::migrate {
namespace {

constexpr std::int64_t kNoTtl = -1;  // as PTTL and HPTTL answer
constexpr std::int64_t kMostSkewMs = 1000;
constexpr std::size_t kMostAhead = 500'000;
constexpr std::size_t kCopiedAtOnce = 100;

Words ttls_of_fields(const std::string& key, const Words& fields) {
  Words words{"HPTTL", key, "FIELDS", absl::StrCat(fields.size())};
  words.insert(words.end(), fields.begin(), fields.end());
  return words;
}

bool outlives(const Reply& ttl, std::int64_t ms) { return ttl.number == kNoTtl || ttl.number > ms; }

bool is_too_large(const Words& command) {
  std::size_t bytes = 0;
  for (const std::string& word : command) bytes += sizeof word + word.size();
  return bytes > 4 << 20;
}

}  // namespace

bool Replayer::is_skipped(const KeyId& key, std::int64_t offset) const {
  const auto copy = ahead_.find(key);
  return (copy != ahead_.end() && copy->second >= offset) || rejections_.keys.contains(key);
}

bool Replayer::can_replay(const KeyId& key, std::int64_t offset) const {
  return offset > uncertain_.offset && key.database < kDatabases && !stale_.contains(key) &&
         !is_skipped(key, offset);
}

void Replayer::note_write(std::int64_t offset) { last_write_ = std::max(last_write_, offset); }

void Replayer::choose(Change change, std::vector<Change>& replayed) {
  bool is_replayed = change.kind != Change::Kind::kCopy && can_replay(change.key, change.offset) &&
                     !is_too_large(change.command);
  if (change.from.has_value() && !(is_replayed && can_replay(*change.from, change.offset))) {
    choose(pop_of(change), replayed);
    is_replayed = false;
  }
  // Only a replay tells an expiry from a delete.
  if (change.kind != Change::Kind::kRemove || !is_replayed) note_write(change.offset);
  if (!change.fields.empty() && !source_.knows("HPTTL")) change.fields.clear();
  if (is_replayed)
    replayed.push_back(std::move(change));
  else if (!is_skipped(change.key, change.offset))
    stale_.insert(change.key);
}

// A replica of Redis lets no key expire by itself, but Dunlin does. So each write follows a question
// for its key: one that is absent may be new, or may have expired too early.
void Replayer::replay(std::uint64_t database, const std::vector<Change>& changes) {
  std::vector<Words> commands;
  for (const Change& change : changes) {
    if (change.kind != Change::Kind::kOverwrite) commands.push_back({"PTTL", change.key.name});
    if (change.from.has_value()) commands.push_back({"PTTL", change.from->name});
    if (!change.fields.empty()) commands.push_back(ttls_of_fields(change.key.name, change.fields));
    commands.push_back(change.command);
  }
  const Clock::time_point began = Clock::now();
  const std::vector<Reply> replies = target_.run_once(database, commands);
  const std::int64_t took_ms = (Clock::now() - began) / std::chrono::milliseconds(1) + 1;
  std::vector<Words> questions;
  const Reply* next = replies.data();
  for (const Change& change : changes) {
    const Reply* ttl = change.kind == Change::Kind::kOverwrite ? nullptr : next++;
    if (change.kind == Change::Kind::kModify && !outlives(*ttl, took_ms)) stale_.insert(change.key);
    if (change.from.has_value() && !outlives(*next++, took_ms)) stale_.insert(*change.from);
    if (!change.fields.empty()) {
      const std::vector<Reply>& ttls = (next++)->items;
      Words absent;
      for (std::size_t i = 0; i < change.fields.size(); ++i)
        if (i >= ttls.size() || !outlives(ttls[i], took_ms)) absent.push_back(change.fields[i]);
      // With FXX, one absent field keeps the others from being written.
      if (!absent.empty() && change.command[0] == "HSETEX" && next->number != 1)
        stale_.insert(change.key);
      if (!absent.empty()) questions.push_back(ttls_of_fields(change.key.name, absent));
    }
    const Reply& result = *next++;
    if (change.kind == Change::Kind::kRemove && result.number > 0 && outlives(*ttl, kMostSkewMs))
      note_write(change.offset);
    if (result.is_error()) {
      if (stale_.insert(change.key).second && warned_.insert(change.command[0]).second)
        dialogue_.say(absl::StrCat("Dunlin rejects a client's ", change.command[0], " on ",
                                   describe(change.key), " (", result.text,
                                   "); such keys are copied instead"));
      if (change.from.has_value()) stale_.insert(*change.from);
    }
    if (change.from.has_value() && stale_.contains(*change.from)) stale_.insert(change.key);
  }
  check_fields(database, questions);
}

// An absent field that has no TTL at the source is new, or a later write will replace it.
void Replayer::check_fields(std::uint64_t database, const std::vector<Words>& questions) {
  const std::vector<Reply> replies = source_.run(database, questions);
  const auto has_none = [](const Reply& ttl) { return ttl.number == kNoTtl; };
  for (std::size_t i = 0; i < replies.size(); ++i)
    if (replies[i].is_error() ||
        !std::all_of(replies[i].items.begin(), replies[i].items.end(), has_none))
      stale_.insert({database, questions[i][1]});
}

void Replayer::copy_stale() {
  while (!stale_.empty()) {
    const std::uint64_t database = stale_.begin()->database;
    Words names;
    while (!stale_.empty() && stale_.begin()->database == database && names.size() < kCopiedAtOnce)
      names.push_back(std::move(stale_.extract(stale_.begin()).value().name));
    for (const Words& page : source_.cut_by_size(database, names)) {
      Position at;
      const std::vector<KeyCopy> copies = source_.read(database, page, &at);
      if (at.history != uncertain_.history) throw Broken("it has restarted or failed over");
      furthest_ = at.offset;
      for (const KeyCopy& copy : copies) {
        copier_.add(copy);
        ahead_[copy.key] = at.offset;
      }
    }
    copier_.flush();
  }
}

void Replayer::apply(std::uint64_t database, std::vector<Change> changes) {
  std::vector<Change> replayed;
  for (Change& change : changes) choose(std::move(change), replayed);
  try {
    replay(database, replayed);
    if (!target_.may_have_repeated()) replayed.clear();
  } catch (const Broken& error) {
    dialogue_.say(absl::StrCat(error.what(), "; copying the keys of the writes in flight"));
  }
  for (const Change& change : replayed) {
    stale_.insert(change.key);
    if (change.from.has_value()) stale_.insert(*change.from);
  }
  copy_stale();
}

void Replayer::passed(std::int64_t offset) {
  if (offset < furthest_ && ahead_.size() < kMostAhead) return;
  ahead_.clear();
  uncertain_.offset = std::max(uncertain_.offset, furthest_);
}

void Replayer::forget_flushed(std::optional<std::uint64_t> database) {
  const auto is_flushed = [&](const auto& each) {
    return !database.has_value() || each.first.database == *database;
  };
  std::erase_if(ahead_, is_flushed);
  std::erase_if(rejections_.keys, is_flushed);
}

void Replayer::retry_rejected() {
  for (const auto& each : rejections_.keys) stale_.insert(each.first);
  copy_stale();
}

}  // namespace kv::cli::migrate

#include "client/cli/commands/migrate/replayer.h"

#include <absl/strings/str_cat.h>
#include <algorithm>

namespace kv::cli::migrate {
namespace {

constexpr std::int64_t kNoTtl = -1;  // as PTTL and HPTTL answer
constexpr std::int64_t kMostSkewMs = 1000;
constexpr std::size_t kMostAhead = 500'000;
constexpr std::size_t kReadAtOnce = 2000;  // keys or fields
constexpr std::size_t kReplayedWeight = 160 << 10;
constexpr std::size_t kHeaviestReplayed = 4 << 20;

Words ttls_of_fields(const std::string& key, const Words& fields) {
  Words words{"HPTTL", key, "FIELDS", absl::StrCat(fields.size())};
  words.insert(words.end(), fields.begin(), fields.end());
  return words;
}

bool outlives(const Reply& ttl, std::int64_t ms) { return ttl.number == kNoTtl || ttl.number > ms; }

}  // namespace

bool Replayer::is_skipped(const KeyId& key, std::int64_t offset) const {
  const auto copy = ahead_.find(key);
  return (copy != ahead_.end() && copy->second >= offset) || rejections_.keys.contains(key);
}

bool Replayer::can_replay(const KeyId& key, std::int64_t offset) const {
  return offset > uncertain_.offset && target_.can_store(key.database) && !stale_.contains(key) &&
         !is_skipped(key, offset);
}

void Replayer::note_write(std::int64_t offset) { last_write_ = std::max(last_write_, offset); }

void Replayer::choose(Change change, std::vector<Change>& replayed) {
  bool is_replayed = change.kind != Change::Kind::kCopy && can_replay(change.key, change.offset) &&
                     weight_of(change) <= kHeaviestReplayed;
  if (change.from.has_value() && !(is_replayed && can_replay(*change.from, change.offset))) {
    choose(pop_of(change), replayed);
    is_replayed = false;
  }
  // Only a replay tells an expiry from a delete.
  if (!change.is_repair && (change.kind != Change::Kind::kRemove || !is_replayed))
    note_write(change.offset);
  if (!change.fields.empty() && !source_.server().knows("HPTTL")) change.fields.clear();
  if (is_replayed)
    replayed.push_back(std::move(change));
  else if (!is_skipped(change.key, change.offset))
    stale_.insert(change.key);
}

// A replica of Redis lets no key expire by itself, but Dunlin does. So a key that is absent may be
// new, or may have expired too early, and is copied instead of being modified. Returns the keys that
// have no TTL.
std::set<std::string> Replayer::look_up_keys(std::uint64_t database,
                                             const std::vector<Change>& changes) {
  std::set<std::string_view> seen;
  std::vector<Words> questions;
  for (const Change& change : changes)
    if (can_replay(change.key, change.offset) && seen.insert(change.key.name).second &&
        change.kind == Change::Kind::kModify)
      questions.push_back({"PTTL", change.key.name});
  const std::vector<Reply> ttls = target_.run(database, questions);
  std::set<std::string> without_ttl;
  for (std::size_t i = 0; i < ttls.size(); ++i) {
    if (ttls[i].number == kNoTtl) without_ttl.insert(questions[i][1]);
    if (!outlives(ttls[i], 0)) stale_.insert({database, questions[i][1]});
  }
  return without_ttl;
}

void Replayer::note_rejection(const Change& change, const std::string& error) {
  // The copy of the key reports a full database.
  const bool is_of_command = !change.is_repair && !error.starts_with("OOM");
  if (stale_.insert(change.key).second && is_of_command && warned_.insert(change.command[0]).second)
    dialogue_.say(absl::StrCat("Dunlin rejects a client's ", change.command[0], " on ",
                               describe(change.key), " (", error,
                               "); such keys are copied instead"));
  if (change.from.has_value()) stale_.insert(*change.from);
}

// A key or field that may have a TTL can expire at any moment, so a question precedes each write.
void Replayer::replay(std::uint64_t database, const std::vector<Change>& changes,
                      std::set<std::string> without_ttl) {
  std::vector<Words> commands;
  std::vector<bool> asks_ttl;
  for (const Change& change : changes) {
    // A hash vanishes with its last field, and could then not be given a TTL.
    if (sets_ttl(change.command)) without_ttl.erase(change.key.name);
    asks_ttl.push_back(change.kind != Change::Kind::kOverwrite &&
                       !without_ttl.contains(change.key.name));
    if (asks_ttl.back()) commands.push_back({"PTTL", change.key.name});
    if (change.from.has_value()) commands.push_back({"PTTL", change.from->name});
    if (!change.fields.empty()) commands.push_back(ttls_of_fields(change.key.name, change.fields));
    commands.push_back(change.command);
  }
  const Clock::time_point began = Clock::now();
  const std::vector<Reply> replies = target_.run_once(database, commands);
  const std::int64_t took_ms = (Clock::now() - began) / std::chrono::milliseconds(1) + 1;
  const Reply no_ttl{.number = kNoTtl};
  const Reply* next = replies.data();
  for (std::size_t at = 0; at < changes.size(); ++at) {
    const Change& change = changes[at];
    const Reply& ttl = asks_ttl[at] ? *next++ : no_ttl;
    if (change.kind == Change::Kind::kModify && !outlives(ttl, took_ms)) stale_.insert(change.key);
    if (change.from.has_value() && !outlives(*next++, took_ms)) stale_.insert(*change.from);
    if (!change.fields.empty()) {
      const std::vector<Reply>& ttls = (next++)->items;
      for (std::size_t i = 0; i < change.fields.size(); ++i) {
        if (i < ttls.size() && outlives(ttls[i], took_ms)) continue;
        repairs_.suspect(change.key, change.fields[i]);
        // With FXX, one absent field keeps the others from being written.
        if (change.command[0] == "HSETEX" && next->number != 1) stale_.insert(change.key);
      }
    }
    const Reply& result = *next++;
    if (change.kind == Change::Kind::kRemove && !change.is_repair && result.number > 0 &&
        outlives(ttl, kMostSkewMs))
      note_write(change.offset);
    if (result.is_error()) note_rejection(change, result.text);
    if (change.from.has_value() && stale_.contains(*change.from)) stale_.insert(change.key);
  }
}

void Replayer::copy_stale() {
  std::map<std::uint64_t, Words> names;
  for (const KeyId& key : std::exchange(stale_, {})) names[key.database].push_back(key.name);
  for (const auto& [database, keys] : names) {
    source_.read(database, keys, uncertain_.history,
                 [this](const KeyCopy& copy, std::int64_t offset) {
                   copier_.add(copy);
                   ahead_[copy.key] = offset;
                   furthest_ = std::max(furthest_, offset);
                 });
  }
  copier_.flush();
}

void Replayer::apply(std::uint64_t database, std::vector<Change> changes) {
  std::set<std::string> without_ttl = look_up_keys(database, changes);
  std::vector<Change> replayed;
  for (Change& change : changes) choose(std::move(change), replayed);
  try {
    replay(database, replayed, std::move(without_ttl));
    if (!target_.may_have_repeated()) replayed.clear();
  } catch (const Broken& error) {
    dialogue_.say(absl::StrCat(error.what(), "; copying the keys of the writes in flight"));
  }
  for (const Change& change : replayed) {
    stale_.insert(change.key);
    if (change.from.has_value()) stale_.insert(*change.from);
  }
}

void Replayer::apply_pending() {
  pending_weight_ = 0;
  for (auto& [database, changes] : std::exchange(pending_, {})) apply(database, std::move(changes));
}

void Replayer::enqueue(Change change) {
  pending_weight_ += weight_of(change);
  std::vector<Change>& batch = pending_[change.key.database];
  batch.push_back(std::move(change));
  if (pending_weight_ >= kReplayedWeight) apply_pending();
}

void Replayer::add(Change change) {
  while (std::optional<Change> repair = repairs_.take_due(change.offset - 1))
    enqueue(*std::move(repair));
  enqueue(std::move(change));
}

void Replayer::apply_until(std::int64_t offset) {
  while (std::optional<Change> repair = repairs_.take_due(offset)) enqueue(*std::move(repair));
  apply_pending();
}

bool Replayer::should_settle() const {
  return stale_.size() + repairs_.suspect_count() >= kReadAtOnce;
}

void Replayer::settle(std::int64_t offset) {
  apply_until(offset);
  repairs_.prepare(source_, uncertain_.history, stale_);
  apply_until(offset);  // the new repairs are due at once if the source is idle
  copy_stale();
  if (offset < furthest_ && ahead_.size() < kMostAhead) return;
  ahead_.clear();
  uncertain_.offset = std::max(uncertain_.offset, furthest_);
}

void Replayer::forget_flushed(std::optional<std::uint64_t> database) {
  const auto is_flushed = [&](const auto& each) {
    return (!database.has_value() || each.first.database == *database) &&
           source_.owns(each.first.name);
  };
  std::erase_if(ahead_, is_flushed);
  std::erase_if(rejections_.keys, is_flushed);
}

void Replayer::retry_rejected() {
  for (const auto& each : rejections_.keys)
    if (source_.owns(each.first.name)) stale_.insert(each.first);
  copy_stale();
}

}  // namespace kv::cli::migrate

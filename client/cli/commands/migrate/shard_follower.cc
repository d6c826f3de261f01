#include "client/cli/commands/migrate/shard_follower.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include "client/cli/text/human.h"

namespace kv::cli::migrate {
namespace {

// Redis sends empty lines while it prepares a snapshot.
std::string next_line(std::streambuf& bytes, const Dialogue& dialogue) {
  for (;;) {
    if (std::string line = read_line(bytes); !line.empty()) return line;
    dialogue.stop_if_interrupted();
    dialogue.progress("waiting for the source's snapshot");
  }
}

std::string ask_for_stream(Link& link, const Position& position, const Dialogue& dialogue) {
  link.ask({"REPLCONF", "capa", "eof", "capa", "psync2"});
  link.ask({"REPLCONF", "version", "9.0.0"});  // otherwise Valkey cannot send field TTLs
  if (position.history.empty())
    link.send({"PSYNC", "?", "-1"});
  else
    link.send({"PSYNC", position.history, absl::StrCat(position.offset + 1)});
  return next_line(link, dialogue);
}

void say_of(Shard& shard, const Dialogue& dialogue, const std::string& text) {
  dialogue.say(shard.is_in_cluster() ? absl::StrCat(shard.server().endpoint().address, ": ", text)
                                     : text);
}

void store_snapshot(Migration& migration, Shard& shard, Feed& feed, const Position& position) {
  std::uint64_t keys = 0;
  for (const auto& [database, count] : shard.server().key_counts())
    if (migration.target.is_chosen(database)) keys += count;
  const std::string head = next_line(feed, migration.dialogue);
  if (head[0] != '$') throw Broken(head);
  migration.save();
  migration.clear_for_snapshot(shard);
  say_of(shard, migration.dialogue,
         absl::StrCat("copying a snapshot of about ", with_commas(keys), " keys"));
  // A failed resharding can leave keys of foreign slots behind, which no client can reach.
  const std::uint64_t selected = migration.copier.load_snapshot(
      feed, keys, [&](const std::string& key) { return shard.owns(key); });
  // Without a known length, a mark stands before and after the snapshot.
  if (head.starts_with("$EOF:"))
    for (const char expected : head.substr(5))
      if (feed.sbumpc() != expected) throw Broken("the snapshot lacks its end mark");
  std::set<std::string>& libraries = migration.state.libraries;
  const bool had_libraries = !libraries.empty();
  for (const std::string& name : migration.copier.loaded_libraries()) libraries.insert(name);
  if (had_libraries) migration.mirror_libraries();
  migration.progress(shard).position = position;
  migration.progress(shard).selected = selected;
  migration.save();
}

}  // namespace

std::unique_ptr<ShardFollower> ShardFollower::connect(Migration& migration, Shard& shard) {
  const Dialogue& dialogue = migration.dialogue;
  const Position& reached = migration.progress(shard).position;
  // A promoted replica would let us continue, but Dunlin may have writes that it never got.
  Position uncertain = shard.position();
  if (reached.history.empty())
    migration.start_over(shard, "the earlier copy cannot be resumed");
  else if (uncertain.history != reached.history)
    migration.start_over(shard, "the source has restarted, failed over or dropped its backlog");
  auto link = std::make_unique<Link>(shard.server().endpoint());
  const std::string answer = uncertain.history.empty() ? "-ERR INFO shows no replication id"
                                                       : ask_for_stream(*link, reached, dialogue);
  const Words words = absl::StrSplit(answer, ' ');
  if (words[0] == "-ERR" || words[0] == "-NOPERM") {
    dialogue.say("the source forbids PSYNC (" + answer.substr(1) + "); scanning instead");
    return nullptr;
  }
  const bool is_full = words[0] == "+FULLRESYNC" && words.size() >= 3;
  if (!is_full && words[0] != "+CONTINUE") throw Broken(answer);
  auto feed = std::make_unique<Feed>(std::move(link), dialogue);
  if (is_full) {
    migration.start_over(shard,
                         "the source no longer has the missed writes (see its repl-backlog-size)");
    uncertain = {words[1], number_in(words[2])};
    store_snapshot(migration, shard, *feed, uncertain);
    if (!migration.is_too_large())
      say_of(shard, dialogue, "the snapshot is stored; following the source's writes");
  } else {
    migration.save();  // shuts out an earlier run before the first write
    say_of(shard, dialogue, absl::StrCat("resuming at offset ", reached.offset));
  }
  return std::make_unique<ShardFollower>(migration, shard, std::move(feed), uncertain);
}

ShardFollower::ShardFollower(Migration& migration, Shard& shard, std::unique_ptr<Feed> feed,
                             Position uncertain)
    : migration_(migration),
      shard_(shard),
      progress_(migration.progress(shard)),
      feed_(std::move(feed)),
      replayer_(shard, migration.target, migration.copier, migration.state.rejections,
                migration.dialogue, std::move(uncertain)),
      offset_(progress_.position.offset),
      database_(progress_.selected) {}

std::vector<Change> ShardFollower::changes_of_unknown(Words command) {
  const std::string name = command[0];
  command.insert(command.begin(), {"COMMAND", "GETKEYS"});
  Reply keys = shard_.server().ask(command);
  if (name.starts_with("EVAL") || keys.is_error())
    migration_.copier.reject_other(
        "writes by " + name, "the source does not tell their keys; --scan does not need them");
  std::vector<Change> changes;
  for (std::string& key : words_of(std::move(keys)))
    changes.push_back({Change::Kind::kCopy, {database_, std::move(key)}});
  return changes;
}

void ShardFollower::flush(bool is_all) {
  if (!is_all && !migration_.target.is_chosen(database_)) return;
  replayer_.note_write(offset_);
  replayer_.apply_until(offset_ - 1);
  for (const std::uint64_t database : migration_.state.databases)
    if (is_all || database == database_) migration_.clear(shard_, database);
  replayer_.forget_flushed(is_all ? std::nullopt : std::optional(database_));
}

void ShardFollower::swap_databases(const Words& command) {
  for (std::size_t i = 1; i < command.size(); ++i) {
    if (!migration_.target.is_chosen(static_cast<std::uint64_t>(number_in(command[i])))) continue;
    migration_.start_over(shard_, "the source has run SWAPDB, which Dunlin lacks");
    throw Broken("SWAPDB needs a new snapshot");
  }
}

void ShardFollower::handle(Words command) {
  static const std::set<std::string> kWithoutData{"EXEC",    "MULTI",    "PFCOUNT", "PING",
                                                  "PUBLISH", "REPLCONF", "SCRIPT",  "SPUBLISH"};
  if (command.empty()) throw Broken("it sent something other than a command");
  absl::AsciiStrToUpper(&command[0]);
  const std::string& name = command[0];
  if (kWithoutData.contains(name)) return;
  if (name == "FLUSHDB" || name == "FLUSHALL") return flush(name == "FLUSHALL");
  if (name == "SWAPDB") return swap_databases(command);
  if (name == "RESTORE-ASKING" && shard_.is_in_cluster()) throw slots_have_moved();
  if (name == "FUNCTION") {
    replayer_.note_write(offset_);
    return migration_.mirror_libraries();
  }
  if (name == "SELECT") {
    database_ = static_cast<std::uint64_t>(number_in(command.back()));
    return;
  }
  // MOVE and COPY can change a chosen database from one that is left out.
  std::vector<Change> changes = changes_of(database_, command);
  if (migration_.target.is_chosen(database_)) {
    migration_.missing.check_write(command);
    if (changes.empty()) changes = changes_of_unknown(command);
  }
  for (Change& change : changes) {
    if (!migration_.target.is_chosen(change.key.database)) continue;
    if (!shard_.owns(change.key.name)) {
      if (change.kind == Change::Kind::kRemove) continue;  // a key that a resharding left behind
      throw slots_have_moved();
    }
    migration_.claim(change.key.database);
    change.offset = offset_;
    replayer_.add(std::move(change));
  }
}

void ShardFollower::advance_progress() {
  const std::int64_t last_repair = replayer_.last_repair();
  if (!resume_points_.empty() && resume_points_.back().last_repair == last_repair)
    resume_points_.pop_back();
  resume_points_.push_back({offset_, database_, last_repair});
  for (; !resume_points_.empty() && resume_points_.front().last_repair <= offset_;
       resume_points_.pop_front()) {
    progress_.position.offset = resume_points_.front().offset;
    progress_.selected = resume_points_.front().database;
  }
}

void ShardFollower::measure_lag() {
  constexpr std::size_t kMostSamples = 100'000;
  const Clock::time_point now = Clock::now();
  // A sample costs a round trip, so there are fewer while writes are waiting.
  const std::chrono::milliseconds interval(samples_.empty() ? 200 : 1000);
  if (now - sampled_ >= interval && samples_.size() < kMostSamples) {
    sampled_ = now;
    const Position position = shard_.position();
    if (position.history != progress_.position.history)
      throw Broken("it has restarted or failed over");
    samples_.push_back({now, position.offset});
  }
  for (; !samples_.empty() && samples_.front().offset <= progress_.position.offset;
       samples_.pop_front())
    complete_ = samples_.front().time;
  if (now - complete_ < std::chrono::seconds(1)) has_caught_up_ = true;
}

// The further Dunlin is behind, the more writes share the round trips to the source.
bool ShardFollower::step() {
  constexpr std::int64_t kBytesAtOnce = 512 << 10;
  const auto has_writes = [this] { return feed_->wait_for_bytes(std::chrono::milliseconds(0)); };
  const std::int64_t end = offset_ + std::min(kBytesAtOnce, feed_->unread());
  while (has_writes()) {
    Reply command = read_reply(*feed_);
    offset_ += command.bytes;
    handle(words_of(std::move(command)));
    if (offset_ >= end || replayer_.should_settle()) break;
  }
  const bool is_behind = has_writes();
  replayer_.settle(offset_);
  advance_progress();
  if (std::exchange(last_write_, replayer_.last_write()) != replayer_.last_write())
    written_ = Clock::now();
  measure_lag();
  return is_behind;
}

std::uint64_t ShardFollower::lag_bytes() const {
  return samples_.empty()
             ? 0
             : static_cast<std::uint64_t>(samples_.back().offset - progress_.position.offset);
}

Clock::duration ShardFollower::lag_time() const {
  return samples_.empty() ? Clock::duration::zero() : Clock::now() - samples_.front().time;
}

bool ShardFollower::is_written_after_stop() {
  if (!stop_offset_.has_value()) {
    stop_offset_ = shard_.position().offset;
    written_ = Clock::now();
  }
  return last_write_ > *stop_offset_;
}

}  // namespace kv::cli::migrate

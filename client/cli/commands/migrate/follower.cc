#include "client/cli/commands/migrate/follower.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <deque>
#include "client/cli/commands/migrate/feed.h"
#include "client/cli/commands/migrate/replayer.h"
#include "client/cli/text/human.h"

namespace kv::cli::migrate {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kSecond{1000};
constexpr milliseconds kSampleEvery{200};

// The stream of writes on one connection.
class Follower {
 public:
  Follower(Migration& migration, Feed& feed, Position uncertain)
      : migration_(migration),
        state_(migration.state),
        dialogue_(migration.dialogue),
        feed_(feed),
        replayer_(migration.source, migration.target, migration.copier, state_.rejections,
                  dialogue_, std::move(uncertain)),
        offset_(state_.position.offset),
        database_(state_.selected) {}

  // Applies what has arrived. Returns false at the end of the migration.
  bool step();

 private:
  struct Sample {
    Clock::time_point time;
    std::int64_t offset;  // of the source
  };

  void handle(Words command);
  std::vector<Change> changes_of_unknown(Words command);
  void flush(bool is_all);
  void apply();
  void measure_lag();
  bool is_finished();

  Migration& migration_;
  Checkpoint& state_;
  const Dialogue& dialogue_;
  Feed& feed_;
  Replayer replayer_;
  std::int64_t offset_;  // of what was read, like the database
  std::uint64_t database_;
  std::map<std::uint64_t, std::vector<Change>> pending_;
  std::size_t pending_count_ = 0;
  std::deque<Sample> samples_;  // that Dunlin has not reached
  Clock::time_point sampled_{};
  Clock::time_point complete_{};  // Dunlin has all that the source had at this time
  Clock::time_point saved_{};
  Clock::time_point written_ = Clock::now();  // when last_write_ was applied
  std::int64_t last_write_ = 0;
  std::optional<std::int64_t> stop_offset_;  // the source's at Ctrl-C
  bool is_in_sync_ = false;
  std::set<std::string> unknown_;
};

std::vector<Change> Follower::changes_of_unknown(Words command) {
  const std::string name = command[0];
  command.insert(command.begin(), {"COMMAND", "GETKEYS"});
  Reply keys = migration_.source.ask(command);
  if (name.starts_with("EVAL") || keys.is_error())
    migration_.copier.reject_other(
        "writes by " + name, "the source does not tell their keys; --scan does not need them");
  else if (unknown_.insert(name).second && !migration_.target.knows(name))
    dialogue_.say(absl::StrCat("a client of the source uses ", name,
                               ", which Dunlin lacks; its keys are copied instead"));
  std::vector<Change> changes;
  for (std::string& key : words_of(std::move(keys)))
    changes.push_back({Change::Kind::kCopy, {database_, std::move(key)}});
  return changes;
}

void Follower::flush(bool is_all) {
  apply();
  if (is_all)
    migration_.flush_databases();
  else if (state_.databases.contains(database_))
    migration_.target.require({"FLUSHDB"}, database_);
  replayer_.forget_flushed(is_all ? std::nullopt : std::optional(database_));
}

void Follower::handle(Words command) {
  static const std::set<std::string> kWithoutData{"EXEC",    "MULTI",    "PFCOUNT", "PING",
                                                  "PUBLISH", "REPLCONF", "SCRIPT",  "SPUBLISH"};
  if (command.empty()) throw Broken("it sent something other than a command");
  absl::AsciiStrToUpper(&command[0]);
  const std::string& name = command[0];
  if (kWithoutData.contains(name)) return;
  if (name.starts_with("FLUSH") || name == "FUNCTION") replayer_.note_write(offset_);
  if (name == "FLUSHDB" || name == "FLUSHALL") return flush(name == "FLUSHALL");
  if (name == "FUNCTION") return migration_.mirror_libraries();
  if (name == "SELECT") {
    database_ = static_cast<std::uint64_t>(number_in(command.back()));
    return;
  }
  if (name == "SWAPDB") {
    migration_.start_over("the source has run SWAPDB, which Dunlin lacks");
    throw Broken("SWAPDB needs a new snapshot");
  }
  std::vector<Change> changes = changes_of(database_, command);
  if (changes.empty()) changes = changes_of_unknown(command);
  for (Change& change : changes) {
    constexpr std::size_t kMostPending = 500;
    change.offset = offset_;
    std::vector<Change>& list = pending_[change.key.database];
    list.push_back(std::move(change));
    if (++pending_count_ == kMostPending) apply();
  }
}

void Follower::apply() {
  pending_count_ = 0;
  for (auto& [database, changes] : std::exchange(pending_, {})) {
    migration_.claim(database);
    replayer_.apply(database, std::move(changes));
  }
}

void Follower::measure_lag() {
  constexpr std::size_t kMostSamples = 100'000;
  const Clock::time_point now = Clock::now();
  if (now - sampled_ >= kSampleEvery && samples_.size() < kMostSamples) {
    sampled_ = now;
    const Position position = migration_.source.position();
    if (position.history != state_.position.history)
      throw Broken("it has restarted or failed over");
    samples_.push_back({now, position.offset});
  }
  for (; !samples_.empty() && samples_.front().offset <= offset_; samples_.pop_front())
    complete_ = samples_.front().time;
  if (!is_in_sync_ && now - complete_ < kSecond) {
    is_in_sync_ = true;
    migration_.mark_in_sync();
    dialogue_.say(absl::StrCat(
        "in sync. To switch, stop the writers of the source, then ",
        migration_.settings.until_idle > milliseconds(0) ? "wait for the end" : "press Ctrl-C"));
  }
  const auto since = [&](Clock::time_point then) {
    return human_duration(std::chrono::duration_cast<milliseconds>(now - then));
  };
  if (samples_.empty())
    return dialogue_.progress("following: lag 0 B, last write " + since(written_) + " ago");
  dialogue_.progress(absl::StrCat(
      "following: lag ", human_bytes(static_cast<std::uint64_t>(samples_.back().offset - offset_)),
      ", ", since(samples_.front().time)));
}

bool Follower::is_finished() {
  if (!is_in_sync_) dialogue_.stop_if_interrupted();
  if (dialogue_.is_interrupted() && !stop_offset_.has_value()) {
    stop_offset_ = migration_.source.position().offset;
    written_ = Clock::now();
  }
  if (stop_offset_.has_value() && last_write_ > *stop_offset_) {
    migration_.save();
    throw Fatal(kInterrupted,
                "the source still takes writes, so do not switch yet. Run it again to resume");
  }
  const milliseconds idle = stop_offset_.has_value() ? kSecond : migration_.settings.until_idle;
  return idle > milliseconds(0) && complete_ >= written_ + idle;
}

bool Follower::step() {
  constexpr std::int64_t kBytesAtOnce = 64 << 10;
  // Writes that wait a moment share a transaction.
  const Clock::time_point until = Clock::now() + milliseconds(50);
  while (offset_ - state_.position.offset < kBytesAtOnce && Clock::now() < until &&
         feed_.wait_for_bytes(milliseconds(50))) {
    Reply command = read_reply(feed_);
    offset_ += command.bytes;
    handle(words_of(std::move(command)));
  }
  apply();
  replayer_.passed(offset_);
  state_.position.offset = offset_;
  state_.selected = database_;
  if (std::exchange(last_write_, replayer_.last_write()) != replayer_.last_write())
    written_ = Clock::now();
  if (Clock::now() - saved_ >= kSecond) {
    migration_.save();
    saved_ = Clock::now();
  }
  measure_lag();
  if (!is_finished()) return true;
  replayer_.retry_rejected();
  migration_.mark_in_sync();
  return false;
}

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

void load(Migration& migration, Feed& feed, const Position& position) {
  std::uint64_t keys = 0;
  for (const auto& each : migration.source.key_counts()) keys += each.second;
  const std::string head = next_line(feed, migration.dialogue);
  if (head[0] != '$') throw Broken(head);
  migration.save();
  migration.flush_databases();
  migration.dialogue.say(absl::StrCat("copying a snapshot of about ", with_commas(keys), " keys"));
  Checkpoint& state = migration.state;
  state.selected = migration.copier.load_snapshot(feed, keys);
  // Without a known length, a mark stands before and after the snapshot.
  if (head.starts_with("$EOF:"))
    for (const char expected : head.substr(5))
      if (feed.sbumpc() != expected) throw Broken("the snapshot lacks its end mark");
  const bool had_libraries = !state.libraries.empty();
  for (const std::string& name : migration.copier.loaded_libraries()) state.libraries.insert(name);
  if (had_libraries) migration.mirror_libraries();
  state.position = position;
  migration.save();
  migration.dialogue.say("the snapshot is stored; following the source's writes");
}

bool follow_once(Migration& migration, Outage& outage) {
  const Dialogue& dialogue = migration.dialogue;
  Checkpoint& state = migration.state;
  // A promoted replica would let us continue, but Dunlin may have writes that it never got.
  Position uncertain = migration.source.position();
  if (state.position.history.empty() || uncertain.history != state.position.history)
    migration.start_over("the source has restarted, failed over or dropped its backlog");
  auto link = std::make_unique<Link>(migration.source.endpoint());
  const std::string answer = uncertain.history.empty()
                                 ? "-ERR INFO shows no replication id"
                                 : ask_for_stream(*link, state.position, dialogue);
  const Words words = absl::StrSplit(answer, ' ');
  if (words[0] == "-ERR" || words[0] == "-NOPERM") {
    dialogue.say("the source forbids PSYNC (" + answer.substr(1) + "); scanning instead");
    return false;
  }
  const bool is_full = words[0] == "+FULLRESYNC" && words.size() >= 3;
  if (!is_full && words[0] != "+CONTINUE") throw Broken(answer);
  Feed feed(std::move(link), dialogue);
  if (is_full) {
    migration.start_over("the source no longer has the missed writes (see its repl-backlog-size)");
    uncertain = {words[1], number_in(words[2])};
    load(migration, feed, uncertain);
  } else {
    migration.save();  // shuts out an earlier run before the first write
    dialogue.say(absl::StrCat("resuming at offset ", state.position.offset));
  }
  for (Follower follower(migration, feed, uncertain); follower.step();) outage.end();
  return true;
}

}  // namespace

bool follow(Migration& migration) {
  for (Outage outage(migration.dialogue);;) {
    try {
      return follow_once(migration, outage);
    } catch (const Broken& error) {
      migration.copier.flush();
      outage.endure(absl::StrCat("replication from ", migration.source.endpoint().address, ": ",
                                 error.what()));
    }
  }
}

}  // namespace kv::cli::migrate

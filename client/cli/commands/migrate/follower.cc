#include "client/cli/commands/migrate/follower.h"

#include <absl/strings/str_cat.h>
#include <algorithm>
#include <thread>
#include "client/cli/commands/migrate/shard_follower.h"
#include "client/cli/text/human.h"

namespace kv::cli::migrate {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kSecond{1000};

// Returns how often the server has dropped a client for its output buffer. Redis 7.0 does not tell.
std::string buffer_overflows(Server& server) {
  return info_field(server.ask({"INFO", "stats"}).text,
                    "client_output_buffer_limit_disconnections");
}

// Gives the shards their turns, replaces broken connections, and decides when the migration ends.
// One thread writes for all shards, while each Feed goes on receiving.
class Follower {
 public:
  explicit Follower(Migration& migration) : migration_(migration), dialogue_(migration.dialogue) {
    for (Shard& shard : migration.source.shards())
      streams_.push_back({shard, Outage(dialogue_), buffer_overflows(shard.server())});
  }

  bool run();

 private:
  struct Stream {
    Shard& shard;
    Outage outage;
    std::string overflows;
    std::unique_ptr<ShardFollower> follower{};  // null while it is not connected
  };

  // Returns false if the work broke the stream's connection.
  bool attempt(Stream& stream, const std::function<void()>& work);
  bool for_each_follower(const std::function<void(Stream&)>& work);
  void explain_disconnect(Stream& stream);
  bool connect_all();
  Clock::time_point last_write_time() const;
  void report();
  bool is_finished();

  Migration& migration_;
  const Dialogue& dialogue_;
  std::deque<Stream> streams_;
  bool is_in_sync_ = false;
};

void Follower::explain_disconnect(Stream& stream) {
  const std::string before =
      std::exchange(stream.overflows, buffer_overflows(stream.shard.server()));
  const bool is_counted = !stream.overflows.empty();
  if (is_counted && number_in(stream.overflows) <= number_in(before)) return;
  dialogue_.say(absl::StrCat(
      stream.shard.server().endpoint().address, " has closed the connection, ",
      is_counted ? "" : "perhaps ",
      "because its output buffer for kv overflowed. Raise its client-output-buffer-limit, for "
      "example with: CONFIG SET client-output-buffer-limit \"replica 2gb 0 0\""));
}

bool Follower::attempt(Stream& stream, const std::function<void()>& work) {
  std::string why;
  try {
    work();
    return true;
  } catch (const Disconnected& error) {
    why = error.what();
    explain_disconnect(stream);
  } catch (const Broken& error) {
    why = error.what();
  }
  stream.follower.reset();
  is_in_sync_ = false;
  migration_.copier.flush();
  stream.outage.endure(
      absl::StrCat("replication from ", stream.shard.server().endpoint().address, ": ", why));
  return false;
}

bool Follower::for_each_follower(const std::function<void(Stream&)>& work) {
  return std::all_of(streams_.begin(), streams_.end(),
                     [&](Stream& stream) { return attempt(stream, [&] { work(stream); }); });
}

// Returns false if a shard forbids PSYNC.
bool Follower::connect_all() {
  for (Stream& stream : streams_) {
    const auto connect = [&] {
      stream.follower = ShardFollower::connect(migration_, stream.shard);
    };
    while (stream.follower == nullptr)
      if (attempt(stream, connect) && stream.follower == nullptr) return false;
  }
  return true;
}

Clock::time_point Follower::last_write_time() const {
  Clock::time_point latest{};
  for (const Stream& stream : streams_)
    latest = std::max(latest, stream.follower->last_write_time());
  return latest;
}

void Follower::report() {
  bool has_caught_up = true;
  std::uint64_t lag_bytes = 0;
  Clock::duration lag_time{};
  for (const Stream& stream : streams_) {
    has_caught_up = has_caught_up && stream.follower->has_caught_up();
    lag_bytes += stream.follower->lag_bytes();
    lag_time = std::max(lag_time, stream.follower->lag_time());
  }
  if (has_caught_up && !std::exchange(is_in_sync_, true)) {
    migration_.mark_in_sync();
    dialogue_.say(absl::StrCat(
        "in sync. To switch, stop the writers of the source, then ",
        migration_.settings.until_idle > milliseconds(0) ? "wait for the end" : "press Ctrl-C"));
  }
  const auto shown = [](Clock::duration time) {
    return human_duration(std::chrono::duration_cast<milliseconds>(time));
  };
  if (lag_bytes == 0)
    dialogue_.progress("following: lag 0 B, last write " + shown(Clock::now() - last_write_time()) +
                       " ago");
  else
    dialogue_.progress(
        absl::StrCat("following: lag ", human_bytes(lag_bytes), ", ", shown(lag_time)));
}

// All shards must have been idle during the same period.
bool Follower::is_finished() {
  if (!is_in_sync_) dialogue_.stop_if_interrupted();
  const bool is_stopping = dialogue_.is_interrupted();
  for (Stream& stream : streams_) {
    if (!is_stopping || !stream.follower->is_written_after_stop()) continue;
    migration_.save();
    throw Fatal(kInterrupted,
                "the source still takes writes, so do not switch yet. Run it again to resume");
  }
  const milliseconds idle = is_stopping ? kSecond : migration_.settings.until_idle;
  const Clock::time_point idle_until = last_write_time() + idle;
  return idle > milliseconds(0) &&
         std::all_of(streams_.begin(), streams_.end(), [&](const Stream& stream) {
           return stream.follower->complete_until() >= idle_until;
         });
}

bool Follower::run() {
  Clock::time_point saved{};
  Clock::time_point checked = Clock::now();
  while (connect_all()) {
    // This follows the snapshots of all shards, so that the error names a size for all their data.
    if (migration_.is_too_large()) migration_.verify_size();
    const Clock::time_point began = Clock::now();
    bool is_behind = false;
    const auto step = [&](Stream& stream) {
      if (stream.follower->step()) is_behind = true;
      stream.outage.end();
    };
    if (!for_each_follower(step)) continue;
    if (Clock::now() - saved >= kSecond) {
      migration_.save();
      saved = Clock::now();
    }
    if (began - checked >= 10 * kSecond) {
      migration_.missing.check_statistics();
      checked = began;
    }
    report();
    if (is_finished() &&
        for_each_follower([](Stream& stream) { stream.follower->retry_rejected(); })) {
      migration_.mark_in_sync();
      return true;
    }
    // Writes that wait a moment share a transaction.
    if (!is_behind) std::this_thread::sleep_until(began + milliseconds(50));
  }
  return false;
}

}  // namespace

bool follow(Migration& migration) { return Follower(migration).run(); }

}  // namespace kv::cli::migrate

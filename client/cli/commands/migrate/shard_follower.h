// Follows one shard of the source as its replica, for as long as one connection lasts. All
// functions throw Broken if it must be replaced.
#pragma once

#include <deque>
#include <memory>
#include "client/cli/commands/migrate/feed.h"
#include "client/cli/commands/migrate/migration.h"
#include "client/cli/commands/migrate/replayer.h"

namespace kv::cli::migrate {

class ShardFollower {
 public:
  // Resumes the shard's stream, or stores a new snapshot. Returns null if the shard forbids PSYNC.
  static std::unique_ptr<ShardFollower> connect(Migration& migration, Shard& shard);

  // Writes up to `uncertain` may have been applied before.
  ShardFollower(Migration& migration, Shard& shard, std::unique_ptr<Feed> feed, Position uncertain);

  // Applies a bounded part of the writes that have arrived, and advances the shard's progress in
  // the checkpoint. Returns whether more writes are waiting.
  bool step();
  void retry_rejected() { replayer_.retry_rejected(); }

  // Whether Dunlin has been less than a second behind the shard.
  bool has_caught_up() const { return has_caught_up_; }
  // Dunlin has everything that the shard had at this time.
  Clock::time_point complete_until() const { return complete_; }
  // When the latest write of a client was applied.
  Clock::time_point last_write_time() const { return written_; }
  std::uint64_t lag_bytes() const;
  Clock::duration lag_time() const;

  // The first call notes the shard's offset. Returns whether a client has written since.
  bool is_written_after_stop();

 private:
  struct Sample {
    Clock::time_point time;
    std::int64_t offset;  // of the source
  };

  // A place in the stream from which a later run can resume, once the repairs for the writes before
  // it have been applied.
  struct ResumePoint {
    std::int64_t offset;
    std::uint64_t database;
    std::int64_t last_repair;  // an offset
  };

  void handle(Words command);
  std::vector<Change> changes_of_unknown(Words command);
  void flush(bool is_all);
  void swap_databases(const Words& command);
  void advance_progress();
  void measure_lag();

  Migration& migration_;
  Shard& shard_;
  ShardProgress& progress_;
  const std::unique_ptr<Feed> feed_;
  Replayer replayer_;
  std::int64_t offset_;  // of what was read, like the database
  std::uint64_t database_;
  std::deque<ResumePoint> resume_points_;
  std::deque<Sample> samples_;  // that Dunlin has not reached
  Clock::time_point sampled_{};
  Clock::time_point complete_{};
  Clock::time_point written_ = Clock::now();
  std::int64_t last_write_ = 0;
  std::optional<std::int64_t> stop_offset_;
  bool has_caught_up_ = false;
};

}  // namespace kv::cli::migrate

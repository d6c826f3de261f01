// Applies the writes of one shard of the source to Dunlin, each exactly once.
//
// A write is replayed where that is certain to give the source's result. Otherwise its key is copied
// from the source, together with the source's offset, and writes to it up to that offset are
// skipped. That one rule covers writes that an earlier run or a broken connection may have applied,
// commands that Dunlin rejects, and keys that expired in Dunlin before their renewal arrived.
//
// The source may be far away, so all that must be read from it is collected until settle().
#pragma once

#include "client/cli/commands/migrate/changes.h"
#include "client/cli/commands/migrate/copier.h"
#include "client/cli/commands/migrate/field_repairs.h"

namespace kv::cli::migrate {

class Replayer {
 public:
  // Writes up to `uncertain` may have been applied before.
  Replayer(Shard& source, Server& target, Copier& copier, Rejections& rejections,
           const Dialogue& dialogue, Position uncertain)
      : source_(source),
        target_(target),
        copier_(copier),
        rejections_(rejections),
        dialogue_(dialogue),
        uncertain_(std::move(uncertain)) {}

  // Takes the changes in the order of the stream, and replays them in batches.
  void add(Change change);
  // Replays all that was added, and the repairs up to `offset`.
  void apply_until(std::int64_t offset);
  // Whether enough reads have been collected for a round trip to the source.
  bool should_settle() const;
  // Afterwards Dunlin has all writes up to `offset`, except that hash fields may be wrong until the
  // stream reaches last_repair(). Throws Broken if the source was replaced.
  void settle(std::int64_t offset);
  std::int64_t last_repair() const { return repairs_.last_offset(); }
  // Of one database, or of all.
  void forget_flushed(std::optional<std::uint64_t> database);
  // Writes to rejected keys are skipped. This copies those keys as they are now.
  void retry_rejected();

  // The offset of the latest write that was not an expiry.
  std::int64_t last_write() const { return last_write_; }
  void note_write(std::int64_t offset);

 private:
  bool is_skipped(const KeyId& key, std::int64_t offset) const;
  bool can_replay(const KeyId& key, std::int64_t offset) const;
  void choose(Change change, std::vector<Change>& replayed);
  void enqueue(Change change);
  void apply_pending();
  void apply(std::uint64_t database, std::vector<Change> changes);
  std::set<std::string> look_up_keys(std::uint64_t database, const std::vector<Change>& changes);
  void replay(std::uint64_t database, const std::vector<Change>& changes,
              std::set<std::string> without_ttl);
  void note_rejection(const Change& change, const std::string& error);
  void copy_stale();

  Shard& source_;
  Server& target_;
  Copier& copier_;
  Rejections& rejections_;
  const Dialogue& dialogue_;
  Position uncertain_;
  std::map<std::uint64_t, std::vector<Change>> pending_;  // by database
  std::size_t pending_weight_ = 0;
  FieldRepairs repairs_;
  std::set<KeyId> stale_;                // to be copied
  std::map<KeyId, std::int64_t> ahead_;  // copies, and their offsets
  std::int64_t furthest_ = 0;            // of those offsets
  std::int64_t last_write_ = 0;
  std::set<std::string> warned_;  // commands
};

}  // namespace kv::cli::migrate

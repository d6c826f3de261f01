// Applies the source's writes to Dunlin, each exactly once.
//
// A write is replayed where that is certain to give the source's result. Otherwise its key is copied
// from the source, together with the source's offset, and writes to it up to that offset are
// skipped. That one rule covers writes that an earlier run or a broken connection may have applied,
// commands that Dunlin rejects, and keys that expired in Dunlin before their renewal arrived.
#pragma once

#include "client/cli/commands/migrate/changes.h"
#include "client/cli/commands/migrate/copier.h"

namespace kv::cli::migrate {

class Replayer {
 public:
  // Writes up to `uncertain` may have been applied before.
  Replayer(Server& source, Server& target, Copier& copier, Rejections& rejections,
           const Dialogue& dialogue, Position uncertain)
      : source_(source),
        target_(target),
        copier_(copier),
        rejections_(rejections),
        dialogue_(dialogue),
        uncertain_(std::move(uncertain)) {}

  // The changes are of one database, in their order. Throws Broken if the source was replaced.
  void apply(std::uint64_t database, std::vector<Change> changes);
  // Dunlin has all writes up to here.
  void passed(std::int64_t offset);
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
  void replay(std::uint64_t database, const std::vector<Change>& changes);
  void check_fields(std::uint64_t database, const std::vector<Words>& questions);
  void copy_stale();

  Server& source_;
  Server& target_;
  Copier& copier_;
  Rejections& rejections_;
  const Dialogue& dialogue_;
  Position uncertain_;
  std::set<KeyId> stale_;                // to be copied
  std::map<KeyId, std::int64_t> ahead_;  // copies, and their offsets
  std::int64_t furthest_ = 0;            // of those offsets
  std::int64_t last_write_ = 0;
  std::set<std::string> warned_;  // commands
};

}  // namespace kv::cli::migrate

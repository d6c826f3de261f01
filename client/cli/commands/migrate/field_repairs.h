// Corrects single fields of a hash, so that the whole hash need not be copied.
//
// If a write such as HINCRBY finds no field in Dunlin, the field is either new, or has expired there
// before the write arrived. The field is therefore read from the source, together with the source's
// offset. When the stream reaches that offset, a repair gives the field the state that was read.
#pragma once

#include <map>
#include <set>
#include "client/cli/commands/migrate/changes.h"
#include "client/cli/commands/migrate/shard.h"

namespace kv::cli::migrate {

class FieldRepairs {
 public:
  void suspect(const KeyId& key, const std::string& field);
  std::size_t suspect_count() const { return suspect_count_; }

  // Reads the suspected fields, except those of the keys in `stale`, which will be copied whole.
  // Adds the keys that cannot be repaired to `stale`.
  void prepare(Shard& shard, const std::string& history, std::set<KeyId>& stale);

  // Removes and returns the next repair, if its offset is at most `offset`.
  std::optional<Change> take_due(std::int64_t offset);
  // The offset of the last waiting repair, or 0 if there is none.
  std::int64_t last_offset() const { return repairs_.empty() ? 0 : repairs_.rbegin()->first; }

 private:
  void add(const KeyId& key, Change::Kind kind, Words command, std::int64_t offset);

  std::map<KeyId, std::set<std::string>> suspects_;
  std::size_t suspect_count_ = 0;
  std::multimap<std::int64_t, Change> repairs_;  // by offset
  std::size_t bytes_ = 0;                        // of the repairs
};

}  // namespace kv::cli::migrate

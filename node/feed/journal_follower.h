// Tells a reader outside the shards which dots the journal (storage/journal.h) adds to the clocks in
// the replica records. It reads each row once. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "node/storage/engine.h"
#include "node/storage/record_codec.h"

namespace kv {

class JournalFollower {
 public:
  // The engine must outlive this object.
  explicit JournalFollower(const storage::Engine& engine) : engine_(engine) {}

  // Reads the rows that were committed since the last call.
  absl::Status catch_up();

  // Adds the journal's dots to `state`, which must have been read from the partition's record after
  // catch_up(). The result is a clock that the replica has had since that call began.
  void extend_clock(Partition partition, storage::ReplicaState& state);

 private:
  absl::Status read_rows(std::string_view from, std::string_view to);

  struct Journaled {
    Actor actor{};  // The replica's.
    Clock dots;
  };

  const storage::Engine& engine_;
  std::optional<std::uint64_t> read_at_;      // The engine's position at the last catch_up().
  std::map<Actor, std::uint64_t> last_rows_;  // The number of the latest row read, by journal.
  // By partition and journal. After a change of the number of shards, two journals name a partition.
  std::map<Partition, std::map<Actor, Journaled>> journaled_;
};

}  // namespace kv

// The journal, which stores what one commit has added to the clocks and dot logs of all its replicas
// as one row (docs/design/disk-format.md#the-journal).
//
// A row has a *section* for each replica. A section extends the replica record: it names new dots with
// their log entries, and gives the counts after them. It is *obsolete* once the record has its dots or
// another actor, or is gone. So a replica's stored state is its record plus its other sections.
//
//   row       sealed (node/base/sealed.h): for each section, its partition (varint) and length (varint)
//   section   the replica's actor (8); live keys, markers and requests (varints); a flag (1) and the
//             digest of perishables (8, if the flag is 1); then runs until the end
//   run       actor (8), first counter and number of dots (varints), and the entries behind their length
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/storage/engine.h"
#include "node/storage/log_codec.h"
#include "node/storage/record_codec.h"

namespace kv::storage {

// Rows lie in the family of the dot log, as if a shard were an actor in a partition that never exists.
// So a dot names a row, and an engine erases consecutive rows as cheaply as consecutive log entries.
constexpr Partition kJournalPartition{UINT16_MAX};
constexpr Actor journal_actor(std::uint32_t shard) { return Actor{std::uint64_t{shard} + 1}; }
bool is_journal_key(Family family, std::string_view key);

// Builds one row.
class JournalRow {
 public:
  void add(Partition partition, const ReplicaState& state, std::span<const LogRun> runs);
  std::size_t sections() const { return sections_; }
  // Returns the row, and starts the next. The view is valid until add(). Precondition: it has a section.
  std::string_view take();

 private:
  std::string row_;
  std::string section_;  // Keeps its memory from one add() to the next.
  std::size_t sections_ = 0;
};

// A view of one section of a row.
class JournalSection {
 public:
  JournalSection(Partition partition, std::string_view bytes)
      : partition_(partition), bytes_(bytes) {}

  Partition partition() const { return partition_; }
  Actor actor() const;  // The actor that the replica had.
  void for_each_run(absl::FunctionRef<void(const LogRun&)> visit) const;
  // Adds the section's dots and counts to `state`. Returns false, with no change, if it is obsolete.
  bool extend(ReplicaState& state) const;

 private:
  Partition partition_;
  std::string_view bytes_;
};

// Visits the sections of a row. Returns DATA_LOSS, and visits none, if the row is corrupt.
absl::Status visit_journal_row(std::string_view row,
                               absl::FunctionRef<void(const JournalSection&)> visit);

// A copy of the journals of all shards. Read it before the replica records that it is to extend:
// the result is then a state that the replica has had since, even if commits go on.
class StoredJournal {
 public:
  StoredJournal() = default;
  StoredJournal(const StoredJournal&) = delete;
  StoredJournal& operator=(const StoredJournal&) = delete;

  absl::Status read(const Readable& engine);

  const Clock& rows() const { return names_; }
  bool mentions(Partition partition) const { return sections_.contains(partition); }

  // The sections that extend one record. They are all from one shard's journal.
  struct Replay {
    std::vector<JournalSection> sections;
    Actor journal{};  // See journal_actor().
  };
  // Adds the journal's newer dots and counts to `state`, as read from the partition's record.
  Replay extend(Partition partition, ReplicaState& state) const;
  // Reads that record and extends it. Returns an empty state without an actor if there is none.
  absl::StatusOr<ReplicaState> read_state(const Readable& engine, Partition partition) const;

 private:
  std::deque<std::string> rows_;
  Clock names_;
  std::map<Partition, std::vector<std::pair<Actor, JournalSection>>> sections_;
};

// Returns one partition's stored state. Each call reads the whole journal, so use StoredJournal for
// several partitions.
absl::StatusOr<ReplicaState> read_replica_state(const Readable& engine, Partition partition);

}  // namespace kv::storage

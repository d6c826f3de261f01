// The request ids that a replica knows, each with the write that it made. A client may send a request
// again, and this index keeps it from being applied twice (docs/design/request-ids.md).
//
// A RequestId has a *name*, which identifies the request, and a *digest* of what it asks for. Each
// record is stored once, in the generation that is open when it arrives (generations.h). A filter in
// memory says which generations may have a name, so a new name rarely costs a read. The filters only
// save reads: results are the same while they are being rebuilt, and when their memory runs out.
//
// Failed reads are returned as they are; the caller marks the replica corrupt. A copy of the index
// can read a snapshot of the same moment. Not thread-safe: part of one replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/replica/requests/generations.h"
#include "node/replica/requests/request_limits.h"
#include "node/replica/step.h"
#include "node/storage/record_codec.h"

namespace kv {

struct FilterBudget;

// A record with the number of the generation that holds it, or 0 if it is stored in an older format.
struct StoredRequest : storage::RequestRecord {
  std::uint64_t generation = 0;
};

// The clocks by which request ids expire.
struct RequestClocks {
  // The true time lies between the two.
  struct Bounds {
    WallMs earliest;
    WallMs latest;
  };
  WallMs wall;  // This node's clock.
  // From the clocks of a majority of the replicas. The ids of strict keys expire only by these.
  std::optional<Bounds> majority{};
};

// True if `a` counts rather than `b`, another attempt of the same request. The earlier attempt counts,
// as far as the records tell. So a duplicate is undone by the node of the retry, and not by the node
// that has just failed. Attempts from before format 4 come first, in the order of their dots.
bool counts_before(const storage::RequestRecord& a, const storage::RequestRecord& b);

class RequestIndex {
 public:
  // `size` is the number of records that are already stored.
  RequestIndex(Partition partition, std::uint64_t size);

  // Makes new filters take their memory from `budget`. By default the index has a budget of its own.
  void share_budget(std::shared_ptr<FilterBudget> budget) { budget_ = std::move(budget); }
  // Stores new records in generations from now on, which requires disk format 3.
  void allow_generations() { are_generations_allowed_ = true; }
  // Forgets all records, for use after the partition has been erased.
  void reset();

  std::uint64_t size() const { return size_; }

  // Reads the list of generations, unless that has been done. Every lookup does so, too.
  absl::Status ready(const storage::View& view) const;

  // Returns all records with this name, ordered by counts_before().
  absl::StatusOr<std::vector<StoredRequest>> named(const storage::View& view,
                                                   std::uint64_t name) const;
  // Returns the record with this name and dot, or nullopt.
  absl::StatusOr<std::optional<storage::RequestRecord>> get(const storage::View& view,
                                                            std::uint64_t name, Dot dot) const;
  // Returns the write that the request has made, or nullopt. If it was made several times, returns
  // the one that counts. If the name is known only with another digest,
  // returns that record.
  absl::StatusOr<std::optional<storage::RequestRecord>> find(const storage::View& view,
                                                             const RequestId& id) const;

  struct Page {
    std::vector<storage::RequestRecord> requests;
    std::string cursor;  // Empty in the last page. Otherwise it sorts after all earlier cursors.
  };
  // Returns up to `limit` records that follow `cursor`. An empty cursor means the beginning.
  absl::StatusOr<Page> page(const storage::View& view, std::string_view cursor,
                            std::size_t limit) const;

  // Stores a record that is not stored yet. Precondition: ready() or a lookup has succeeded.
  void add(Transaction& tx, const storage::RequestRecord& request);
  // Stores those of the records that are not stored yet.
  absl::Status add_missing(Transaction& tx, const std::vector<storage::RequestRecord>& requests);
  // Overwrites a record that named() has returned since the last maintain().
  void update(storage::WriteBatch& batch, const StoredRequest& request) const;

  // Closes the open generation when it is due, forgets requests whose window has passed, and rebuilds
  // filters. Returns how much of `budget` it has used; all of it means that work may be left. While
  // there is room, a request is kept until its dot `is_stable`, since a replica that lacks the write
  // may still make it again.
  absl::StatusOr<std::size_t> maintain(Transaction& tx, const RequestClocks& clocks,
                                       const RequestLimits& limits, std::size_t budget,
                                       absl::FunctionRef<bool(Dot)> is_stable);
  // Returns how many requests wait to be forgotten or to enter a filter, or 0 if a read fails. It
  // reads at most `most` entries.
  std::uint64_t backlog(const storage::View& view, WallMs wall, const RequestLimits& limits,
                        std::size_t most) const;

 private:
  std::shared_ptr<NameFilter> new_filter(std::uint64_t expected) const;
  // Moves the unstable records of the expired generation at `place` to the open one while there is
  // `room`, and then erases it. Returns the work done; if that is all of `budget`, it must be repeated.
  absl::StatusOr<std::size_t> expire(Transaction& tx, std::size_t place, std::uint64_t room,
                                     std::size_t budget, absl::FunctionRef<bool(Dot)> is_stable);

  Partition partition_;
  std::uint64_t size_;
  bool are_generations_allowed_ = false;

  // The first lookup sets these.
  mutable bool is_ready_;
  mutable RequestGenerations generations_;
  mutable std::uint64_t last_number_ = 0;
  mutable std::shared_ptr<FilterBudget> budget_;
};

}  // namespace kv

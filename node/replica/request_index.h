// The request ids that a replica knows, each with the write that it made. A client may send a request
// again, and this index keeps it from being applied twice (docs/design/request-ids.md).
//
// A RequestId has a *name*, which identifies the request, and a *digest* of what it asks for.
// Records are stored by name and dot, with a second index by age. Failed reads are returned as they
// are; the caller marks the replica corrupt. Not thread-safe: part of one replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/limits.h"
#include "node/replica/step.h"
#include "node/storage/record_codec.h"

namespace kv {

struct RequestLimits {
  // How long a request is remembered, counted from the timestamp of its write.
  std::int64_t window_ms = kRequestWindowMs;
  std::uint64_t most = kMaxRequestsPerPartition;  // The most records in one partition.
  // Above this many records, none is kept beyond its window for a replica that is away.
  std::uint64_t most_for_absent = kMaxRequestsForAbsent;
};

class RequestIndex {
 public:
  // `size` is the number of records that are already stored.
  RequestIndex(Partition partition, std::uint64_t size) : partition_(partition), size_(size) {}

  std::uint64_t size() const { return size_; }

  // Returns all records with this name, ordered by dot.
  absl::StatusOr<std::vector<storage::RequestRecord>> named(const storage::View& view,
                                                            std::uint64_t name) const;
  // Returns the record with this name and dot, or nullopt.
  absl::StatusOr<std::optional<storage::RequestRecord>> get(const storage::View& view,
                                                            std::uint64_t name, Dot dot) const;
  // Returns the write that the request has made, or nullopt. If it was made several times, returns
  // the one that counts, which has the least dot. If the name is known only with another digest,
  // returns that record.
  absl::StatusOr<std::optional<storage::RequestRecord>> find(const storage::View& view,
                                                             const RequestId& id) const;

  // Stores a record that is not stored yet.
  void add(storage::WriteBatch& batch, const storage::RequestRecord& request);
  // Stores those of the records that are not stored yet.
  absl::Status add_missing(Transaction& tx, const std::vector<storage::RequestRecord>& requests);
  // Overwrites the stored record that has the same name and dot.
  void update(storage::WriteBatch& batch, const storage::RequestRecord& request);

  // Forgets up to `limit` requests whose window has passed, and returns how many it looked at. While
  // there is room, a request is kept until its dot `is_stable`, since a replica that lacks the write
  // may still make it again.
  absl::StatusOr<std::size_t> drop_old(Transaction& tx, WallMs wall, const RequestLimits& limits,
                                       std::size_t limit, absl::FunctionRef<bool(Dot)> is_stable);
  // Returns how many requests drop_old() has to look at, up to `most`, or 0 if the read fails.
  std::uint64_t backlog(const storage::View& view, WallMs wall, const RequestLimits& limits,
                        std::size_t most) const;

 private:
  // Returns up to `limit` keys of the age index whose time is at most `until`.
  absl::StatusOr<std::vector<std::string>> ages_until(const storage::View& view, WallMs until,
                                                      std::size_t limit) const;

  Partition partition_;
  std::uint64_t size_;
};

}  // namespace kv

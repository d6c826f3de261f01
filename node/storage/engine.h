// The storage port: all that the core asks of a disk.
//
// An ordered map of bytes to bytes in three families, written by whole batches. Two engines exist,
// the in-memory one (tests and simulation; it can lose what was not synced) and RocksDB
// (node/runtime/rocksdb); both pass the contract suite in engine_contract.h.
//
// Contract
//   - commit() is atomic: after a crash either all of a batch is there or nothing, and if a batch
//     survives, all batches committed before it do.
//   - commit() that answers RESOURCE_EXHAUSTED (disk full) changed nothing, and may be tried again
//     later. After any other failure it is unknown whether the batch is there, until a restart.
//   - A commit survives the death of the process. It survives power loss once a sync() that began
//     after it has returned OK.
//   - get() and scan() see every commit that has returned. One scan() sees one moment.
//   - An absent key is an OK answer. A status other than OK means that the engine does not know:
//     DATA_LOSS for damage that it found, otherwise the I/O error. It is never to be taken for
//     absence. What was damaged can be erased by a range, and then be written and read again.
//   - The latest commits can be read again, in their order (changes.h). How many are kept is bounded;
//     those that a power loss takes are taken there, too, and their positions come again.
// Threads: get, scan, snapshot, position, changes, disk_bytes, room and sync may be called from any thread, beside
// one thread that calls commit.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/storage/changes.h"
#include "node/storage/write_batch.h"

namespace kv::storage {

// Called with each key and value in the order of the scan; returns false to stop. The views die
// with the call.
using Visitor = std::function<bool(std::string_view key, std::string_view value)>;

class Readable {
 public:
  virtual ~Readable() = default;

  virtual absl::StatusOr<std::optional<std::string>> get(Family family,
                                                         std::string_view key) const = 0;

  // Keys in [from, to); an empty `to` means to the end of the family.
  virtual absl::Status scan(Family family, std::string_view from, std::string_view to,
                            const Visitor& visit) const = 0;
  // The same in descending order. `to` must not be empty. Engines offer it, but snapshots need not.
  virtual absl::Status scan_reverse(Family /*family*/, std::string_view /*from*/,
                                    std::string_view /*to*/, const Visitor& /*visit*/) const {
    return absl::UnimplementedError("only an engine can be scanned in reverse");
  }
};

class Engine : public Readable {
 public:
  // What has been committed so far, whatever is committed later; except that a range which is erased later may vanish from it.
  // It keeps the disk space of what is overwritten. The engine outlives it.
  virtual std::unique_ptr<const Readable> snapshot() const = 0;

  virtual absl::Status commit(const WriteBatch& batch) = 0;

  // Makes every commit that returned before this call durable. After a failure nothing is known to
  // be durable any more, and the process must end (the kernel may have dropped the dirty pages that
  // it failed to write).
  virtual absl::Status sync() = 0;

  // Where the next commit will stand among all that were ever made.
  virtual std::uint64_t position() const = 0;

  // The commits from `from` on, which is a position that was seen here. OUT_OF_RANGE, also later from the reader: it is none
  // of what is kept. The engine outlives the reader.
  virtual absl::StatusOr<std::unique_ptr<ChangeReader>> changes(std::uint64_t from) const = 0;

  virtual std::uint64_t disk_bytes() const = 0;  // tables and logs, approximately

  // RESOURCE_EXHAUSTED while hardly any space is left: only what makes room should still be committed. The text is for people.
  virtual absl::Status room() const { return absl::OkStatus(); }
};

}  // namespace kv::storage

// The request records that are stored under one key prefix, ordered by name and dot.
//
// The part of a record's key that follows the prefix is its *position* (storage/keys.h). Reads
// return DATA_LOSS for a record that cannot be decoded. A table has no state besides its prefix.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/storage/record_codec.h"
#include "node/storage/view.h"

namespace kv {

class RequestTable {
 public:
  struct Codec {
    std::string (*encode)(const storage::RequestRecord& request);
    absl::StatusOr<storage::RequestRecord> (*decode)(std::string_view position,
                                                     std::string_view value);
  };
  RequestTable(std::string prefix, Codec codec) : prefix_(std::move(prefix)), codec_(codec) {}

  // Returns the table of a generation (generations.h).
  static RequestTable of_generation(Partition partition, std::uint64_t number);

  // The visitor returns false to stop. It must not change the view's batch.
  using Visitor = absl::FunctionRef<bool(const storage::RequestRecord&)>;
  // Visits the records with this name.
  absl::Status visit_named(const storage::View& view, std::uint64_t name, Visitor visit) const;
  // Visits the records that follow the position `after`, or all of them if it is empty.
  absl::Status visit_after(const storage::View& view, std::string_view after, Visitor visit) const;
  absl::StatusOr<std::optional<storage::RequestRecord>> get(const storage::View& view,
                                                            std::uint64_t name, Dot dot) const;

  void put(storage::WriteBatch& batch, const storage::RequestRecord& request) const;
  void erase(storage::WriteBatch& batch, std::uint64_t name, Dot dot) const;
  // Erases all records without reading them. The table must not be used afterwards.
  void erase_all(storage::WriteBatch& batch) const;

 private:
  absl::Status scan(const storage::View& view, std::string_view from, std::string_view to,
                    Visitor visit) const;

  std::string prefix_;
  Codec codec_;
};

}  // namespace kv

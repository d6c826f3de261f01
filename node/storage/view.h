// The engine as it will be once a batch under construction is committed: what code that is building
// a batch must read.
//
// Not of a batch that erases ranges. Holds references to both; neither may die first. Not thread-safe with changes to the batch.
#pragma once

#include <string>
#include <vector>

#include "node/storage/engine.h"

namespace kv::storage {

class View {
 public:
  View(const Readable& engine, const WriteBatch& pending) : engine_(engine), pending_(pending) {}

  absl::StatusOr<std::optional<std::string>> get(Family family, std::string_view key) const;

  // As Engine::scan, with the pending changes merged in.
  absl::Status scan(Family family, std::string_view from, std::string_view to,
                    const Visitor& visit) const;
  absl::Status scan_reverse(Family family, std::string_view from, std::string_view to,
                            const Visitor& visit) const;

  // Returns the first `limit` keys in [from, to). `limit` must be positive.
  absl::StatusOr<std::vector<std::string>> keys(Family family, std::string_view from,
                                                std::string_view to, std::size_t limit) const;

 private:
  const Readable& engine_;
  const WriteBatch& pending_;
};

}  // namespace kv::storage

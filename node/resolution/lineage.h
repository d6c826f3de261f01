// How a version of a strict key came to be: what whoever tries again must know, so that nothing is done twice. Plain data.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "node/base/hlc.h"
#include "node/base/types.h"

namespace kv {

struct Lineage {
  // Names the write that made the value, or deleted it. It stays when the version is proposed again under a later time.
  Hlc fence{};

  // Ballots of the latest proposals that changed the key, ascending. Of those up to `proposals_after` nothing is known.
  std::vector<Hlc> proposals{};
  Hlc proposals_after{};

  // The latest writes that their clients may send again, ordered by fence. Before format 3, some up to
  // `requests_after` were forgotten to make room.
  struct Request {
    RequestId id;
    Hlc fence;
    std::int64_t sum = 0;    // of an addition
    bool is_pinned = false;  // an earlier attempt may still come, so it must not be forgotten early
    bool operator==(const Request&) const = default;
  };
  std::vector<Request> requests{};
  Hlc requests_after{};

  std::int64_t keep_ms = 0;  // a marker stays so long, for the sake of all this

  // From format 3 on, requests move into the replicas' archives (docs/design/strict-keys.md#retries).
  // Those up to this fence are archived: by this version if it lists them, or else by an earlier one.
  Hlc archived_to{};
  Hlc inherited_to{};  // Those after this fence were archived by this version's coordinator.
  Hlc retried_to{};    // The fence of the last archived request that was pinned.
  bool operator==(const Lineage&) const = default;
};

// A lineage or none. Small, because every version has the place for one.
class SharedLineage {
 public:
  SharedLineage() = default;
  explicit SharedLineage(Lineage lineage)
      : lineage_(std::make_shared<const Lineage>(std::move(lineage))) {}

  explicit operator bool() const { return lineage_ != nullptr; }
  const Lineage& operator*() const { return *lineage_; }
  const Lineage* operator->() const { return lineage_.get(); }
  bool operator==(const SharedLineage& other) const {
    return lineage_ == other.lineage_ || (*this && other && **this == *other);
  }

 private:
  std::shared_ptr<const Lineage> lineage_;
};

}  // namespace kv

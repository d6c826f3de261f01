// The keys of a shard that have reached the limit of siblings, for the log and the metrics.
//
// A key is listed when a write or a merge takes it to the limit, or when a put is rejected for it.
// It stays until it shrinks below the limit. The list is kept in memory only, and has the
// most recent keys if there are too many. Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/time.h"
#include "node/base/types.h"
#include "node/resolution/object.h"

namespace kv {

struct FullKey {
  Partition partition;
  std::string key;  // a storage key
  std::size_t siblings = 0;
  std::size_t bytes = 0;
  bool is_logged = false;
};

class FullKeys {
 public:
  static constexpr std::size_t kMaxListed = 16;
  static constexpr std::int64_t kWarningIntervalMs = 10'000;

  // `object` is the key's new state. It is called for every change, so the usual case is inline.
  void on_change(Partition partition, std::string_view key, const Object& object) {
    if (object.versions.size() > 1 || !keys_.empty()) update(partition, key, object, false);
  }
  void on_rejected_put(Partition partition, std::string_view key, const Object& object) {
    update(partition, key, object, true);
  }

  // Returns a log line for a listed key that has had none, at most once in kWarningIntervalMs.
  std::optional<std::string> take_warning(Instant now);

  const std::vector<FullKey>& listed() const { return keys_; }

 private:
  void update(Partition partition, std::string_view key, const Object& object, bool is_rejected);

  std::vector<FullKey> keys_;  // the oldest first
  Instant next_warning_{};
};

}  // namespace kv

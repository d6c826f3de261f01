#include "node/replica/full_keys.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/resolution/policy.h"
#include "node/storage/keys.h"

namespace kv {

void FullKeys::update(Partition partition, std::string_view key, const Object& object,
                      bool is_rejected) {
  if (!storage::policy_of(key).has_siblings()) return;
  const std::size_t siblings = object.versions.size();
  std::size_t bytes = 0;
  for (const Version& version : object.versions)
    bytes += version.value.has_value() ? version.value->size() : 0;
  const bool is_full =
      is_rejected || siblings >= kMaxSiblings || (siblings > 1 && bytes >= kMaxSiblingBytes);
  const auto listed = std::ranges::find(keys_, key, &FullKey::key);
  if (listed == keys_.end()) {
    if (!is_full) return;
    if (keys_.size() == kMaxListed) keys_.erase(keys_.begin());
    keys_.push_back({partition, std::string(key), siblings, bytes});
  } else if (is_full || (siblings >= listed->siblings && bytes >= listed->bytes)) {
    // A key that has rejected a large put may be below the limit. It stays listed until it shrinks.
    listed->siblings = siblings;
    listed->bytes = bytes;
  } else {
    keys_.erase(listed);
  }
}

std::optional<std::string> FullKeys::take_warning(Instant now) {
  const auto next = std::ranges::find(keys_, false, &FullKey::is_logged);
  if (next == keys_.end() || now < next_warning_) return std::nullopt;
  next->is_logged = true;
  next_warning_ = after_ms(now, kWarningIntervalMs);
  return absl::StrCat(
      "key \"", absl::CHexEscape(std::string(storage::user_key_of(next->key))), "\" in bucket \"",
      std::string(storage::bucket_of(next->key)), "\" has reached the limit of siblings: it has ",
      next->siblings, " of ", next->bytes, " bytes, and puts beyond ", kMaxSiblings, " or ",
      kMaxSiblingBytes, " bytes are rejected. Read it and write with the token of that read");
}

}  // namespace kv

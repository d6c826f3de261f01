// A range of keys as scans show it: without what is hidden, and with each Redis key in the form of format 1.
#include "node/replica/replica.h"
#include "node/storage/database.h"
#include "node/storage/keys.h"

namespace kv {

absl::Status Replica::read_shown_range(const storage::View& view, std::string_view from,
                                       std::string_view end, std::size_t max_items,
                                       std::size_t max_bytes, std::vector<Item>& items,
                                       bool& more) const {
  absl::Status status = read_range(view, from, end, max_items, max_bytes, items, more);
  if (!status.ok()) return status;
  std::vector<Item> stored = std::exchange(items, {});
  // Makes room for the time, which hide_ended() fills in.
  std::string looked_at;
  const auto add_time = [&](const std::string& expiry) {
    if (!status.ok() || expiry < from || (!items.empty() && items.back().key >= expiry)) return;
    if (std::exchange(looked_at, expiry) == expiry) return;
    const auto strings = read_strings(view, expiry);
    status = strings.status();
    if (strings.ok() && !storage::times_of({}, *strings).empty()) items.push_back({expiry, {}, {}});
  };
  for (Item& item : stored) {
    if (PolicyKind{item.key.front()} == PolicyKind::kRedis)
      if (const std::string expiry = storage::beside(item.key, storage::kExpiryField);
          expiry < item.key)
        add_time(expiry);
    items.push_back(std::move(item));
  }
  // A range of that leaf alone.
  const std::string first = std::string(from) + static_cast<char>(PolicyKind::kRegister);
  if (!more && first < end && storage::is_leaf_key(first) && storage::is_expiry(first))
    add_time(first);
  if (status.ok()) status = hide_ended(view, items);
  if (status.ok()) status = show_field_times(view, items);
  if (status.ok()) status = name_early_segments(view, from, end, items, more);
  return status.ok() ? fold_segments(view, max_bytes, items, more) : status;
}

}  // namespace kv

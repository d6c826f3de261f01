#include "node/storage/view.h"

#include "node/base/check.h"

namespace kv::storage {

absl::StatusOr<std::optional<std::string>> View::get(Family family, std::string_view key) const {
  KV_CHECK(!pending_.erases_live_range(), "nobody reads through what erases a range");
  const auto& changes = pending_.changes();
  if (!changes.empty()) {
    const auto it = changes.find(WriteBatch::Key{family, key});
    if (it != changes.end()) return std::optional<std::string>(it->second.value);
  }
  return engine_.get(family, key);
}

absl::Status View::scan(Family family, std::string_view from, std::string_view to,
                        const Visitor& visit) const {
  KV_CHECK(!pending_.erases_live_range(), "nobody reads through what erases a range");
  const auto& changes = pending_.changes();
  auto next = changes.lower_bound(WriteBatch::Key{family, from});
  const auto in_range = [&] {
    return next != changes.end() && next->first.first == family &&
           (to.empty() || next->first.second < to);
  };
  if (!in_range()) return engine_.scan(family, from, to, visit);
  bool stopped = false;
  const auto visit_pending = [&] {
    const std::optional<std::string_view>& value = next->second.value;
    if (value.has_value() && !visit(next->first.second, *value)) stopped = true;
    ++next;
  };
  const absl::Status status =
      engine_.scan(family, from, to, [&](std::string_view key, std::string_view value) {
        while (!stopped && in_range() && next->first.second < key) visit_pending();
        if (stopped) return false;
        if (in_range() && next->first.second == key) {
          visit_pending();
          return !stopped;
        }
        stopped = !visit(key, value);
        return !stopped;
      });
  if (!status.ok()) return status;
  while (!stopped && in_range()) visit_pending();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> View::keys(Family family, std::string_view from,
                                                    std::string_view to, std::size_t limit) const {
  std::vector<std::string> found;
  const absl::Status status = scan(family, from, to, [&](std::string_view key, std::string_view) {
    found.emplace_back(key);
    return found.size() < limit;
  });
  if (!status.ok()) return status;
  return found;
}

}  // namespace kv::storage

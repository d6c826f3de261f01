#include "node/storage/view.h"

#include <functional>
#include <iterator>

#include "node/base/check.h"

namespace kv::storage {
namespace {

// Visits what `scan_engine` finds, merged with the pending changes from `next` on. Both come in the
// order of `precedes`.
template <typename Iterator, typename InRange, typename Order, typename Scan>
absl::Status merge_pending(Iterator next, const InRange& in_range, Order precedes,
                           const Visitor& visit, const Scan& scan_engine) {
  if (!in_range(next)) return scan_engine(visit);
  bool stopped = false;
  const auto visit_pending = [&] {
    const std::optional<std::string_view>& value = next->second.value;
    if (value.has_value() && !visit(next->first.second, *value)) stopped = true;
    ++next;
  };
  const absl::Status status = scan_engine([&](std::string_view key, std::string_view value) {
    while (!stopped && in_range(next) && precedes(next->first.second, key)) visit_pending();
    if (stopped) return false;
    if (in_range(next) && next->first.second == key) {
      visit_pending();
      return !stopped;
    }
    stopped = !visit(key, value);
    return !stopped;
  });
  if (!status.ok()) return status;
  while (!stopped && in_range(next)) visit_pending();
  return absl::OkStatus();
}

}  // namespace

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
  const auto in_range = [&](const auto& change) {
    return change != changes.end() && change->first.first == family &&
           (to.empty() || change->first.second < to);
  };
  return merge_pending(
      changes.lower_bound(WriteBatch::Key{family, from}), in_range, std::less<>(), visit,
      [&](const Visitor& stored) { return engine_.scan(family, from, to, stored); });
}

absl::Status View::scan_reverse(Family family, std::string_view from, std::string_view to,
                                const Visitor& visit) const {
  KV_CHECK(!pending_.erases_live_range(), "nobody reads through what erases a range");
  const auto& changes = pending_.changes();
  const auto in_range = [&](const auto& change) {
    return change != changes.rend() && change->first.first == family &&
           change->first.second >= from;
  };
  return merge_pending(std::make_reverse_iterator(changes.lower_bound(WriteBatch::Key{family, to})),
                       in_range, std::greater<>(), visit, [&](const Visitor& stored) {
                         return engine_.scan_reverse(family, from, to, stored);
                       });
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

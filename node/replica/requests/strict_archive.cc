#include "node/replica/requests/strict_archive.h"

#include <algorithm>

namespace kv {

std::vector<storage::RequestRecord> archived_by(const Version& version) {
  std::vector<storage::RequestRecord> records;
  if (!version.lineage) return records;
  for (const Lineage::Request& request : version.lineage->requests) {
    if (request.fence > version.lineage->archived_to) break;
    records.push_back({.id = request.id,
                       .dot = version.dot,
                       .hlc = request.fence,
                       .is_strict = true,
                       .sum = request.sum,
                       .previous = records.empty() ? 0 : records.back().id.name});
  }
  return records;
}

absl::StatusOr<std::vector<storage::RequestRecord>> find_archived(
    const RequestIndex& index, const storage::View& view, const std::vector<std::uint64_t>& names) {
  std::vector<storage::RequestRecord> found;
  for (const std::uint64_t name : names) {
    const auto all = index.named(view, name);
    if (!all.ok()) return all.status();
    const auto latest = std::max_element(
        all->begin(), all->end(), [](const auto& a, const auto& b) { return a.hlc < b.hlc; });
    if (latest != all->end()) found.push_back(*latest);
  }
  return found;
}

}  // namespace kv

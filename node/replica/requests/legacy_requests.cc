#include "node/replica/requests/legacy_requests.h"

#include <algorithm>
#include <string>
#include <vector>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv::legacy_requests {

using storage::Family;

namespace {

// Returns up to `limit` keys of the age index whose time is at most `until`.
absl::StatusOr<std::vector<std::string>> ages_until(const storage::View& view, Partition partition,
                                                    WallMs until, std::size_t limit) {
  return view.keys(Family::kMeta, storage::request_age_prefix(partition),
                   storage::request_age_key(partition, {WallMs{until.ms + 1}}), limit);
}

absl::StatusOr<storage::RequestRecord> decode(std::string_view /*position*/,
                                              std::string_view value) {
  return storage::decode_request(value);
}

}  // namespace

RequestTable table(Partition partition) {
  return {storage::requests_prefix(partition), {storage::encode_request, decode}};
}

void add(storage::WriteBatch& batch, Partition partition, const storage::RequestRecord& request) {
  const WallMs at{request.hlc.wall_ms()};
  table(partition).put(batch, request);
  batch.put(Family::kMeta, storage::request_age_key(partition, {at, request.id.name, request.dot}),
            "");
}

absl::StatusOr<Progress> drop_old(Transaction& tx, Partition partition, std::uint64_t size,
                                  WallMs wall, const RequestLimits& limits, std::size_t limit,
                                  absl::FunctionRef<bool(Dot)> is_stable) {
  const std::string prefix = storage::request_age_prefix(partition);
  WallMs over{wall.ms - limits.window_ms};
  if (KV_PLANTED(kRequestsDroppedEarly)) over = wall;
  const auto old = ages_until(tx.view, partition, over, limit);
  if (!old.ok()) return old.status();
  // Requests stamped by a clock that was far ahead must not be kept longer than others.
  const auto ahead = tx.view.keys(
      Family::kMeta, storage::request_age_key(partition, {WallMs{wall.ms + limits.window_ms + 1}}),
      storage::prefix_end(prefix), limit);
  if (!ahead.ok()) return ahead.status();
  const auto look_again = [&](const std::string& entry, WallMs at) {
    storage::RequestAge age = storage::request_age_of_key(entry);
    age.at = at;
    tx.batch.erase(Family::kMeta, entry);
    tx.batch.put(Family::kMeta, storage::request_age_key(partition, age), "");
  };
  for (const std::string& entry : *ahead) {
    KV_MARK(kRequestAhead);
    look_again(entry, wall);
  }
  std::size_t dropped = 0;
  for (const std::string& entry : *old) {
    const storage::RequestAge age = storage::request_age_of_key(entry);
    bool is_lacked = !is_stable(age.dot);
    if (KV_PLANTED(kRequestsDroppedEarly)) is_lacked = false;
    if (is_lacked && size - dropped <= limits.room_for_absent()) {
      KV_MARK(kRequestKept);
      look_again(entry, WallMs{over.ms + limits.window_ms / 8 + 1});
      continue;
    }
    KV_MARK(kRequestDropped);
    tx.batch.erase(Family::kMeta, entry);
    table(partition).erase(tx.batch, age.name, age.dot);
    ++dropped;
  }
  return Progress{std::max(old->size(), ahead->size()), dropped};
}

std::uint64_t count_until(const storage::View& view, Partition partition, WallMs until,
                          std::size_t most) {
  if (most == 0) return 0;
  const auto old = ages_until(view, partition, until, most);
  return old.ok() ? old->size() : 0;
}

}  // namespace kv::legacy_requests

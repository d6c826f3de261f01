#include "node/replica/request_index.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;
using storage::RequestRecord;

absl::StatusOr<std::vector<RequestRecord>> RequestIndex::named(const storage::View& view,
                                                               std::uint64_t name) const {
  std::vector<RequestRecord> requests;
  if (size_ == 0) return requests;
  absl::Status corrupt;
  const std::string prefix = storage::request_prefix(partition_, name);
  const absl::Status status =
      view.scan(Family::kMeta, prefix, storage::prefix_end(prefix), [&](auto, auto value) {
        auto request = storage::decode_request(value);
        if (request.ok())
          requests.push_back(*request);
        else
          corrupt = request.status();
        return request.ok();
      });
  if (!status.ok()) return status;
  if (!corrupt.ok()) return corrupt;
  return requests;
}

absl::StatusOr<std::optional<RequestRecord>> RequestIndex::get(const storage::View& view,
                                                               std::uint64_t name, Dot dot) const {
  const auto bytes = view.get(Family::kMeta, storage::request_key(partition_, name, dot));
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::nullopt;
  const auto request = storage::decode_request(**bytes);
  if (!request.ok()) return request.status();
  return *request;
}

absl::StatusOr<std::optional<RequestRecord>> RequestIndex::find(const storage::View& view,
                                                                const RequestId& id) const {
  const auto requests = named(view, id.name);
  if (!requests.ok()) return requests.status();
  if (requests->empty()) return std::nullopt;
  const auto made = std::find_if(requests->begin(), requests->end(),
                                 [&](const RequestRecord& request) { return request.id == id; });
  return made == requests->end() ? requests->front() : *made;
}

void RequestIndex::add(storage::WriteBatch& batch, const RequestRecord& request) {
  const WallMs at{request.hlc.wall_ms()};
  update(batch, request);
  batch.put(Family::kMeta, storage::request_age_key(partition_, {at, request.id.name, request.dot}),
            "");
  ++size_;
}

absl::Status RequestIndex::add_missing(Transaction& tx,
                                       const std::vector<RequestRecord>& requests) {
  for (const storage::RequestRecord& request : requests) {
    const auto known =
        tx.view.get(Family::kMeta, storage::request_key(partition_, request.id.name, request.dot));
    if (!known.ok()) return known.status();
    if (!known->has_value()) add(tx.batch, request);
  }
  return absl::OkStatus();
}

void RequestIndex::update(storage::WriteBatch& batch, const RequestRecord& request) {
  batch.put(Family::kMeta, storage::request_key(partition_, request.id.name, request.dot),
            storage::encode_request(request));
}

absl::StatusOr<std::vector<std::string>> RequestIndex::ages_until(const storage::View& view,
                                                                  WallMs until,
                                                                  std::size_t limit) const {
  return view.keys(Family::kMeta, storage::request_age_prefix(partition_),
                   storage::request_age_key(partition_, {WallMs{until.ms + 1}}), limit);
}

absl::StatusOr<std::size_t> RequestIndex::drop_old(Transaction& tx, WallMs wall,
                                                   const RequestLimits& limits, std::size_t limit,
                                                   absl::FunctionRef<bool(Dot)> is_stable) {
  if (KV_PLANTED(kRequestsNeverDropped)) return 0;
  if (size_ == 0) return 0;
  const std::string prefix = storage::request_age_prefix(partition_);
  WallMs over{wall.ms - limits.window_ms};
  if (KV_PLANTED(kRequestsDroppedEarly)) over = wall;
  const auto old = ages_until(tx.view, over, limit);
  if (!old.ok()) return old.status();
  // Requests stamped by a clock that was far ahead must not be kept longer than others.
  const auto ahead = tx.view.keys(
      Family::kMeta, storage::request_age_key(partition_, {WallMs{wall.ms + limits.window_ms + 1}}),
      storage::prefix_end(prefix), limit);
  if (!ahead.ok()) return ahead.status();
  const auto look_again = [&](const std::string& entry, WallMs at) {
    storage::RequestAge age = storage::request_age_of_key(entry);
    age.at = at;
    tx.batch.erase(Family::kMeta, entry);
    tx.batch.put(Family::kMeta, storage::request_age_key(partition_, age), "");
  };
  for (const std::string& entry : *ahead) {
    KV_MARK(kRequestAhead);
    look_again(entry, wall);
  }
  for (const std::string& entry : *old) {
    const storage::RequestAge age = storage::request_age_of_key(entry);
    bool is_lacked = !is_stable(age.dot);
    if (KV_PLANTED(kRequestsDroppedEarly)) is_lacked = false;
    if (is_lacked && size_ <= std::min(limits.most / 2, limits.most_for_absent)) {
      KV_MARK(kRequestKept);
      look_again(entry, WallMs{over.ms + limits.window_ms / 8 + 1});
      continue;
    }
    KV_MARK(kRequestDropped);
    tx.batch.erase(Family::kMeta, entry);
    tx.batch.erase(Family::kMeta, storage::request_key(partition_, age.name, age.dot));
    --size_;
  }
  return std::max(old->size(), ahead->size());
}

std::uint64_t RequestIndex::backlog(const storage::View& view, WallMs wall,
                                    const RequestLimits& limits, std::size_t most) const {
  if (size_ == 0 || most == 0) return 0;
  const auto old = ages_until(view, WallMs{wall.ms - limits.window_ms}, most);
  return old.ok() ? old->size() : 0;
}

}  // namespace kv

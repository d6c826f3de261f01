#include "node/service/watch_stream.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/coordinator/validate.h"

namespace kv {

WatchStream::WatchStream(const Admission& admission, const Watching& watching,
                         v1::WatchRequest request, Deliver deliver)
    : watching_(watching),
      request_(std::move(request)),
      deliver_(std::move(deliver)),
      admission_(admission, request_),
      id_(watching.hub.new_id()) {}

void WatchStream::start(const ClientCall& call) {
  admission_.begin(call, [this](const v1::Failure& failure) {
    failure.code() == 0 ? find_bucket() : deliver(failure);
  });
}

void WatchStream::next() {
  watching_.hub.next(id_, [this](auto message) { admit(std::move(message)); });
}

void WatchStream::cancel() {
  *gone_ = true;
  watching_.hub.look_for_gone();
}

void WatchStream::find_bucket() {
  watching_.buckets.find(request_.bucket(), after_ms(monotonic_now(), kDefaultDeadlineMs),
                         [this](const storage::Bucket& bucket, const v1::Failure& failure) {
                           failure.code() == 0 ? open(bucket) : deliver(failure);
                         });
}

void WatchStream::open(const storage::Bucket& bucket) {
  auto range = range_in(bucket);
  if (!range.ok()) return deliver(not_applied(range.status()));
  std::optional<std::string> token;
  if (!request_.token().empty()) token = request_.token();
  watching_.hub.open(id_, *std::move(range), std::move(token), gone_,
                     [this, n = bucket.n](auto message) {
                       if (message.ok()) add_partitions(n, *message);
                       admit(std::move(message));
                     });
}

absl::StatusOr<storage::KeyRange> WatchStream::range_in(const storage::Bucket& bucket) const {
  if (request_.what_case() == v1::WatchRequest::kPrefix)
    return checked_watch_of_prefix(bucket, request_.prefix());
  auto range = checked_watch(bucket, request_.key());
  if (!range.ok()) return range;
  const Partition partition =
      watching_.ring.partition_of(storage::placement_of(range->from), bucket.n);
  if (watching_.ring.is_replica(partition, watching_.self)) return range;
  std::vector<std::string> holders;
  for (const NodeIndex node : watching_.ring.replicas(partition))
    holders.push_back(watching_.ring.node_id(node));
  return absl::UnavailableError(
      absl::StrCat("node ", watching_.ring.node_id(watching_.self),
                   " holds no replica of this key and cannot tell of its changes; watch at ",
                   absl::StrJoin(holders, " or ")));
}

void WatchStream::add_partitions(std::uint32_t bucket_n, v1::WatchResponse& first) const {
  const std::uint32_t from = watching_.ring.first_partition(bucket_n).value;
  std::uint32_t held = 0;
  for (std::uint32_t p = from; p < from + watching_.ring.partitions(); ++p)
    if (watching_.ring.is_replica(Partition{static_cast<std::uint16_t>(p)}, watching_.self)) ++held;
  first.set_partitions(held);
  first.set_partitions_total(watching_.ring.partitions());
}

void WatchStream::admit(absl::StatusOr<v1::WatchResponse> message) {
  if (!message.ok()) return deliver(not_applied(message.status()));
  message_ = *std::move(message);
  admission_.resume([this](const v1::Failure& failure) { deliver(failure); });
}

// The transport may destroy the stream before `deliver_` has returned.
void WatchStream::deliver(const v1::Failure& failure) {
  Deliver{deliver_}(std::exchange(message_, {}), failure);
}

}  // namespace kv

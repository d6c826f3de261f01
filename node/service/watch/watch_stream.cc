#include "node/service/watch/watch_stream.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/coordinator/validate.h"

namespace kv {
namespace {

constexpr std::int64_t kMergeForMs = 1000;  // then the client needs a sign of life

// A message that fails is merged again, so its user's debt is checked only before its first merge.
class MessageBill final : public TimeBill {
 public:
  explicit MessageBill(Bill bill) : bill_(std::move(bill)) {}

  void charge(std::int64_t cpu_us) override { bill_->charge(cpu_us); }
  void add_to_page(std::int64_t cpu_us) override { bill_->add_to_page(cpu_us); }
  void charge_page() override { bill_->charge_page(); }
  v1::Failure check() override {
    return is_checked_.exchange(true) ? v1::Failure() : bill_->check();
  }
  std::int64_t paid_in_ms() const override { return bill_->paid_in_ms(); }

 private:
  const Bill bill_;
  std::atomic<bool> is_checked_ = false;
};

}  // namespace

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
  if (!rest_.events().empty()) return admit(std::exchange(rest_, {}));
  watching_.hub.next(id_, [this](auto message) { admit(std::move(message)); });
}

void WatchStream::cancel() {
  *gone_ = true;
  watching_.hub.look_for_gone();
}

void WatchStream::find_bucket() {
  watching_.operations.buckets().find(
      request_.bucket(), after_ms(monotonic_now(), kDefaultDeadlineMs),
      [this](const storage::Bucket& bucket, const v1::Failure& failure) {
        bucket_ = bucket;
        failure.code() == 0 ? open() : deliver(failure);
      });
}

void WatchStream::open() {
  const bool is_of_key = request_.what_case() != v1::WatchRequest::kPrefix;
  const auto range = is_of_key ? checked_watch(bucket_, request_.key())
                               : checked_watch_of_prefix(bucket_, request_.prefix());
  if (!range.ok()) return deliver(not_applied(range.status()));
  const auto begun = [this](absl::StatusOr<v1::WatchResponse> message) {
    if (message.ok()) add_partitions(*message);
    admit(std::move(message));
  };
  if (request_.cluster()) {
    std::vector<Partition> partitions = partitions_of_bucket();
    if (bucket_.is_single_partition()) partitions = {partition_of("any")};
    if (is_of_key) partitions = {partition_of(request_.key())};
    auto watch = ClusterWatch::open(*range, partitions, request_.token());
    if (!watch.ok()) return begun(watch.status());
    return watching_.hub.open(id_, *std::move(watch), watching_, gone_, begun);
  }
  if (is_of_key)
    if (absl::Status holds = check_holds(partition_of(request_.key())); !holds.ok())
      return begun(holds);
  std::optional<std::string> token;
  if (!request_.token().empty()) token = request_.token();
  watching_.hub.open(id_, *range, std::move(token), gone_, begun);
}

std::vector<Partition> WatchStream::partitions_of_bucket() const {
  std::vector<Partition> all(watching_.ring.partitions());
  std::uint16_t next = watching_.ring.first_partition(bucket_.n).value;
  for (Partition& partition : all) partition.value = next++;
  return all;
}

Partition WatchStream::partition_of(std::string_view key) const {
  return watching_.ring.partition_of(storage::placement_of(bucket_, key), bucket_.n);
}

absl::Status WatchStream::check_holds(Partition partition) const {
  if (watching_.ring.is_replica(partition, watching_.self)) return absl::OkStatus();
  std::vector<std::string> holders;
  for (const NodeIndex node : watching_.ring.replicas(partition))
    holders.push_back(watching_.ring.node_id(node));
  return absl::UnavailableError(
      absl::StrCat("node ", watching_.ring.node_id(watching_.self),
                   " holds no replica of this key and cannot tell of its changes; watch at ",
                   absl::StrJoin(holders, " or ")));
}

void WatchStream::add_partitions(v1::WatchResponse& first) const {
  std::uint32_t held = 0;
  for (const Partition partition : partitions_of_bucket())
    if (request_.cluster() || watching_.ring.is_replica(partition, watching_.self)) ++held;
  first.set_cluster(request_.cluster());
  first.set_partitions(held);
  first.set_partitions_total(watching_.ring.partitions());
}

void WatchStream::admit(absl::StatusOr<v1::WatchResponse> message) {
  if (!message.ok()) return deliver(not_applied(message.status()));
  message_ = *std::move(message);
  admission_.resume([this](const v1::Failure& failure) {
    if (failure.code() != 0 || !request_.cluster()) return deliver(failure);
    if (message_.events().empty()) return check_bucket();
    if (bucket_.policy != PolicyKind::kCustom) return deliver({});
    const Bill bill = admission_.new_bill();
    merge_from(0, bill == nullptr ? bill : std::make_shared<MessageBill>(bill),
               after_ms(monotonic_now(), kMergeForMs));
  });
}

// Another bucket of the same name keeps its keys elsewhere, so the watch would see nothing.
void WatchStream::check_bucket() {
  const auto compare = [this](const storage::Bucket& bucket, const v1::Failure& failure) {
    if (failure.code() == static_cast<int>(absl::StatusCode::kNotFound)) return deliver(failure);
    const auto identity = [](const storage::Bucket& each) {
      return std::tie(each.policy, each.merge, each.n, each.layout, each.separator);
    };
    if (failure.code() != 0 || identity(bucket) == identity(bucket_)) return deliver({});
    deliver(not_applied(watch_too_old("its bucket was dropped and created again")));
  };
  watching_.operations.buckets().find(request_.bucket(),
                                      after_ms(monotonic_now(), kDefaultDeadlineMs), compare);
}

// The token of the first event holds until the last one.
void WatchStream::hold_back_from(int event) {
  rest_ = message_;
  rest_.mutable_events()->DeleteSubrange(0, event);
  message_.mutable_events()->DeleteSubrange(event, message_.events_size() - event);
  message_.set_token(message_.events(0).token());
  if (rest_.events_size() > 1) rest_.mutable_events(0)->set_token(message_.token());
}

// Merges the siblings of this event and of all later ones as a get does, and delivers the message.
void WatchStream::merge_from(int event, const Bill& bill, Instant until) {
  while (event < message_.events_size() && message_.events(event).shown_size() < 2) ++event;
  if (event > 0 && event < message_.events_size() && monotonic_now() >= until)
    hold_back_from(event);
  if (event == message_.events_size()) return deliver({});
  v1::GetResponse siblings;
  for (const auto& version : message_.events(event).shown()) {
    siblings.add_values(version.value());
    siblings.add_expires_ms(version.expires_ms());
  }
  const auto done = [this, event, bill, until](const v1::GetResponse& merged,
                                               const v1::Failure& failure) {
    if (failure.code() != 0) return deliver(failure);
    if (merged.values_size() == 1) {
      auto& shown = *message_.mutable_events(event)->mutable_shown();
      shown.DeleteSubrange(1, shown.size() - 1);
      shown[0].set_value(merged.values(0));
      shown[0].set_expires_ms(merged.expires_ms().empty() ? 0 : merged.expires_ms(0));
    }
    merge_from(event + 1, bill, until);
  };
  watching_.operations.merged(bucket_, done, bill)(std::move(siblings), {});
}

// The transport may destroy the stream before `deliver_` has returned.
void WatchStream::deliver(const v1::Failure& failure) {
  Deliver{deliver_}(std::exchange(message_, {}), failure);
}

}  // namespace kv

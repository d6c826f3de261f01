#include "node/service/operations/batch_call.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/foreground_load.h"
#include "node/service/convert.h"

namespace kv {
namespace {

constexpr int kFewOperations = 16;  // a batch of more is executed as bulk
constexpr std::size_t kFirstReads = 4;
// Each answer allows this many more gets at once, so 1,000 small ones take four round trips.
constexpr std::size_t kReadsPerAnswer = 6;
// The limit for gets whose memory the shards may not bound.
constexpr std::size_t kMostUnpacedReads = 32;
// Buckets are looked up one after another, and an unknown one takes a round trip.
constexpr std::size_t kMostBucketsOfGets = 8;
constexpr std::size_t kOtherBytes = 256;  // of an answer beside values and the token that was sent

// What is left of a message of 4 MiB, which every gRPC client takes.
std::size_t bytes_for_values(const v1::BatchRequest& request) {
  std::size_t taken = 0;
  for (const auto& operation : request.operations())
    taken += kOtherBytes + operation.put().token().size() + operation.delete_().token().size();
  return kMaxBatchBytes - std::min(taken, kMaxBatchBytes);
}

std::set<std::string> buckets_of_gets(const v1::BatchRequest& request) {
  std::set<std::string> names;
  for (const auto& operation : request.operations())
    if (operation.has_get()) names.insert(operation.get().bucket());
  return names;
}

v1::Failure left_out_failure() {
  v1::Failure failure = not_applied(absl::ResourceExhaustedError(
      absl::StrCat("the answers to this batch would have more than ", kMaxBatchBytes,
                   " bytes together; read this key again, alone or with fewer others")));
  failure.set_left_out(true);
  return failure;
}

}  // namespace

BatchCall::BatchCall(const Operations& operations, v1::BatchRequest& request, Instant deadline,
                     BatchDone done, Bill bill)
    : operations_(operations),
      request_(request),
      deadline_(deadline),
      done_(std::move(done)),
      bill_(std::move(bill)),
      count_(request.operations_size()),
      max_bytes_(bytes_for_values(request)),
      buckets_of_gets_(buckets_of_gets(request)),
      order_(request) {
  for (int i = 0; i < count_; ++i) response_.add_results();
  ForegroundLoad& load = ForegroundLoad::of_process();
  if (!request.background()) load.count_requests(static_cast<std::uint64_t>(count_));
  response_.set_cluster_busy(load.is_cluster_busy(monotonic_now()));
}

std::size_t BatchCall::reads_at_once() const {
  // Where the shards bound the memory, one large value need not slow all the others down.
  const bool uses_mean = most_reads_ > kMostUnpacedReads && read_ > 0;
  const std::size_t expected_bytes = uses_mean ? 1 + bytes_ / read_ : largest_;
  return std::clamp<std::size_t>(max_bytes_ / expected_bytes, 1,
                                 std::min(kFirstReads + kReadsPerAnswer * read_, most_reads_));
}

bool BatchCall::are_reads_paced() const {
  return std::ranges::all_of(buckets_of_gets_, [this](const std::string& name) {
    const auto known = policies_.find(name);
    return known != policies_.end() && known->second != PolicyKind::kStrict;
  });
}

bool BatchCall::may_start_next() const {
  const std::optional<int> place = order_.next();
  return place.has_value() &&
         (!request_.operations(*place).has_get() || is_full_ || reading_ < reads_at_once());
}

void BatchCall::start() {
  auto names = std::make_shared<std::vector<std::string>>();
  {
    const MutexLock lock(mutex_);
    *names = order_.buckets_to_look_up();
  }
  if (static_cast<std::size_t>(count_) > kMostUnpacedReads &&
      buckets_of_gets_.size() <= kMostBucketsOfGets)
    names->insert(names->end(), buckets_of_gets_.begin(), buckets_of_gets_.end());
  look_up(std::move(names));
}

void BatchCall::look_up(std::shared_ptr<std::vector<std::string>> names) {
  if (names->empty()) {
    {
      const MutexLock lock(mutex_);
      order_.plan(policies_);
      most_reads_ = are_reads_paced() ? kMaxBatchOperations : kMostUnpacedReads;
    }
    return resume();
  }
  const std::string name = std::move(names->back());
  names->pop_back();
  operations_.buckets().find(name, deadline_,
                             [me = shared_from_this(), names, name](const storage::Bucket& bucket,
                                                                    const v1::Failure& unknown) {
                               if (unknown.code() == 0) me->policies_[name] = bucket.policy;
                               me->look_up(names);
                             });
}

// Starts what may be. Of several threads one does it, and sees what the others have changed.
void BatchCall::resume() {
  const auto me = shared_from_this();  // the last answer may come, and the request go, meanwhile
  MutexLock lock(mutex_);
  if (is_starting_) return;
  is_starting_ = true;
  std::optional<Shard::Bulk> bulk;
  if (count_ > kFewOperations) bulk.emplace();
  while (may_start_next()) {
    const int place = *order_.next();
    order_.pop_next();
    const bool is_get = request_.operations(place).has_get();
    const bool is_left_out = is_get && is_full_;
    if (is_get && !is_left_out) ++reading_;
    if (const auto key = order_.ordered_key_of(place); key.has_value())
      sessions_.attach(*key, place, *request_.mutable_operations(place));
    lock.unlock();
    if (is_left_out)
      leave_out(place);
    else
      start_one(place);
    lock.lock();
  }
  is_starting_ = false;
}

void BatchCall::start_one(int place) {
  const auto written = [me = shared_from_this(), place](v1::WriteResponse response,
                                                        v1::Failure failure) {
    v1::BatchResponse::Result& result = *me->response_.mutable_results(place);
    if (failure.code() == 0)
      *result.mutable_write() = std::move(response);
    else
      *result.mutable_failure() = std::move(failure);
    me->answered_one(place);
  };
  auto& operation = *request_.mutable_operations(place);
  if (operation.has_put())
    return operations_.put(*operation.mutable_put(), deadline_, written, bill_);
  if (operation.has_delete_()) return operations_.del(operation.delete_(), deadline_, written);
  if (operation.has_update()) return operations_.update(operation.update(), deadline_, written);
  if (operation.has_get())
    return operations_.get(
        operation.get(), deadline_,
        [me = shared_from_this(), place](v1::GetResponse response, v1::Failure failure) {
          me->handle_answer(place, std::move(response), std::move(failure));
        },
        bill_);
  written({}, not_applied(absl::InvalidArgumentError(
                  absl::StrCat("operation ", place, " is of no known kind"))));
}

void BatchCall::handle_answer(int place, v1::GetResponse response, v1::Failure failure) {
  const std::size_t size = failure.code() == 0 ? response.ByteSizeLong() : 0;
  bool fits = true;
  {
    const MutexLock lock(mutex_);
    --reading_;
    ++read_;
    largest_ = std::max(largest_, size);
    // A get that has waited in vain behind the batch's own large values is to be repeated, too.
    const bool was_crowded_out =
        is_full_ && failure.retry_after_ms() == 0 &&
        failure.code() == static_cast<int>(absl::StatusCode::kResourceExhausted);
    fits = !was_crowded_out && (bytes_ == 0 || bytes_ + size <= max_bytes_);
    if (fits) bytes_ += size;
    is_full_ |= !fits || bytes_ >= max_bytes_;
  }
  v1::BatchResponse::Result& result = *response_.mutable_results(place);
  if (!fits)
    *result.mutable_failure() = left_out_failure();
  else if (failure.code() == 0)
    *result.mutable_get() = std::move(response);
  else
    *result.mutable_failure() = std::move(failure);
  answered_one(place);
}

void BatchCall::leave_out(int place) {
  *response_.mutable_results(place)->mutable_failure() = left_out_failure();
  answered_one(place);
}

void BatchCall::answered_one(int place) {
  bool is_last = false;
  {
    const MutexLock lock(mutex_);
    if (const auto key = order_.ordered_key_of(place); key.has_value())
      sessions_.collect(*key, place, *response_.mutable_results(place));
    order_.on_answered(place);
    is_last = ++answered_ == count_;
    if (!is_last && !may_start_next()) return;
  }
  if (is_last) return done_(std::move(response_), {});
  resume();
}

}  // namespace kv

#include "node/service/scan_stream.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"

namespace kv {
namespace {

constexpr std::uint64_t kLookFurther = 4;

}  // namespace

ScanStream::ScanStream(const Admission& admission, const Operations& operations,
                       v1::ScanRequest request, Deliver deliver)
    : operations_(operations),
      request_(std::move(request)),
      deliver_(std::move(deliver)),
      admission_(admission, request_),
      metered_(admission.metered(rule_for(request_))),
      left_(request_.limit() == 0 ? UINT64_MAX : request_.limit()),
      looked_at_(left_) {}

void ScanStream::start(const ClientCall& call) {
  const auto deadline = deadline_of(call);
  if (!deadline.ok()) return finish_page({}, not_applied(deadline.status()));
  deadline_ = *deadline;
  admission_.begin(call, [this](const v1::Failure& failure) {
    failure.code() == 0 ? find_range() : finish_page({}, failure);
  });
}

void ScanStream::next() {
  admission_.resume([this](const v1::Failure& failure) {
    failure.code() == 0 ? read_page() : finish_page({}, failure);
  });
}

void ScanStream::find_range() {
  operations_.scan_range(
      request_, deadline_,
      [this](const storage::Bucket& bucket, const ScanRange& range, const v1::Failure& failure) {
        if (failure.code() != 0) return finish_page({}, failure);
        auto snapshot = operations_.snapshot_of(request_, bucket);
        if (!snapshot.ok()) return finish_page({}, not_applied(snapshot.status()));
        snapshot_ = *std::move(snapshot);
        bucket_ = bucket;
        range_ = range;
        read_page();
      });
}

void ScanStream::read_page() {
  metered_.began = monotonic_now();
  operations_.scan_page(
      bucket_, range_, request_.level(), {left_, looked_at_}, deadline_,
      [this](v1::ScanResponse page, std::string from, const v1::Failure& failure) {
        range_.from = std::move(from);
        left_ -= static_cast<std::uint64_t>(page.entries_size());
        looked_at_ = std::min(looked_at_, kMaxScanPageItems) * kLookFurther;
        finish_page(std::move(page), failure);
      },
      snapshot_);
}

// The transport may destroy the stream before `deliver` has returned.
void ScanStream::finish_page(v1::ScanResponse page, const v1::Failure& failure) const {
  metered_.count(failure.code());
  Deliver{deliver_}(std::move(page), failure);
}

}  // namespace kv

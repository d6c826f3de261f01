#include "node/service/operations/scan_stream.h"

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
      looked_at_(left_),
      session_(request_.session()) {}

void ScanStream::start(const ClientCall& call) {
  deadline_ = deadline_of(call);
  admission_.begin(call, [this](const v1::Failure& failure) {
    failure.code() == 0 ? find_range() : finish_page({}, failure);
  });
}

std::int64_t ScanStream::pause_ms() const {
  const Instant now = monotonic_now();
  const Instant until = std::min(paid_at_, deadline_);
  return until > now ? elapsed_us(now, until) / 1000 + 1 : 0;
}

void ScanStream::next() {
  // With this code, clients go on from their last key.
  if (paid_at_ >= deadline_)
    return finish_page({}, not_applied(absl::DeadlineExceededError(
                               "the deadline came while the scan waited for its "
                               "user's rate limit; continue after the last key")));
  admission_.resume([this](const v1::Failure& failure) {
    failure.code() == 0 ? read_page() : finish_page({}, failure);
  });
}

void ScanStream::find_range() {
  bill_ = admission_.new_bill();
  operations_.scan_range(
      request_, deadline_,
      [this](const storage::Bucket& bucket, const ScanRange& range, const v1::Failure& failure) {
        if (failure.code() != 0) return finish_page({}, failure);
        auto snapshot = operations_.snapshot_of(request_, bucket);
        if (!snapshot.ok()) return finish_page({}, not_applied(snapshot.status()));
        snapshot_ = *std::move(snapshot);
        bucket_ = bucket;
        range_ = range;
        const std::string& resumed_at = request_.cursor();
        if (resumed_at.empty()) return read_page();
        // The permission covers only the range.
        if (resumed_at < range.from || resumed_at > range.end)
          return finish_page({}, not_applied(absl::InvalidArgumentError(
                                     "the cursor is not from this scan: keep bucket, prefix, start "
                                     "and end the same for all pages")));
        range_.continue_at(resumed_at);
        read_page();
      });
}

void ScanStream::read_page() {
  metered_.began = monotonic_now();
  auto session = operations_.session_from(
      request_.has_session() && range_.group.has_value() && snapshot_ == nullptr, session_);
  if (!session.ok()) return finish_page({}, not_applied(session.status()));
  operations_.scan_page(
      bucket_, range_, request_.level(), {left_, looked_at_, request_.visible_only()}, deadline_,
      [this](v1::ScanResponse page, std::string rest, const v1::Failure& failure) {
        range_.continue_at(std::move(rest));
        session_ = page.session();
        if (page.entries().empty() || range_.is_reverse) page.set_cursor(cursor());
        left_ -= static_cast<std::uint64_t>(page.entries_size());
        looked_at_ = std::min(looked_at_, kMaxScanPageItems) * kLookFurther;
        if (bill_ != nullptr) {
          bill_->charge_page();
          if (const std::int64_t ms = bill_->paid_in_ms(); ms > 0)
            paid_at_ = after_ms(monotonic_now(), ms);
        }
        finish_page(std::move(page), failure);
      },
      snapshot_, bill_, *std::move(session));
}

// The transport may destroy the stream before `deliver` has returned.
void ScanStream::finish_page(v1::ScanResponse page, const v1::Failure& failure) const {
  metered_.count(failure.code());
  Deliver{deliver_}(std::move(page), failure);
}

}  // namespace kv

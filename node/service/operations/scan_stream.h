// One scan, page by page, for any transport. A page is read only when the transport asks for it,
// and each is admitted and metered.
//
// One call at a time. Each calls `deliver` once, on any thread; the stream lives until then.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "node/service/admission/admission.h"
#include "node/service/operations/operations.h"

namespace kv {

class ScanStream {
 public:
  // A failure with code 0 means that the page is there. Any other ends the stream.
  using Deliver = std::function<void(v1::ScanResponse, const v1::Failure&)>;

  // `admission` and `operations` outlive it.
  ScanStream(const Admission& admission, const Operations& operations, v1::ScanRequest request,
             Deliver deliver);

  // Returns the ScanRequest.cursor with which another scan continues. Empty if the range has ended.
  const std::string& cursor() const { return range_.is_reverse ? range_.end : range_.from; }

  void start(const ClientCall& call);
  bool has_next() const { return !cursor().empty() && left_ > 0; }
  // How long the transport waits before next(): a user with a rate limit pays for each page.
  std::int64_t pause_ms() const;
  void next();

 private:
  void find_range();
  void read_page();
  void finish_page(v1::ScanResponse page, const v1::Failure& failure) const;

  const Operations& operations_;
  const v1::ScanRequest request_;
  const Deliver deliver_;
  StreamAdmission admission_;
  Metered metered_;
  std::uint64_t left_;       // keys that the client still wants
  std::uint64_t looked_at_;  // grows with each page, since one may find only deleted keys
  Instant deadline_;
  Bill bill_;
  Instant paid_at_;  // the last page
  storage::Bucket bucket_;
  ScanRange range_;
  std::string session_;  // as the last page has left it
  std::shared_ptr<const BucketSnapshot> snapshot_;
};

}  // namespace kv

#include "node/api/http/rest/handlers.h"
#include "node/base/limits.h"
#include "node/service/operations/scan_stream.h"

namespace kv::rest {
namespace {

// One HTTP page. It joins a few pages of the stream, which deleted keys may leave short or empty.
// It deletes itself when it answers.
class ScanCall {
 public:
  ScanCall(CallPtr call, v1::ScanRequest request)
      : call_(std::move(call)),
        stream_(call_->services.admission, call_->services.operations, std::move(request),
                std::bind_front(&ScanCall::deliver, this)) {}

  void start() { stream_.start(*call_); }

 private:
  static constexpr int kMaxPages = 4;

  // On any thread.
  void deliver(v1::ScanResponse page, const v1::Failure& failure) {
    bytes_ += page.ByteSizeLong();
    found_.set_session(page.session());
    for (auto& entry : *page.mutable_entries()) *found_.add_entries() = std::move(entry);
    call_->exchange->post(
        bytes_, [this, failure] { resume(failure.code() != 0 ? failure : check_found()); });
  }

  v1::Failure check_found() const {
    if (call_->session().has_value() && found_.session().empty())
      return not_applied(absl::InvalidArgumentError(
          "a scan supports the header dunlin-session only within one key group: leave it out, or "
          "use a prefix that contains the bucket's separator"));
    return call_->check_room(bytes_);
  }

  void resume(const v1::Failure& failure) {
    call_->note(failure);
    if (failure.code() == 0 && stream_.has_next() && stream_.pause_ms() == 0 &&
        ++pages_ < kMaxPages && bytes_ < kMaxScanPageBytes / 4)
      return stream_.next();
    const std::unique_ptr<ScanCall> me(this);
    failure.code() == 0 ? call_->respond(json_answer(page_json()), found_.session())
                        : call_->fail(failure);
  }

  Json page_json() const {
    Json page = {{"entries", Json::array()}};
    for (const auto& entry : found_.entries()) {
      Json json = {{"key", bytes_json(entry.key())}, {"values", values_json(entry)}};
      if (!entry.token().empty()) json["token"] = base64url(entry.token());
      add_leaf(entry.leaf(), json);
      page["entries"].push_back(std::move(json));
    }
    if (!stream_.cursor().empty()) page["cursor"] = base64url(stream_.cursor());
    return page;
  }

  const CallPtr call_;
  ScanStream stream_;
  v1::ScanResponse found_;
  std::size_t bytes_ = 0;
  int pages_ = 0;
};

}  // namespace

void scan(const CallPtr& call) {
  Input& in = call->in;
  v1::ScanRequest request;
  request.set_bucket(in.bucket());
  request.set_prefix(in.key_part("prefix"));
  request.set_start(in.key_part("start"));
  request.set_end(in.key_part("end"));
  request.set_limit(in.limit());
  request.set_level(in.level());
  request.set_reverse(in.is_true("reverse"));
  if (const auto session = call->session(); session.has_value()) request.set_session(*session);
  request.set_visible_only(true);
  request.set_cursor(in.opaque("cursor", in.text("cursor")));
  if (call->is_valid()) (new ScanCall(call, std::move(request)))->start();
}

}  // namespace kv::rest

// Client::scan(), which continues where a request has broken off.
#include <optional>
#include <utility>

#include "client/src/callback.h"
#include "client/src/calls.h"
#include "client/src/messages.h"
#include "kv/client.h"

namespace kv::client {
namespace {

// Where a scan is. It outlives the requests that the scan is made of.
class ScanProgress {
 public:
  ScanProgress(const ScanOptions& options, Visitor<ScanEntry>& visit)
      : options_(options), visit_(visit) {}

  // One request, from where the last one stopped.
  grpc::Status advance(Node::Stubs& stubs, grpc::ClientContext& context) {
    // In reverse, the cursor alone says where to continue.
    v1::ScanRequest request = options_.reverse
                                  ? scan_request(options_, "", visited_)
                                  : scan_request(options_, last_, visited_, last_leaf_);
    request.set_cursor(cursor_);
    session_ = request.session();
    const auto reader = stubs.key_value->Scan(&context, request);
    const auto cancel = [&](grpc::Status result) {
      context.TryCancel();
      reader->Finish();
      return result;
    };
    is_cut_ = false;
    for (v1::ScanResponse page; reader->Read(&page);) {
      if (!options_.snapshot.empty() && !page.of_snapshot())
        return cancel(
            {grpc::StatusCode::UNIMPLEMENTED, ""});  // another endpoint may know snapshots
      lacks_reverse_ = options_.reverse && !page.reverse();
      // If the visitor has used the session, that of the page would make it forget those requests.
      is_cut_ = options_.session != nullptr && !page.session().empty() &&
                options_.session->bytes != session_;
      if (lacks_reverse_ || is_cut_ || !take(page)) return cancel(grpc::Status::OK);
    }
    const grpc::Status status = reader->Finish();
    // The visitor may have needed that time: it is no sign that the node has failed.
    is_cut_ = moved_ && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
    return is_cut_ ? grpc::Status::OK : status;
  }

  // Whether an older node has answered a reverse scan in ascending order.
  bool lacks_reverse() const { return lacks_reverse_; }

  // Whether the last request has ended before all was visited.
  bool is_cut() const { return is_cut_; }

  // Whether the scan has advanced since the last call.
  bool moved() { return std::exchange(moved_, false); }
  std::uint64_t visited() const { return visited_; }

 private:
  // Both return false when the scan is over.
  bool take(v1::ScanResponse& page) {
    session_ = page.session();
    note_session(options_.session, session_);
    cursor_ = page.cursor();
    moved_ |= !cursor_.empty();
    for (v1::ScanResponse::Entry& entry : *page.mutable_entries())
      if (!take(to_entry(std::move(entry)))) return false;
    return !options_.reverse || !cursor_.empty();
  }

  bool take(ScanEntry&& entry) {
    last_ = entry.key;
    last_leaf_ = entry.leaf;
    moved_ = true;
    ++visited_;
    const bool is_last = !options_.reverse && !last_leaf_.has_value() && successor(last_).empty();
    return visit_(std::move(entry)) && visited_ != options_.limit && !is_last;
  }

  const ScanOptions& options_;
  Visitor<ScanEntry>& visit_;
  std::string last_;
  std::optional<Leaf> last_leaf_;  // of a set or map
  std::string cursor_;             // Where to continue, if the last page has said so.
  std::string session_;            // As the node knows it.
  std::uint64_t visited_ = 0;
  bool moved_ = false;
  bool lacks_reverse_ = false;
  bool is_cut_ = false;
};

}  // namespace

Result<std::uint64_t> Client::scan(const ScanOptions& options,
                                   const std::function<bool(ScanEntry&&)>& visit) {
  if (absl::Status status = check_scan(options); !status.ok()) return to_failure(status);
  Visitor<ScanEntry> visitor(visit);
  ScanProgress progress(options, visitor);
  const Call call{.timeout = options.timeout,
                  .bucket = options.bucket,
                  .key = options.prefix,
                  .is_prefix = true};
  while (true) {
    std::optional<Failure> failure =
        cluster_->run(call, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
          return progress.advance(stubs, context);
        });
    if (!failure.has_value() && progress.is_cut() && progress.moved()) continue;
    visitor.rethrow();
    if (progress.lacks_reverse()) return needs_upgrade("scan in reverse");
    if (!failure.has_value()) return progress.visited();
    // Only what may pass by itself is worth another request, and only while the scan gets further.
    const bool may_pass = !failure->reached || failure->code == absl::StatusCode::kDeadlineExceeded;
    if (!progress.moved() || !may_pass) return *std::move(failure);
  }
}

}  // namespace kv::client

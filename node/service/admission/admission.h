// What every request passes between its transport and its operation: the deadline, login,
// permission, rate limit and metering. A transport implements ClientCall, and knows none of the
// rules. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/v1/admin.pb.h"
#include "kv/v1/backup.pb.h"
#include "kv/v1/kv.pb.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/pause_detector.h"
#include "node/runtime/shard/shard.h"
#include "node/service/admission/request_meter.h"
#include "node/service/admission/user_bill.h"
#include "node/service/auth/authorizer.h"
#include "node/service/convert.h"
#include "node/service/operations/operations.h"

namespace kv {

// What a transport knows about one request, beside its body.
class ClientCall {
 public:
  virtual ~ClientCall() = default;

  virtual std::string_view authorization() const = 0;  // the header; empty: there is none
  virtual tls::Origin origin() const = 0;
  // How long the client waits from now on, at least 0. None: it has set no deadline.
  virtual std::optional<std::int64_t> time_left_us() const = 0;
};

// Counts a request, or a page of a scan, when it ends. Operators' requests have no meter.
struct Metered {
  RequestMeter* meter = nullptr;
  RequestKind kind{};
  Level level{};
  Instant began{};

  void count(std::int32_t code) const {
    if (meter != nullptr) meter->count(kind, level, code, elapsed_us(began, monotonic_now()));
  }
};

// A call with one answer. The call and its request live until respond().
template <typename Response>
class UnaryCall : public ClientCall {
 private:
  friend class Admission;

  // Called once, on any thread. A failure with code 0 means that the response is there.
  virtual void respond(Response&& response, const v1::Failure& failure) = 0;
  // Calls back after `ms`, on any thread, and tells whether the client has given up by then.
  virtual void wait(std::int64_t ms, std::function<void(bool is_cancelled)> then) = 0;

  void finish(Response&& response, const v1::Failure& failure) {
    metered_.count(failure.code());
    respond(std::move(response), failure);
  }

  Metered metered_;
};

// How one request is admitted. `permission` refers to the request.
struct AdmissionRule {
  auth::Permission permission;
  std::optional<RequestKind> metered_as{};
  v1::Level level = v1::LEVEL_UNSPECIFIED;  // under which it is metered
  bool is_conditional = false;              // then an unspecified level is QUORUM
  bool waits_after_pause = false;           // see PauseDetector
  bool ignores_deadline = false;
};

AdmissionRule rule_for(const v1::GetRequest& request);
AdmissionRule rule_for(const v1::PutRequest& request);
AdmissionRule rule_for(const v1::DeleteRequest& request);
AdmissionRule rule_for(const v1::UpdateRequest& request);
AdmissionRule rule_for(const v1::BatchRequest& request);  // see also Admission::run_batch
AdmissionRule rule_for(const v1::LeavesRequest& request);
AdmissionRule rule_for(const v1::CountLeavesRequest& request);
AdmissionRule rule_for(const v1::DeleteLeavesRequest& request);
AdmissionRule rule_for(const v1::ScanRequest& request);
AdmissionRule rule_for(const v1::WatchRequest& request);
AdmissionRule rule_for(const v1::TakeSnapshotRequest& request);
AdmissionRule rule_for(const v1::ReleaseSnapshotRequest& request);
AdmissionRule rule_for(const v1::RaiseFenceFloorRequest& request);
AdmissionRule rule_for(const v1::RecordBackupRequest& request);
AdmissionRule rule_for(const v1::StatusRequest& request);
AdmissionRule rule_for(const v1::Bucket& request);  // to create it
AdmissionRule rule_for(const v1::ListBucketsRequest& request);
AdmissionRule rule_for(const v1::DropBucketRequest& request);
AdmissionRule rule_for(const v1::DeleteBucketRequest& request);
AdmissionRule rule_for(const v1::SetBucketTtlRequest& request);
AdmissionRule rule_for(const v1::SetBucketLimitRequest& request);
AdmissionRule rule_for(const v1::ClocksRequest& request);
AdmissionRule rule_for(const v1::HoldsRequest& request);
AdmissionRule rule_for(const v1::ExplainRequest& request);
AdmissionRule rule_for(const v1::ConflictsRequest& request);
AdmissionRule rule_for(const v1::LayoutRequest& request);
AdmissionRule rule_for(const v1::ClusterRequest& request);
AdmissionRule rule_for(const v1::ClusterChange& request);
AdmissionRule rule_for(const v1::SafeToStopRequest& request);
AdmissionRule rule_for(const v1::SetUserRequest& request);
AdmissionRule rule_for(const v1::ListUsersRequest& request);
AdmissionRule rule_for(const v1::RemoveUserRequest& request);
AdmissionRule rule_for(const v1::SetLoginRequest& request);
AdmissionRule rule_for(const v1::WhoAmIRequest& request);

// Returns when the answer to a call must be on its way. That is at most kMaxDeadlineMs from now.
Instant deadline_of(const ClientCall& call);

// False: the call may have ended before its login was checked, or because of that.
bool was_admitted(const v1::Failure& failure);

class Admission {
 public:
  // All outlive it. Without `authorizer` there are no users, and everybody may do everything.
  // `was_paused` is PauseDetector::is_just_over(); without it no request waits after a process pause.
  // `default_level`: for the metrics.
  explicit Admission(RequestMeter& meter, auth::Authorizer* authorizer = nullptr,
                     std::function<bool(Instant)> was_paused = nullptr,
                     Level default_level = Level::kQuorum)
      : meter_(meter),
        authorizer_(authorizer),
        was_paused_(std::move(was_paused)),
        default_level_(default_level) {}

  // Rejects the call, or calls `start(caller, deadline, done)` and answers with what `done` gets.
  // `start` is copied. What it submits to an idle shard is executed on this thread.
  template <typename Request, typename Response, typename Start>
  void run(const Request& request, UnaryCall<Response>& call, const Start& start) const;

  // The same for an operation on one key. A put's value is moved out of its request.
  void run_operation(const v1::GetRequest& request, UnaryCall<v1::GetResponse>& call,
                     const Operations& operations) const;
  void run_operation(v1::PutRequest& request, UnaryCall<v1::WriteResponse>& call,
                     const Operations& operations) const;
  void run_operation(const v1::DeleteRequest& request, UnaryCall<v1::WriteResponse>& call,
                     const Operations& operations) const;
  void run_operation(const v1::UpdateRequest& request, UnaryCall<v1::WriteResponse>& call,
                     const Operations& operations) const;
  void run_operation(const v1::LeavesRequest& request, UnaryCall<v1::LeavesResponse>& call,
                     const Operations& operations) const;
  void run_operation(const v1::CountLeavesRequest& request,
                     UnaryCall<v1::CountLeavesResponse>& call, const Operations& operations) const;
  void run_operation(const v1::DeleteLeavesRequest& request,
                     UnaryCall<v1::DeleteLeavesResponse>& call, const Operations& operations) const;

  // The same for a batch, in which each operation is admitted or rejected by itself.
  void run_batch(v1::BatchRequest& request, UnaryCall<v1::BatchResponse>& call,
                 const Operations& operations) const;

  // Whether somebody may see the cluster's web page. Calls back once, on any thread.
  void admit_to_page(const tls::Origin& origin, const std::string& authorization,
                     const std::function<void(absl::Status)>& done) const;

  Metered metered(const AdmissionRule& rule) const;  // from now on
  Bill bill_for(const auth::Caller& caller) const { return bill_of(authorizer_, caller, 1); }
  RequestMeter& meter() const { return meter_; }
  auth::Authorizer* authorizer() const { return authorizer_; }

 private:
  template <typename Response, typename Start>
  void admit(const AdmissionRule& rule, UnaryCall<Response>& call, const Start& start) const;
  bool needs_no_check(const auth::Permission& permission, const ClientCall& call) const;
  v1::Failure check_operation(const auth::Caller& caller,
                              const v1::BatchRequest::Operation& operation) const;
  void start_batch(const auth::Caller& caller, v1::BatchRequest& request,
                   const Operations& operations, Instant deadline, BatchDone done) const;

  RequestMeter& meter_;
  auth::Authorizer* const authorizer_;
  const std::function<bool(Instant)> was_paused_;
  const Level default_level_;
};

// A stream is admitted again before each message, since permissions may be revoked while it lasts.
// One call at a time.
class StreamAdmission {
 public:
  using Then = std::function<void(const v1::Failure&)>;

  // `request` outlives it.
  template <typename Request>
  StreamAdmission(const Admission& admission, const Request& request)
      : authorizer_(admission.authorizer()),
        permission_(rule_for(request).permission),
        known_enums_(check_enums(request)) {}

  void begin(const ClientCall& call, const Then& then);
  void resume(const Then& then) const;
  Bill new_bill() const { return bill_of(authorizer_, caller_, 1); }  // once it is admitted

 private:
  auth::Authorizer* const authorizer_;
  const auth::Permission permission_;
  const absl::Status known_enums_;
  auth::Caller caller_;
};

template <typename Request, typename Response, typename Start>
void Admission::run(const Request& request, UnaryCall<Response>& call, const Start& start) const {
  const AdmissionRule rule = rule_for(request);
  call.metered_ = metered(rule);
  if (const absl::Status known = check_enums(request); !known.ok())
    return call.finish({}, not_applied(known));
  if (!rule.waits_after_pause || was_paused_ == nullptr || !was_paused_(call.metered_.began))
    return admit(rule, call, start);
  call.wait(PauseDetector::kWaitMs, [this, rule, &call, start](bool is_cancelled) {
    if (!is_cancelled) return admit(rule, call, start);
    call.finish({}, not_applied(absl::CancelledError("the client had given the request up")));
  });
}

template <typename Response, typename Start>
void Admission::admit(const AdmissionRule& rule, UnaryCall<Response>& call,
                      const Start& start) const {
  const Instant deadline = rule.ignores_deadline ? Instant{} : deadline_of(call);
  // One pointer: a std::function holds it without allocating, however often it is copied.
  const auto done = [&call](Response response, const v1::Failure& failure) {
    call.finish(std::move(response), failure);
  };
  const Shard::Turn turn;
  if (needs_no_check(rule.permission, call)) return start(auth::Caller{}, deadline, done);
  authorizer_->admit(
      call.origin(), call.authorization(), rule.permission,
      [start, deadline, done](const auth::Caller& caller, const v1::Failure& failure) {
        failure.code() == 0 ? start(caller, deadline, done) : done({}, failure);
      },
      deadline);
}

}  // namespace kv

#include "node/api/grpc/key_value_service.h"

#include <algorithm>
#include <chrono>
#include <map>

#include "node/api/grpc/admission.h"
#include "node/api/grpc/calls.h"
#include "node/base/limits.h"
#include "node/coordinator/validate.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"

namespace kv {
namespace {

// A scan under way: one page is read while nothing else is, and the next only once it has been taken by the transport.
// Owned by gRPC from construction until OnDone.
class ScanCall final : public grpc::ServerWriteReactor<v1::ScanResponse> {
 public:
  ScanCall(const Operations& operations, auth::Guard* guard,
           const grpc::CallbackServerContext& context, const v1::ScanRequest& request,
           const Metered& metered)
      : operations_(operations),
        metered_(metered),
        request_(request),
        admission_(guard, need_of(request_)),
        left_(request.limit() == 0 ? UINT64_MAX : request.limit()),
        looked_at_(left_) {
    const auto deadline = deadline_of(context);
    if (!deadline.ok()) {
      fail(not_applied(deadline.status()));
      return;
    }
    deadline_ = *deadline;
    admission_.begin(context, [this](const v1::Failure& failure) {
      failure.code() == 0 ? find_range() : fail(failure);
    });
  }

  void OnWriteDone(bool ok) override {
    if (!ok) return Finish(grpc::Status(grpc::StatusCode::CANCELLED, "the client is gone"));
    if (range_.from.empty() || left_ == 0) return Finish(grpc::Status::OK);
    admission_.go_on(
        [this](const v1::Failure& failure) { failure.code() == 0 ? read_page() : fail(failure); });
  }

  void OnDone() override { delete this; }

 private:
  static constexpr std::uint64_t kLookFurther = 4;

  void fail(const v1::Failure& failure) {
    metered_.count(failure.code(), began_);
    Finish(to_grpc(failure));
  }

  void find_range() {
    operations_.scan_range(
        request_, deadline_,
        [this](const storage::Bucket& bucket, const ScanRange& range, const v1::Failure& failure) {
          if (failure.code() != 0) return fail(failure);
          auto snapshot = operations_.snapshot_of(request_, bucket);
          if (!snapshot.ok()) return fail(not_applied(snapshot.status()));
          snapshot_ = *std::move(snapshot);
          bucket_ = bucket;
          range_ = range;
          read_page();
        });
  }

  void read_page() {
    began_ = monotonic_now();
    operations_.scan_page(
        bucket_, range_, request_.level(), {left_, looked_at_}, deadline_,
        [this](v1::ScanResponse page, std::string next, const v1::Failure& failure) {
          if (failure.code() != 0) return fail(failure);
          metered_.count(0, began_);
          page_ = std::move(page);
          range_.from = std::move(next);
          left_ -= static_cast<std::uint64_t>(page_.entries_size());
          looked_at_ = std::min(looked_at_, kMaxScanPageItems) * kLookFurther;
          StartWrite(&page_);
        },
        snapshot_);
  }

  const Operations& operations_;
  const Metered metered_;            // each page
  Instant began_ = monotonic_now();  // the page
  const v1::ScanRequest request_;
  StreamAdmission admission_;
  std::uint64_t left_;
  std::uint64_t
      looked_at_;  // a page may find only deleted keys: each one looks further than that before
  Instant deadline_;
  storage::Bucket bucket_;
  ScanRange range_;
  std::shared_ptr<const BucketSnapshot> snapshot_;
  v1::ScanResponse page_;
};

// Batches are made of operations of one level, as far as the clients here go.
v1::Level level_of(const v1::BatchRequest& request) {
  if (request.operations().empty()) return v1::LEVEL_UNSPECIFIED;
  const auto& first = request.operations(0);
  if (first.has_get()) return first.get().level();
  if (first.has_put()) return first.put().level();
  if (first.has_delete_()) return first.delete_().level();
  return first.update().level();
}

// gRPC shows a request as constant, and keeps it for this call alone.
template <typename Request>
Request& own(const Request* request) {
  return const_cast<Request&>(*request);
}

}  // namespace

Metered KeyValueService::metered(RequestKind kind, v1::Level level) const {
  return {&meter_, kind, to_level(level)};
}

grpc::ServerUnaryReactor* KeyValueService::Get(grpc::CallbackServerContext* context,
                                               const v1::GetRequest* request,
                                               v1::GetResponse* response) {
  return run(context, response,
             admitted(guard_, context, need_of(*request),
                      [this, request](const auth::Caller&, Instant deadline, const GetDone& done) {
                        operations_.get(*request, deadline, done);
                      }),
             kMetadataBytes, metered(RequestKind::kGet, request->level()));
}

grpc::ServerUnaryReactor* KeyValueService::Put(grpc::CallbackServerContext* context,
                                               const v1::PutRequest* request,
                                               v1::WriteResponse* response) {
  return run_change(
      standstill_, context, response,
      admitted(guard_, context, need_of(*request),
               [this, request](const auth::Caller&, Instant deadline, const WriteDone& done) {
                 operations_.put(own(request), deadline, done);
               }),
      metadata_room(*context, request->token().size() + request->session().size()),
      metered(RequestKind::kPut, request->level()));
}

grpc::ServerUnaryReactor* KeyValueService::Delete(grpc::CallbackServerContext* context,
                                                  const v1::DeleteRequest* request,
                                                  v1::WriteResponse* response) {
  return run_change(
      standstill_, context, response,
      admitted(guard_, context, need_of(*request),
               [this, request](const auth::Caller&, Instant deadline, const WriteDone& done) {
                 operations_.del(*request, deadline, done);
               }),
      metadata_room(*context, request->token().size() + request->session().size()),
      metered(RequestKind::kDelete, request->level()));
}

grpc::ServerUnaryReactor* KeyValueService::Update(grpc::CallbackServerContext* context,
                                                  const v1::UpdateRequest* request,
                                                  v1::WriteResponse* response) {
  return run_change(
      standstill_, context, response,
      admitted(guard_, context, need_of(*request),
               [this, request](const auth::Caller&, Instant deadline, const WriteDone& done) {
                 operations_.update(*request, deadline, done);
               }),
      metadata_room(*context, request->session().size()),
      metered(RequestKind::kUpdate, request->level()));
}

grpc::ServerUnaryReactor* KeyValueService::Leaves(grpc::CallbackServerContext* context,
                                                  const v1::LeavesRequest* request,
                                                  v1::LeavesResponse* response) {
  return run(
      context, response,
      admitted(guard_, context, need_of(*request),
               [this, request](const auth::Caller&, Instant deadline, const LeavesDone& done) {
                 operations_.leaves(*request, deadline, done);
               }),
      kMetadataBytes, metered(RequestKind::kLeaves, request->level()));
}

// An operation without the right is emptied, so that it keeps its place and does nothing.
void KeyValueService::batch(const auth::Caller& caller, v1::BatchRequest& request, Instant deadline,
                            const BatchDone& done) const {
  const bool is_refused = static_cast<std::size_t>(request.operations_size()) > kMaxBatchOperations;
  if (caller.may_do_all() || is_refused) return operations_.batch(request, deadline, done);
  std::map<int, v1::Failure> denied;
  for (int i = 0; i < request.operations_size(); ++i) {
    v1::Failure failure = guard_->check_right(caller, need_of(request.operations(i)));
    if (failure.code() == 0) continue;
    denied.emplace(i, std::move(failure));
    request.mutable_operations(i)->Clear();
  }
  operations_.batch(request, deadline,
                    [denied, done](v1::BatchResponse response, v1::Failure failure) {
                      if (failure.code() == 0)
                        for (const auto& [place, why] : denied)
                          *response.mutable_results(place)->mutable_failure() = why;
                      done(std::move(response), std::move(failure));
                    });
}

grpc::ServerUnaryReactor* KeyValueService::Batch(grpc::CallbackServerContext* context,
                                                 const v1::BatchRequest* request,
                                                 v1::BatchResponse* response) {
  return run_change(standstill_, context, response,
                    admitted(guard_, context, need_of(*request),
                             [this, request](const auth::Caller& caller, Instant deadline,
                                             const BatchDone& done) {
                               batch(caller, own(request), deadline, done);
                             }),
                    kMetadataBytes, metered(RequestKind::kBatch, level_of(*request)));
}

grpc::ServerWriteReactor<v1::ScanResponse>* KeyValueService::Scan(
    grpc::CallbackServerContext* context, const v1::ScanRequest* request) {
  return new ScanCall(operations_, guard_, *context, *request,
                      metered(RequestKind::kScan, request->level()));
}

grpc::ServerUnaryReactor* KeyValueService::TakeSnapshot(grpc::CallbackServerContext* context,
                                                        const v1::TakeSnapshotRequest* request,
                                                        v1::TakeSnapshotResponse* response) {
  return run(
      context, response,
      admitted(guard_, context, need_of(*request),
               [this, request](const auth::Caller&, Instant deadline, const SnapshotDone& done) {
                 operations_.take_snapshot(*request, deadline, done);
               }));
}

grpc::ServerUnaryReactor* KeyValueService::ReleaseSnapshot(
    grpc::CallbackServerContext* context, const v1::ReleaseSnapshotRequest* request,
    v1::ReleaseSnapshotResponse* response) {
  return run(context, response,
             admitted(guard_, context, {auth::Need::Kind::kAnyUser},
                      [this, request](const auth::Caller&, Instant deadline, const auto& done) {
                        done({}, operations_.release_snapshot(*request, deadline));
                      }));
}

// The floor counts for all strict buckets in the same partitions, and keeps their tombstones until its time.
grpc::ServerUnaryReactor* KeyValueService::RaiseFenceFloor(
    grpc::CallbackServerContext* context, const v1::RaiseFenceFloorRequest* request,
    v1::RaiseFenceFloorResponse* response) {
  return run(
      context, response,
      admitted(guard_, context, {auth::Need::Kind::kAdmin, "raise the floor of fencing tokens"},
               [this, request](const auth::Caller&, Instant deadline, const FloorDone& done) {
                 operations_.raise_fence_floor(*request, deadline, done);
               }));
}

grpc::ServerWriteReactor<v1::WatchResponse>* KeyValueService::Watch(
    grpc::CallbackServerContext* context, const v1::WatchRequest* request) {
  return start_watch(watching_, guard_, *context, *request);
}

}  // namespace kv

#include "node/service/operations/operations.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/number.h"
#include "node/coordinator/request_id.h"
#include "node/coordinator/scans/scan.h"
#include "node/coordinator/session.h"
#include "node/coordinator/validate.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"
#include "node/service/operations/batch_call.h"
#include "node/service/operations/leaf_calls.h"
#include "node/service/operations/page_call.h"
#include "node/service/operations/stored_by.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

std::size_t size_of(const v1::UpdateRequest& update) {
  std::size_t bytes = update.key().size() + update.leaf().element().size();
  for (const std::string& field : update.leaf().path()) bytes += field.size();
  return bytes + (update.has_put() ? update.put().size() : 0);
}

std::size_t size_of(const v1::BatchRequest::Operation& operation) {
  switch (operation.kind_case()) {
    case v1::BatchRequest::Operation::kGet:
      return operation.get().key().size();
    case v1::BatchRequest::Operation::kPut:
      return operation.put().key().size() + operation.put().value().size();
    case v1::BatchRequest::Operation::kDelete:
      return operation.delete_().key().size();
    case v1::BatchRequest::Operation::kUpdate:
      return size_of(operation.update());
    case v1::BatchRequest::Operation::KIND_NOT_SET:
      return 0;
  }
  return 0;
}

absl::Status check_batch(const v1::BatchRequest& request) {
  const auto count = static_cast<std::size_t>(request.operations_size());
  if (count > kMaxBatchOperations)
    return absl::InvalidArgumentError(
        absl::StrCat("batch of ", count, " operations; the limit is ", kMaxBatchOperations));
  std::size_t bytes = 0;
  for (const auto& operation : request.operations()) bytes += size_of(operation);
  if (count > 1 && bytes > kMaxBatchBytes)  // one operation alone has its own limits
    return absl::InvalidArgumentError(absl::StrCat(
        "batch of ", bytes, " bytes of keys and values; the limit is ", kMaxBatchBytes));
  return absl::OkStatus();
}

// The storage key that a request means.
template <typename Request>
absl::StatusOr<std::string> key_in(const storage::Bucket& bucket, const Request& request) {
  if constexpr (requires { request.leaf(); }) {
    if (request.has_leaf()) {
      const auto leaf = to_leaf(request.leaf());
      if (!leaf.ok()) return leaf.status();
      return checked_leaf(bucket, request.key(), *leaf);
    }
  }
  return checked_key(bucket, request.key());
}

template <typename Request>
bool takes_bucket_ttl(const Request& request, const KeyWrite& write) {
  const bool is_counter_in_map =
      storage::has_paths(PolicyKind{write.key.front()}) && storage::policy_of(write.key).adds();
  return write.value.has_value() && request.ttl_ms() == 0 && !request.lasting() &&
         !is_counter_in_map;
}

// Most buckets place a key by its storage key, which the caller has already built.
Partition partition_for(const Ring& ring, const storage::Bucket& bucket, std::string_view user_key,
                        std::string_view storage_key) {
  return ring.partition_of(bucket.separator.empty() ? storage::placement_of(storage_key)
                                                    : storage::placement_of(bucket, user_key),
                           bucket.n);
}

absl::Status check_order(const Ring& ring, const storage::Bucket& bucket,
                         const v1::ScanRequest& scan) {
  if (!scan.reverse()) return absl::OkStatus();
  if (bucket.policy == PolicyKind::kRedis || !scan.snapshot().empty())
    return absl::InvalidArgumentError(
        "a Redis database or a snapshot cannot be scanned in reverse; scan it forwards");
  return check_format(ring, kKeyGroupsFormat, "a reverse scan");
}

// The record of a request does not hold the total that it made, so a retry reads the current one.
WriteDone with_total(const Shards& shards, const ClientWrite& addition, WriteDone done) {
  ClientGet get{
      0, addition.partition, addition.key, addition.level, addition.deadline, addition.session};
  return [&shards, get = std::move(get), done = std::move(done)](v1::WriteResponse response,
                                                                 v1::Failure failure) mutable {
    if (failure.code() != 0 || response.has_sum())
      return done(std::move(response), std::move(failure));
    get.session->add({Actor{response.dot().actor()}, response.dot().counter()});
    read_from(shards, get).start([done, response](const ClientReadReply& reply) mutable {
      if (!is_ok(reply))
        return done({},
                    to_failure({Outcome::kUnknown,
                                absl::StatusCode::kDeadlineExceeded,
                                "it was added, but the total could not be read: " + reply.message,
                                {},
                                {}},
                               ""));
      const std::vector<Version>& shown = reply.items.front().versions;
      response.set_sum(shown.empty() ? 0 : to_number(shown.front().value.value_or("")).value_or(0));
      done(std::move(response), {});
    });
  };
}

// The answer to a touch or a conditional delete that has found no value.
v1::WriteResponse absent_response(const std::string& session) {
  v1::WriteResponse response;
  response.set_absent(true);
  response.set_session(session);
  return response;
}

}  // namespace

std::string Operations::region() const {
  return ring_.has_regions() ? ring_.region_of(node_.self) : std::string();
}

// What is meant to have one winner in the world is not weakened by the cluster's default. Reads of
// such keys must see that winner.
Level Operations::level_of(v1::Level named, const storage::Bucket& bucket,
                           Condition condition) const {
  const bool is_plain = condition == Condition::kAlways && bucket.policy != PolicyKind::kStrict &&
                        bucket.policy != PolicyKind::kFww;
  const Level level = to_level(named, is_plain ? node_.default_level : Level::kQuorum);
  return level == Level::kLocal && !ring_.has_regions() ? Level::kQuorum : level;
}

absl::StatusOr<std::optional<Session>> Operations::session_from(bool is_given,
                                                                std::string_view bytes) const {
  return checked_session(is_given, bytes, ring_.all_partitions());
}

void Operations::get(const v1::GetRequest& request, Instant deadline, GetDone done,
                     const Bill& bill) const {
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request, done = std::move(done)](const storage::Bucket& bucket,
                                                  const v1::Failure& unknown) mutable {
        if (unknown.code() != 0) return done({}, unknown);
        if (bucket.policy == PolicyKind::kRedis && request.has_leaf())
          return done(
              {}, not_applied(absl::InvalidArgumentError("a get in a Redis database cannot name an "
                                                         "element or field; use a Redis client")));
        if (bucket.policy == PolicyKind::kRedis) return get_string(bucket, request, deadline, done);
        auto key = key_in(bucket, request);
        if (!key.ok()) return done({}, not_applied(key.status()));
        auto session = session_from(request.has_session(), request.session());
        if (!session.ok()) return done({}, not_applied(session.status()));
        const Partition partition = partition_for(ring_, bucket, request.key(), *key);
        ClientGet get{0, partition, *std::move(key), level_of(request.level(), bucket), deadline};
        read(std::move(get), *std::move(session), merged(bucket, std::move(done), bill));
      });
}

void Operations::read(ClientGet get, std::optional<Session> session, GetDone done) const {
  const Partition partition = get.partition;
  if (session.has_value()) get.session = needs_of(*session, partition);
  auto answer = [done, this, partition,
                 session = std::move(session)](const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk) return done({}, to_failure(reply));
    v1::GetResponse response;
    to_proto(reply, ring_, &response);
    if (session.has_value()) {
      auto bytes = session_after_read(*session, partition, reply);
      if (!bytes.ok()) return done({}, not_applied(bytes.status()));
      response.set_session(*std::move(bytes));
    }
    done(std::move(response), {});
  };
  if (!shards_.of(partition).submit(std::move(get), std::move(answer)))
    done({}, not_applied(queue_full()));
}

void Operations::put(v1::PutRequest& request, Instant deadline, WriteDone done,
                     const Bill& bill) const {
  const absl::Status value = check_value(request.value());
  if (!value.ok()) return done({}, not_applied(value));
  change(
      request, request.token(), to_condition(request.condition()), deadline, std::move(done),
      [&request](const storage::Bucket& bucket) { return stored_by(request, bucket); }, bill);
}

void Operations::del(const v1::DeleteRequest& request, Instant deadline, WriteDone done) const {
  change(request, request.token(), to_condition(request.condition()), deadline, std::move(done),
         [](const storage::Bucket&) { return absl::StatusOr<KeyWrite>(absl::in_place); });
}

void Operations::update(const v1::UpdateRequest& request, Instant deadline, WriteDone done) const {
  if (request.has_touch() || request.has_delete_if_exists()) {
    const absl::Status format = check_format(
        ring_, kKeyGroupsFormat, request.has_touch() ? "a touch" : "a delete if the key exists");
    if (!format.ok()) return done({}, not_applied(format));
  }
  change(request, "", request.has_delete_if_exists() ? Condition::kPresent : Condition::kAlways,
         deadline, std::move(done),
         [&request](const storage::Bucket& bucket) { return stored_by(request, bucket); });
}

template <typename Request, typename Response>
void Operations::on_leaves(const Request& request, Instant deadline, const Bill& bill,
                           std::function<void(Response, v1::Failure)> done) const {
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request](const storage::Bucket& bucket, const v1::Failure& unknown) {
        if (unknown.code() != 0) return done({}, unknown);
        auto range =
            checked_leaves(bucket, request.key(), {request.path().begin(), request.path().end()});
        if (!range.ok()) return done({}, not_applied(range.status()));
        auto session = session_from(request.has_session(), request.session());
        if (!session.ok()) return done({}, not_applied(session.status()));
        const Partition partition = partition_for(ring_, bucket, request.key(), range->from);
        run_on_leaves(
            {shards_, ring_, partition, *std::move(range), bucket.policy == PolicyKind::kRedis,
             level_of(request.level(), bucket), deadline, *std::move(session), bill},
            request)
            .start([done](ValueOrFailure<Response> result) {
              done(std::move(result.value), std::move(result.failure));
            });
      });
}

void Operations::leaves(const v1::LeavesRequest& request, Instant deadline, LeavesDone done,
                        const Bill& bill) const {
  on_leaves(request, deadline, bill, std::move(done));
}

void Operations::count_leaves(const v1::CountLeavesRequest& request, Instant deadline,
                              CountLeavesDone done, const Bill& bill) const {
  on_leaves(request, deadline, bill, std::move(done));
}

void Operations::delete_leaves(const v1::DeleteLeavesRequest& request, Instant deadline,
                               DeleteLeavesDone done, const Bill& bill) const {
  on_leaves(request, deadline, bill, writes_.track(deadline, std::move(done)));
}

template <typename Request>
absl::StatusOr<KeyWrite> Operations::checked(const Request& request, const std::string& token,
                                             Condition condition, const storage::Bucket& bucket,
                                             const StoredFor& stored_for) const {
  auto write = stored_for(bucket);
  if constexpr (requires { request.has_touch(); })
    if (!write.ok() && (request.has_touch() || request.has_delete_if_exists()))
      return write.status();
  auto key = key_in(bucket, request);
  if (!key.ok()) return key.status();
  auto sent = checked_token(token, *key);
  if (!sent.ok()) return sent.status();
  if (!write.ok()) return write.status();
  write->key = *std::move(key);
  write->token = *std::move(sent);
  write->condition = condition;
  write->level = level_of(request.level(), bucket, condition);
  write->durability = to_durability(request.durability());
  // A retry is the same request, even if the bucket's TTL has changed since its first attempt.
  const std::int64_t ttl_ms = write->ttl_ms;
  if constexpr (requires { request.ttl_ms(); })
    if (bucket.created_ttl_ms.has_value() && takes_bucket_ttl(request, *write))
      write->ttl_ms = *bucket.created_ttl_ms;
  auto id = checked_request_id(request.request_id(), *write);
  write->ttl_ms = ttl_ms;
  if (!id.ok()) return id.status();
  write->request = *id;
  return write;
}

template <typename Request>
void Operations::change(const Request& request, const std::string& token, Condition condition,
                        Instant deadline, WriteDone done, StoredFor stored_for,
                        const Bill& bill) const {
  if (condition == Condition::kCurrent && token.empty())
    return done({}, not_applied(absl::InvalidArgumentError(
                        "the condition that the key has not changed needs a token")));
  if (!request.bucket().empty()) done = writes_.track(deadline, std::move(done));
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request, done = std::move(done), stored_for = std::move(stored_for)](
          const storage::Bucket& bucket, const v1::Failure& unknown) mutable {
        if (unknown.code() != 0) return done({}, unknown);
        if (bucket.policy == PolicyKind::kRedis && is_command(request))
          return change_by_command(bucket, request, deadline, done);
        auto write = checked(request, token, condition, bucket, stored_for);
        if (!write.ok()) return done({}, not_applied(write.status()));
        auto session = session_from(request.has_session(), request.session());
        if (!session.ok()) return done({}, not_applied(session.status()));
        const absl::Status room = check_room_for_write(request.session());
        if (!room.ok()) return done({}, not_applied(room));
        const Partition partition = partition_for(ring_, bucket, request.key(), write->key);
        if (session->has_value()) {
          write->after = (*session)->hlc;
          write->session = needs_of(**session, partition);
        }
        ClientWrite one{*std::move(write), 0, partition, deadline, request.first_attempt()};
        if (bucket.policy == PolicyKind::kCustom && one.value.has_value())
          return put_merged(bucket, std::move(one), *std::move(session), done, bill);
        if (bucket.policy == PolicyKind::kCounter && one.ttl_ms > 0)
          done = with_total(shards_, one, std::move(done));
        this->write(std::move(one), *std::move(session), std::move(done));
      });
}

void Operations::write(ClientWrite write, std::optional<Session> session, WriteDone done) const {
  if (storage::is_strict(write.key))
    return write_strict(std::move(write), session, std::move(done));
  Shard& shard = shards_.of(write.partition);
  auto answer = [done, this, key = write.key, partition = write.partition, token = write.token,
                 is_delete = !write.value.has_value(), renews = write.renews,
                 session](const ClientWriteReply& reply) {
    const std::string token_after =
        reply.result.dot.counter > 0 && !renews
            ? token_after_write(token, reply.result.dot, reply.result.hlc, is_delete, key)
            : "";
    const std::string session_after =
        session.has_value() ? session_after_write(*session, partition, reply.result) : "";
    if (reply.result.code == absl::StatusCode::kNotFound)
      return done(absent_response(session_after), {});
    if (reply.result.outcome != Outcome::kApplied)
      return done({}, to_failure(reply.result, token_after, session_after));
    done(response_to(reply, ring_, token_after, session_after), {});
  };
  if (!shard.submit(std::move(write), std::move(answer))) done({}, not_applied(queue_full()));
}

// A session has nothing to remember of it: every later read sees it.
void Operations::write_strict(ClientWrite write, const std::optional<Session>& session,
                              WriteDone done) const {
  Shard& shard = shards_.of(write.partition);
  auto answer =
      [done, this, key = write.key, is_delete = !write.value.has_value(), renews = write.renews,
       same = session.has_value() ? encode_session(*session) : ""](const ClientWriteReply& reply) {
        const WriteResult& result = reply.result;
        if (result.code == absl::StatusCode::kNotFound) return done(absent_response(same), {});
        if (result.outcome != Outcome::kApplied) return done({}, to_failure(result, "", same));
        v1::WriteResponse response =
            response_to(reply, ring_, make_token({{}, is_delete ? Hlc{} : result.hlc}, key), same);
        if (renews) response.clear_token();
        response.set_fence(result.hlc.bits);
        done(std::move(response), {});
      };
  if (!shard.submit(std::move(write), std::move(answer))) done({}, not_applied(queue_full()));
}

void Operations::batch(v1::BatchRequest& request, Instant deadline, BatchDone done,
                       Bill bill) const {
  const absl::Status status = check_batch(request);
  if (!status.ok()) return done({}, not_applied(status));
  if (request.operations().empty()) return done({}, {});
  const auto gets = static_cast<std::uint64_t>(
      std::count_if(request.operations().begin(), request.operations().end(),
                    [](const auto& operation) { return operation.has_get(); }));
  const std::uint64_t writes = static_cast<std::uint64_t>(request.operations_size()) - gets;
  auto counted = [this, gets, writes, done = std::move(done)](v1::BatchResponse response,
                                                              v1::Failure failure) {
    ++batches_;
    batched_gets_ += gets;
    batched_writes_ += writes;
    done(std::move(response), std::move(failure));
  };
  std::make_shared<BatchCall>(*this, request, deadline, std::move(counted), std::move(bill))
      ->start();
}

void Operations::scan_range(const v1::ScanRequest& request, Instant deadline,
                            RangeDone done) const {
  for (const auto& [name, key] : {std::pair{"start", &request.start()},
                                  {"end", &request.end()},
                                  {"prefix", &request.prefix()}})
    if (key->size() > kMaxKeyBytes)
      return done({}, {},
                  not_applied(absl::InvalidArgumentError(absl::StrCat(
                      name, " of ", key->size(), " bytes; the limit is ", kMaxKeyBytes))));
  buckets_.find(request.bucket(), deadline,
                [=, this, &request](const storage::Bucket& bucket, const v1::Failure& unknown) {
                  if (unknown.code() != 0) return done({}, {}, unknown);
                  if (const absl::Status order = check_order(ring_, bucket, request); !order.ok())
                    return done({}, {}, not_applied(order));
                  ScanRange range =
                      kv::scan_range(bucket, request.start(), request.end(), request.prefix());
                  range.is_reverse = request.reverse();
                  if (request.has_after()) {
                    const auto leaf = to_leaf(request.after());
                    const auto after =
                        leaf.ok() ? checked_leaf(bucket, request.start(), *leaf) : leaf.status();
                    if (!after.ok()) return done({}, {}, not_applied(after.status()));
                    range.from = std::max(range.from, storage::next_key(*after));
                  }
                  done(bucket, range, {});
                });
}

void Operations::scan_page(const storage::Bucket& bucket, const ScanRange& range, v1::Level level,
                           ScanPageLimits limits, Instant deadline, PageDone done,
                           std::shared_ptr<const BucketSnapshot> snapshot, const Bill& bill,
                           std::optional<Session> session) const {
  std::make_shared<PageCall>(shards_, ring_, bucket, range, level_of(level, bucket), limits,
                             deadline, merged(bucket, range.is_reverse, std::move(done), bill),
                             std::move(snapshot), bill, std::move(session))
      ->start();
}

}  // namespace kv

#include "node/service/operations/operations.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/coordinator/request_id.h"
#include "node/coordinator/scans/scan.h"
#include "node/coordinator/session.h"
#include "node/coordinator/validate.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"
#include "node/service/operations/batch_call.h"
#include "node/service/operations/page_call.h"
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

// How long a value is shown that this request stores in the bucket, by what it says or by what the bucket does. `kind`: of the
// value, which in a map is a leaf's.
template <typename Request>
absl::StatusOr<std::int64_t> time_to_live(const Request& request, PolicyKind kind,
                                          const storage::Bucket& bucket) {
  std::uint64_t ttl_ms = request.ttl_ms();
  if (request.expires_ms() != 0) {
    const std::int64_t now_ms = corrected_now().earliest().ms;
    const absl::Status end = check_not_expired(request.expires_ms(), now_ms);
    if (!end.ok()) return end;
    ttl_ms = static_cast<std::uint64_t>(request.expires_ms() - now_ms);
  }
  const absl::Status status = check_ttl(ttl_ms, kind);
  if (!status.ok()) return status;
  return ttl_ms > 0 ? static_cast<std::int64_t>(ttl_ms) : bucket.ttl_ms;
}

// The storage key that a write means.
template <typename Request>
absl::StatusOr<std::string> key_in(const storage::Bucket& bucket, const Request& request) {
  return checked_key(bucket, request.key());
}
absl::StatusOr<std::string> key_in(const storage::Bucket& bucket,
                                   const v1::UpdateRequest& request) {
  if (!request.has_leaf()) return checked_key(bucket, request.key());
  const auto leaf = to_leaf(request.leaf());
  if (!leaf.ok()) return leaf.status();
  return checked_leaf(bucket, request.key(), *leaf);
}

v1::WriteResponse response_to(const ClientWriteReply& reply, const Ring& ring,
                              const std::string& token, const std::string& session) {
  v1::WriteResponse response;
  if (!session.empty()) response.set_session(session);
  *response.mutable_dot() = to_proto(reply.result.dot);
  response.set_token(token);
  response.set_acks(reply.result.acks);
  response.set_coordinator(ring.node_id(reply.coordinator));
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

void Operations::get(const v1::GetRequest& request, Instant deadline, GetDone done,
                     const Bill& bill) const {
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request, done = std::move(done)](const storage::Bucket& bucket,
                                                  const v1::Failure& unknown) mutable {
        if (unknown.code() != 0) return done({}, unknown);
        if (bucket.policy == PolicyKind::kRedis) return get_string(bucket, request, deadline, done);
        auto key = checked_key(bucket, request.key());
        if (!key.ok()) return done({}, not_applied(key.status()));
        auto session =
            checked_session(request.has_session(), request.session(), ring_.all_partitions());
        if (!session.ok()) return done({}, not_applied(session.status()));
        const Partition partition = ring_.partition_of(*key, bucket.n);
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

absl::StatusOr<KeyWrite> Operations::stored_by(v1::PutRequest& request,
                                               const storage::Bucket& bucket) {
  if (bucket.policy == PolicyKind::kCounter)
    return absl::InvalidArgumentError(
        absl::StrCat("bucket \"", bucket.name, "\" holds counters: they are added to, not put"));
  if (bucket.policy == PolicyKind::kFlag && request.value() == "false") return KeyWrite{};
  if (bucket.policy == PolicyKind::kFlag && request.value() != "true")
    return absl::InvalidArgumentError(absl::StrCat(
        "bucket \"", bucket.name, "\" holds flags: they are put to \"true\" or \"false\""));
  const auto ttl_ms = time_to_live(request, bucket.policy, bucket);
  if (!ttl_ms.ok()) return ttl_ms.status();
  return KeyWrite{.value = std::move(*request.mutable_value()),
                  .ttl_ms = *ttl_ms,
                  .expires_ms = request.expires_ms(),
                  .is_restored = request.restored()};
}

void Operations::del(const v1::DeleteRequest& request, Instant deadline, WriteDone done) const {
  change(request, request.token(), to_condition(request.condition()), deadline, std::move(done),
         [](const storage::Bucket&) { return absl::StatusOr<KeyWrite>(absl::in_place); });
}

void Operations::update(const v1::UpdateRequest& request, Instant deadline, WriteDone done) const {
  change(request, "", Condition::kAlways, deadline, std::move(done),
         [&request](const storage::Bucket& bucket) { return stored_by(request, bucket); });
}

absl::StatusOr<KeyWrite> Operations::stored_by(const v1::UpdateRequest& request,
                                               const storage::Bucket& bucket) {
  const auto leaf = to_leaf(request.leaf());
  if (!leaf.ok()) return leaf.status();
  const PolicyKind kind = storage::is_collection(bucket.policy) ? leaf->policy : bucket.policy;
  const auto refused = [&](const char* only) {
    return absl::InvalidArgumentError(
        absl::StrCat("bucket \"", bucket.name, "\": this is of policy ",
                     std::string(policy(kind).name()), "; only ", only));
  };
  const auto ttl_ms = time_to_live(request, kind, bucket);
  if (!ttl_ms.ok()) return ttl_ms.status();
  const bool is_mark = kind == PolicyKind::kSet || kind == PolicyKind::kFlag;
  switch (request.operation_case()) {
    case v1::UpdateRequest::kAdd:
      if (bucket.policy == PolicyKind::kStrict)
        return KeyWrite{.value = absl::StrCat(request.add()),
                        .ttl_ms = *ttl_ms,
                        .expires_ms = request.expires_ms(),
                        .adds = true};
      if (kind != PolicyKind::kCounter) return refused("a counter can be added to");
      if (bucket.rejects_counters)
        return absl::InvalidArgumentError(
            absl::StrCat("bucket \"", bucket.name,
                         "\" has a TTL, and a counter field would never expire. Use a bucket "
                         "without a TTL, or one "
                         "created with --lasting-counters. Numbers in a strict bucket or a Redis "
                         "database can expire"));
      return KeyWrite{.value = absl::StrCat(request.add())};
    case v1::UpdateRequest::kPut: {
      if (kind != PolicyKind::kRegister) return refused("a register in a map is put by an update");
      const absl::Status value = check_value(request.put());
      if (!value.ok()) return value;
      return KeyWrite{
          .value = request.put(), .ttl_ms = *ttl_ms, .expires_ms = request.expires_ms()};
    }
    case v1::UpdateRequest::kPresent:
      if (!is_mark) return refused("an element of a set, or a flag in a map, is present or not");
      if (!request.present()) return KeyWrite{};
      return KeyWrite{.value = kind == PolicyKind::kFlag ? "true" : "",
                      .ttl_ms = *ttl_ms,
                      .expires_ms = request.expires_ms()};
    case v1::UpdateRequest::kRemove:
      if (!storage::is_collection(bucket.policy))
        return refused("what sets and maps hold is removed by an update; delete the key");
      return KeyWrite{};
    default:
      return absl::InvalidArgumentError("the update names no operation that is known here");
  }
}

void Operations::leaves(const v1::LeavesRequest& request, Instant deadline, LeavesDone done,
                        const Bill& bill) const {
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request](const storage::Bucket& bucket, const v1::Failure& unknown) {
        if (unknown.code() != 0) return done({}, unknown);
        auto range =
            checked_leaves(bucket, request.key(), {request.path().begin(), request.path().end()});
        if (!range.ok()) return done({}, not_applied(range.status()));
        const Partition partition =
            ring_.partition_of(storage::placement_of(range->from), bucket.n);
        const std::string from = std::max(range->from, storage::next_key(request.after()));
        const std::uint64_t limit = request.limit() == 0 ? kMaxScanPageItems : request.limit();
        ClientScan scan{0,
                        partition,
                        std::min(from, range->end),
                        range->end,
                        static_cast<std::uint32_t>(std::min(limit, kMaxScanPageItems)),
                        static_cast<std::uint32_t>(kMaxScanPageBytes),
                        level_of(request.level(), bucket),
                        deadline};
        const auto sent =
            checked_session(request.has_session(), request.session(), ring_.all_partitions());
        if (!sent.ok()) return done({}, not_applied(sent.status()));
        if (sent->has_value()) scan.session = needs_of(**sent, partition);
        const auto answer = [done, bill, partition, session = *sent](const ClientReadReply& reply) {
          if (bill != nullptr) bill->charge_page();
          if (reply.code != absl::StatusCode::kOk) return done({}, to_failure(reply));
          v1::LeavesResponse response;
          for (const ReadItem& item : reply.items) to_proto(item, response.add_entries());
          if (reply.more) response.set_next(reply.last);
          if (session.has_value()) {
            auto bytes = session_after_read(*session, partition, reply);
            if (!bytes.ok()) return done({}, not_applied(bytes.status()));
            response.set_session(*std::move(bytes));
          }
          done(std::move(response), {});
        };
        read_chunk(shards_.of(partition), std::move(scan),
                   request.visible_only() && bucket.policy == PolicyKind::kRedis, bill, answer);
      });
}

template <typename Request>
absl::StatusOr<KeyWrite> Operations::checked(const Request& request, const std::string& token,
                                             Condition condition, const storage::Bucket& bucket,
                                             const StoredFor& stored_for) const {
  auto key = key_in(bucket, request);
  if (!key.ok()) return key.status();
  auto sent = checked_token(token, *key);
  if (!sent.ok()) return sent.status();
  auto write = stored_for(bucket);
  if (!write.ok()) return write.status();
  write->key = *std::move(key);
  write->token = *std::move(sent);
  write->condition = condition;
  write->level = level_of(request.level(), bucket, condition);
  write->durability = to_durability(request.durability());
  auto id = checked_request_id(request.request_id(), *write);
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
  buckets_.find(
      request.bucket(), deadline,
      [=, this, &request, done = std::move(done), stored_for = std::move(stored_for)](
          const storage::Bucket& bucket, const v1::Failure& unknown) mutable {
        if (unknown.code() != 0) return done({}, unknown);
        if (bucket.policy == PolicyKind::kRedis && is_command(request))
          return change_by_command(bucket, request, deadline, done);
        auto write = checked(request, token, condition, bucket, stored_for);
        if (!write.ok()) return done({}, not_applied(write.status()));
        auto session =
            checked_session(request.has_session(), request.session(), ring_.all_partitions());
        if (!session.ok()) return done({}, not_applied(session.status()));
        const absl::Status room = check_room_for_write(request.session());
        if (!room.ok()) return done({}, not_applied(room));
        const Partition partition = ring_.partition_of(storage::placement_of(write->key), bucket.n);
        if (session->has_value()) {
          write->after = (*session)->hlc;
          write->session = needs_of(**session, partition);
        }
        ClientWrite one{*std::move(write), 0, partition, deadline, request.first_attempt()};
        if (bucket.policy == PolicyKind::kCustom && one.value.has_value())
          return put_merged(bucket, std::move(one), *std::move(session), done, bill);
        this->write(std::move(one), *std::move(session), std::move(done));
      });
}

void Operations::write(ClientWrite write, std::optional<Session> session, WriteDone done) const {
  if (storage::is_strict(write.key))
    return write_strict(std::move(write), session, std::move(done));
  Shard& shard = shards_.of(write.partition);
  auto answer = [done, this, key = write.key, partition = write.partition, token = write.token,
                 is_delete = !write.value.has_value(), session](const ClientWriteReply& reply) {
    const std::string token_after =
        reply.result.dot.counter > 0
            ? token_after_write(token, reply.result.dot, reply.result.hlc, is_delete, key)
            : "";
    const std::string session_after =
        session.has_value() ? session_after_write(*session, partition, reply.result) : "";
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
  auto answer = [done, this, key = write.key, is_delete = !write.value.has_value(),
                 same = session.has_value() ? encode_session(*session)
                                            : ""](const ClientWriteReply& reply) {
    const WriteResult& result = reply.result;
    if (result.outcome != Outcome::kApplied) return done({}, to_failure(result, "", same));
    v1::WriteResponse response =
        response_to(reply, ring_, make_token({{}, is_delete ? Hlc{} : result.hlc}, key), same);
    response.set_fence(result.hlc.bits);
    if (result.sum.has_value()) response.set_sum(*result.sum);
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
                [=, &request](const storage::Bucket& bucket, const v1::Failure& unknown) {
                  if (unknown.code() != 0) return done({}, {}, unknown);
                  ScanRange range =
                      kv::scan_range(bucket, request.start(), request.end(), request.prefix());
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
                           std::shared_ptr<const BucketSnapshot> snapshot, const Bill& bill) const {
  std::make_shared<PageCall>(shards_, ring_, bucket, range, level_of(level, bucket), limits,
                             deadline, merged(bucket, std::move(done), bill), std::move(snapshot),
                             bill)
      ->start();
}

}  // namespace kv

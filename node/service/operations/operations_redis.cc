// Get, put and delete in a database of Redis clients: the commands GET, SET and DEL. A backup also puts what other types hold. Otherwise
// those are for Redis clients, and for whoever reads a key piece by piece, as a map.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/coordinator/session.h"
#include "node/keyspace/key_view.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/messages/redis_failure.h"
#include "node/redis/key/names.h"
#include "node/redis/table/commands.h"
#include "node/ring/quorum.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/shard.h"
#include "node/service/convert.h"
#include "node/service/operations/operations.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

absl::StatusCode code_of(RedisFailure failure) {
  switch (failure) {
    case RedisFailure::kUnknown:
    case RedisFailure::kLost:
    case RedisFailure::kLonger:
      return absl::StatusCode::kDeadlineExceeded;
    case RedisFailure::kRefused:
    case RedisFailure::kTooFew:
    case RedisFailure::kInPieces:
      return absl::StatusCode::kUnavailable;
    case RedisFailure::kNoSpace:
    case RedisFailure::kThrottled:
      return absl::StatusCode::kResourceExhausted;
    case RedisFailure::kWrongType:
      return absl::StatusCode::kFailedPrecondition;
    case RedisFailure::kAnswer:
      return absl::StatusCode::kInvalidArgument;
  }
  return absl::StatusCode::kInternal;
}

v1::Failure to_failure(const RedisReply& error) {
  const absl::StatusCode code = code_of(failure_of(error));
  const Outcome outcome =
      code == absl::StatusCode::kDeadlineExceeded ? Outcome::kUnknown : Outcome::kNotApplied;
  return to_failure(WriteResult{outcome, code, error.text, {}, {}, 0}, "");
}

absl::Status check_plain(const std::string& token, v1::Condition condition) {
  if (token.empty() && condition != v1::IF_CURRENT) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a key of Redis clients has no token: use WATCH, MULTI and EXEC through one of them");
}

}  // namespace

ClientCommand Operations::to_command(const storage::Bucket& bucket, Command args, v1::Level level,
                                     Instant deadline,
                                     const std::optional<Session>& session) const {
  const std::string all = storage::leaves_under(bucket, redis::stored_key(args.at(1)), {}).from;
  const Partition partition = ring_.partition_of(storage::placement_of(all), bucket.n);
  ClientCommand command{
      0, partition, bucket.name, std::move(args), deadline, level_of(level, bucket)};
  command.layout = bucket.layout;
  command.may_be_stale = command.level == Level::kOne;
  if (session.has_value())
    if (const auto needs = session->needs.find(partition); needs != session->needs.end())
      command.after = needs->second;
  return command;
}

void Operations::get_string(const storage::Bucket& bucket, const v1::GetRequest& request,
                            Instant deadline, const GetDone& done) const {
  const auto session =
      checked_session(request.has_session(), request.session(), ring_.all_partitions());
  if (!session.ok()) return done({}, not_applied(session.status()));
  ClientCommand end =
      to_command(bucket, {"PEXPIRETIME", request.key()}, v1::LEVEL_ONE, deadline, *session);
  end.may_be_stale = to_level(request.level()) == Level::kOne;
  submit_command(shards_,
                 to_command(bucket, {"GET", request.key()}, request.level(), deadline, *session),
                 [done, this, end, session = request.session()](const ClientCommandReply& reply) {
                   if (reply.reply.is_error()) return done({}, to_failure(reply.reply));
                   v1::GetResponse response;
                   response.add_replicas(ring_.node_id(reply.at));
                   response.set_agreed(true);
                   response.set_session(session);
                   if (reply.reply.is_null()) return done(std::move(response), {});
                   response.add_values(reply.reply.text);
                   submit_command(shards_, end, [done, response](const ClientCommandReply& until) {
                     v1::GetResponse whole = response;
                     if (!until.reply.is_error())
                       whole.add_expires_ms(std::max<std::int64_t>(until.reply.number, 0));
                     done(std::move(whole), {});
                   });
                 });
}

absl::StatusOr<Operations::Command> Operations::command_for(const v1::PutRequest& request) {
  const absl::Status plain = check_plain(request.token(), request.condition());
  if (!plain.ok()) return plain;
  Command command{"SET", request.key(), request.value()};
  if (request.expires_ms() != 0) {
    const absl::Status end = check_not_expired(request.expires_ms(), wall_now().ms);
    if (!end.ok()) return end;
    command.insert(command.end(), {"PXAT", absl::StrCat(request.expires_ms())});
  } else if (request.ttl_ms() != 0) {
    command.insert(command.end(), {"PX", absl::StrCat(request.ttl_ms())});
  }
  if (request.condition() == v1::IF_ABSENT) command.emplace_back("NX");
  return command;
}

absl::StatusOr<Operations::Command> Operations::command_for(const v1::DeleteRequest& request) {
  const absl::Status plain = check_plain(request.token(), request.condition());
  if (!plain.ok()) return plain;
  return Command{"DEL", request.key()};
}

bool Operations::is_command(const v1::UpdateRequest& request) {
  return request.has_put() && request.leaf().policy().empty();
}

absl::StatusOr<Operations::Command> Operations::command_for(const v1::UpdateRequest& request) {
  const v1::Leaf& leaf = request.leaf();
  const KeyType type = leaf.path().empty() || leaf.path(0).size() != 1
                           ? KeyType::kNone
                           : KeyView::type_of_leaf(leaf.path(0));
  const bool has_name = type != KeyType::kString && type != KeyType::kSet;
  const bool has_field_ttl = type == KeyType::kHash && leaf.path_size() == 3;
  if (has_field_ttl && layout::expiry_ms(leaf.path(2)) == 0)
    return absl::InvalidArgumentError(
        "what follows a hash field in a path is when it expires, in milliseconds since 1970; "
        "export field TTLs with a kv that is as new as the nodes");
  if (type == KeyType::kNone || (!has_field_ttl && leaf.path_size() != (has_name ? 2 : 1)))
    return absl::InvalidArgumentError(
        "a path that no key of Redis clients has; kv export shows those that there are");
  if (request.expires_ms() != 0) {
    const absl::Status end = check_not_expired(request.expires_ms(), wall_now().ms);
    if (!end.ok()) return end;
  }
  Command command{redis::kRestore, request.key(),
                  to_string(type), has_name ? leaf.path(1) : leaf.element(),
                  request.put(),   absl::StrCat(request.expires_ms())};
  if (has_field_ttl) command.push_back(leaf.path(2));
  return command;
}

template <typename Request>
void Operations::change_by_command(const storage::Bucket& bucket, const Request& request,
                                   Instant deadline, const WriteDone& done) const {
  auto session = checked_session(request.has_session(), request.session(), ring_.all_partitions());
  if (!session.ok()) return done({}, not_applied(session.status()));
  if (!request.request_id().empty() && !request.first_attempt())
    return done({}, not_applied(absl::FailedPreconditionError(
                        "a key of Redis clients keeps no request ids: whether this write has been "
                        "made cannot be told; read the key")));
  auto args = command_for(request);
  if (!args.ok()) return done({}, not_applied(args.status()));
  ClientCommand command = to_command(bucket, *std::move(args), request.level(), deadline, *session);
  const Partition partition = command.partition;
  if constexpr (requires { request.condition(); })
    command.level = level_of(request.level(), bucket, to_condition(request.condition()));
  command.durability = to_durability(request.durability());
  // An older node does not count them, and answers once the level is met.
  const auto at_least = static_cast<std::uint32_t>(
      Quorum(ring_, partition, command.level, command.durability, node_.self).needed());
  submit_command(shards_, std::move(command),
                 [done, this, at_least, partition,
                  session = *std::move(session)](const ClientCommandReply& reply) {
                   if (reply.reply.is_error()) return done({}, to_failure(reply.reply));
                   if (reply.reply.is_null())
                     return done(
                         {},
                         not_applied(absl::AlreadyExistsError("the key has a value; not applied")));
                   const std::uint32_t acks = reply.acks > 0 ? reply.acks : at_least;
                   v1::WriteResponse response;
                   if (session.has_value())
                     response.set_session(session_after_write(
                         *session, partition,
                         {Outcome::kApplied, absl::StatusCode::kOk, "", reply.wrote, {}, acks}));
                   if (reply.wrote.counter > 0) *response.mutable_dot() = to_proto(reply.wrote);
                   response.set_acks(acks);
                   response.set_coordinator(ring_.node_id(reply.at));
                   done(std::move(response), {});
                 });
}

template void Operations::change_by_command(const storage::Bucket&, const v1::PutRequest&, Instant,
                                            const WriteDone&) const;
template void Operations::change_by_command(const storage::Bucket&, const v1::DeleteRequest&,
                                            Instant, const WriteDone&) const;
template void Operations::change_by_command(const storage::Bucket&, const v1::UpdateRequest&,
                                            Instant, const WriteDone&) const;

}  // namespace kv

#include "node/service/convert.h"

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/utf8.h"
#include "node/coordinator/validate.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

std::optional<storage::Leaf> leaf_in_collection(const std::string& storage_key) {
  if (!storage::is_collection(PolicyKind{storage_key.front()})) return std::nullopt;
  return storage::leaf_of(storage_key);
}

absl::Status unknown_value(const char* field, int value,
                           const google::protobuf::EnumDescriptor& known) {
  std::string names;
  for (int i = 1; i < known.value_count(); ++i)  // the first is "unspecified"
    absl::StrAppend(&names, known.value(i)->name(), ", ");
  return absl::InvalidArgumentError(absl::StrCat("this node knows no ", field, " ", value, ": use ",
                                                 names, "or upgrade the node"));
}

}  // namespace

absl::Status queue_full() {
  return absl::ResourceExhaustedError(
      "the node's request queue is full; not applied, try again later");
}

absl::Status check_not_expired(std::int64_t expires_ms, std::int64_t now_ms) {
  if (expires_ms > now_ms) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("the value expired at ", expires_ms,
                                            " ms since 1970, and it is ", now_ms,
                                            " now; it is not stored"));
}

v1::Failure not_applied(const absl::Status& status) {
  v1::Failure failure;
  failure.set_code(static_cast<int>(status.code()));
  failure.set_message(to_utf8({status.message().data(), status.message().size()}));
  failure.set_outcome(v1::Failure::NOT_APPLIED);
  return failure;
}

v1::Failure to_failure(const WriteResult& result, const std::string& token,
                       const std::string& session) {
  v1::Failure failure;
  failure.set_code(static_cast<int>(result.code));
  failure.set_message(to_utf8(result.message));
  failure.set_outcome(result.outcome == Outcome::kNotApplied ? v1::Failure::NOT_APPLIED
                                                             : v1::Failure::UNKNOWN);
  if (result.dot.counter > 0) {
    *failure.mutable_dot() = to_proto(result.dot);
    failure.set_token(token);
    failure.set_session(session);
  }
  return failure;
}

v1::Failure to_failure(const ClientReadReply& reply) {
  return not_applied(absl::Status(reply.code, reply.message));
}

absl::Status check_known(v1::Level level) {
  if (v1::Level_IsValid(level)) return absl::OkStatus();
  return unknown_value("consistency level", level, *v1::Level_descriptor());
}

absl::Status check_known(v1::Durability durability) {
  if (v1::Durability_IsValid(durability)) return absl::OkStatus();
  return unknown_value("durability", durability, *v1::Durability_descriptor());
}

absl::Status check_known(v1::Condition condition) {
  if (v1::Condition_IsValid(condition)) return absl::OkStatus();
  return unknown_value("condition", condition, *v1::Condition_descriptor());
}

absl::Status check_format(const Ring& ring, std::uint32_t format, const char* what) {
  if (ring.format() >= format) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      what, " needs disk format ", format, ", and the cluster has format ", ring.format(),
      ". A new cluster gets it once all nodes run, and an older one by `kv cluster upgrade`"));
}

Level to_level(v1::Level level, Level unspecified) {
  switch (level) {
    case v1::LEVEL_ONE:
      return Level::kOne;
    case v1::LEVEL_ALL:
      return Level::kAll;
    case v1::LEVEL_QUORUM:
      return Level::kQuorum;
    case v1::LEVEL_LOCAL:
      return Level::kLocal;
    default:
      return unspecified;
  }
}

Durability to_durability(v1::Durability durability) {
  return durability == v1::DURABILITY_DISK ? Durability::kDisk : Durability::kOs;
}

Condition to_condition(v1::Condition condition) {
  return condition == v1::IF_ABSENT    ? Condition::kAbsent
         : condition == v1::IF_CURRENT ? Condition::kCurrent
                                       : Condition::kAlways;
}

absl::StatusOr<storage::Leaf> to_leaf(const v1::Leaf& leaf) {
  const auto policy = leaf.policy().empty() ? PolicyKind::kSet : find_policy(leaf.policy());
  if (!policy.has_value())
    return absl::InvalidArgumentError(absl::StrCat("there is no leaf of policy \"", leaf.policy(),
                                                   "\"; it is register, counter, flag or set"));
  return storage::Leaf{{leaf.path().begin(), leaf.path().end()}, *policy, leaf.element()};
}

void to_proto(const storage::Leaf& leaf, v1::Leaf* out) {
  for (const std::string& field : leaf.path) out->add_path(field);
  if (!leaf.path.empty()) out->set_policy(std::string(policy(leaf.policy).name()));
  out->set_element(leaf.element);
}

void to_proto(const ReadItem& item, v1::LeavesResponse::Entry* out) {
  const auto leaf = storage::leaf_of(item.key);
  KV_CHECK(leaf.has_value(), "what is stored was checked");
  to_proto(*leaf, out->mutable_leaf());
  for (const Version& version : item.versions)
    if (version.value.has_value()) out->set_value(*version.value);
}

v1::Dot to_proto(Dot dot) {
  v1::Dot out;
  out.set_actor(dot.actor.id);
  out.set_counter(dot.counter);
  return out;
}

v1::WriteResponse response_to(const ClientWriteReply& reply, const Ring& ring,
                              const std::string& token, const std::string& session) {
  v1::WriteResponse response;
  if (!session.empty()) response.set_session(session);
  *response.mutable_dot() = to_proto(reply.result.dot);
  response.set_token(token);
  if (reply.result.sum.has_value()) response.set_sum(*reply.result.sum);
  response.set_acks(reply.result.acks);
  response.set_coordinator(ring.node_id(reply.coordinator));
  return response;
}

void to_proto(const ClientReadReply& reply, const Ring& ring, v1::GetResponse* out) {
  const ReadItem& item = reply.items.front();
  for (const Version& version : item.versions) {
    if (version.value.has_value()) {
      out->add_values(*version.value);
      out->add_expires_ms(version.expires.ms);
      out->set_fence(fence_of(version).bits);
    }
    *out->add_dots() = to_proto(version.dot);
  }
  out->set_token(make_token(item.token, item.key));
  for (const NodeIndex node : reply.replicas) out->add_replicas(ring.node_id(node));
  out->set_agreed(reply.agreed);
  out->set_of_leaf(storage::is_collection(PolicyKind{item.key.front()}));
}

void to_proto(const ReadItem& item, v1::ScanResponse::Entry* out) {
  bool expires = false;
  for (const Version& version : item.versions) {
    if (!version.value.has_value()) continue;
    out->add_values(*version.value);
    out->add_expires_ms(version.expires.ms);
    expires |= version.expires.ms != 0;
  }
  if (!expires) out->clear_expires_ms();
  if (const auto leaf = leaf_in_collection(item.key); leaf.has_value()) {
    out->set_key(storage::collection_of(item.key));
    to_proto(*leaf, out->mutable_leaf());
    return;
  }
  out->set_key(std::string(storage::user_key_of(item.key)));
  out->set_token(make_token(item.token, item.key));
}

}  // namespace kv

#include "node/feed/cursor_codec.h"

#include <utility>

#include "kv/v1/feed.pb.h"
#include "node/causality/clock_codec.h"
#include "node/causality/scratch.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

void encode_cursor(const Cursor& cursor, v1::CursorRecord* out) {
  out->set_partition(cursor.partition.value);
  out->set_node(cursor.node);
  out->set_actor(cursor.actor.id);
  out->set_commit(cursor.next.commit);
  out->set_event(cursor.next.event);
  out->set_expired_ms(cursor.expired.ms);
  if (!cursor.delivered.empty()) encode_clock(cursor.delivered, out->mutable_delivered());
  if (!cursor.maybe_delivered.empty()) encode_clock(cursor.maybe_delivered, out->mutable_ahead());
  if (!cursor.unverified.empty()) encode_clock(cursor.unverified, out->mutable_unverified());
}

absl::StatusOr<Cursor> decode_cursor(const v1::CursorRecord& record) {
  auto delivered = decode_clock(record.delivered());
  auto maybe_delivered = decode_clock(record.ahead());
  auto unverified = decode_clock(record.unverified());
  if (!delivered.ok() || !maybe_delivered.ok() || !unverified.ok() ||
      record.partition() > UINT16_MAX)
    return absl::InvalidArgumentError("token: damaged; start a new watch");
  return Cursor{.partition = Partition{static_cast<std::uint16_t>(record.partition())},
                .node = record.node(),
                .actor = Actor{record.actor()},
                .next = {record.commit(), record.event()},
                .unverified = *std::move(unverified),
                .delivered = *std::move(delivered),
                .maybe_delivered = *std::move(maybe_delivered),
                .expired = WallMs{record.expired_ms()}};
}

}  // namespace

std::string encode_cluster_token(const std::vector<const Cursor*>& cursors, std::uint64_t binding) {
  Scratch<v1::ClusterWatchRecord> record;
  record->set_binding(binding);
  for (const Cursor* cursor : cursors) encode_cursor(*cursor, record->add_cursors());
  return record.sealed();
}

absl::StatusOr<std::vector<Cursor>> decode_cluster_token(std::string_view bytes,
                                                         std::uint64_t binding) {
  const auto body = unseal_watch_token(bytes, kMaxClusterTokenBytes);
  if (!body.ok()) return body.status();
  Scratch<v1::ClusterWatchRecord> record;
  if (!record.parse(*body) || record->cursors().empty())
    return absl::InvalidArgumentError(
        "token: not one of a cluster-wide watch; resume with the kind of watch that gave it");
  if (record->binding() != binding) return token_of_another_watch();
  std::vector<Cursor> cursors;
  for (const v1::CursorRecord& encoded : record->cursors()) {
    auto cursor = decode_cursor(encoded);
    if (!cursor.ok()) return cursor.status();
    cursors.push_back(*std::move(cursor));
  }
  return cursors;
}

void encode_changes(const ChangesRequest& request, v1::ChangesRequest* out) {
  out->set_start(request.range.from);
  out->set_end(request.range.end);
  out->set_max_bytes(request.max_bytes);
  out->set_only_attach(request.only_attach);
  for (const ChangesRequest::Part& part : request.parts) {
    auto* const added = out->add_parts();
    encode_cursor(part.cursor, added->mutable_cursor());
    added->set_is_last_resort(part.is_last_resort);
  }
}

absl::StatusOr<ChangesRequest> decode_changes(const v1::ChangesRequest& request) {
  ChangesRequest out{.range = {request.start(), request.end()},
                     .only_attach = request.only_attach(),
                     .max_bytes = request.max_bytes()};
  for (const auto& part : request.parts()) {
    auto cursor = decode_cursor(part.cursor());
    if (!cursor.ok()) return cursor.status();
    out.parts.push_back({*std::move(cursor), part.is_last_resort()});
  }
  return out;
}

void encode_changes(const ChangesReply& reply, v1::ChangesResponse* out) {
  for (const ChangesReply::Part& part : reply.parts) {
    auto* const added = out->add_parts();
    encode_cursor(part.cursor, added->mutable_cursor());
    added->set_refusal(static_cast<std::uint32_t>(part.refusal));
  }
  for (const KeyState& state : reply.states) {
    auto* const added = out->add_states();
    added->set_key(state.key);
    added->set_is_written(state.is_written);
    for (const Version& version : state.shown) {
      auto* const shown = added->add_shown();
      shown->set_value(*version.value);
      shown->set_actor(version.dot.actor.id);
      shown->set_counter(version.dot.counter);
      shown->set_expires_ms(version.expires.ms);
    }
  }
}

absl::StatusOr<ChangesReply> decode_changes(const v1::ChangesResponse& response) {
  ChangesReply out;
  for (const auto& part : response.parts()) {
    auto cursor = decode_cursor(part.cursor());
    if (!cursor.ok()) return cursor.status();
    const bool is_known = part.refusal() <= static_cast<std::uint32_t>(CursorRefusal::kImpaired);
    out.parts.push_back({*std::move(cursor), is_known ? static_cast<CursorRefusal>(part.refusal())
                                                      : CursorRefusal::kUnavailable});
  }
  for (const auto& state : response.states()) {
    if (!storage::is_storage_key(state.key()))
      return absl::InvalidArgumentError("a changed key is no storage key");
    out.states.push_back({.key = state.key(), .is_written = state.is_written()});
    for (const auto& shown : state.shown()) {
      Version& version = out.states.back().shown.emplace_back();
      version.value = shown.value();
      version.dot = {Actor{shown.actor()}, shown.counter()};
      version.expires = WallMs{shown.expires_ms()};
    }
  }
  return out;
}

}  // namespace kv

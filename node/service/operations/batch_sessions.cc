#include "node/service/operations/batch_sessions.h"

#include <algorithm>

namespace kv {
namespace {

void join_session(Session& session, const Session& other) {
  session.hlc = std::max(session.hlc, other.hlc);
  for (const auto& [partition, dots] : other.needs) session.needs[partition].join(dots);
}

}  // namespace

void BatchSessions::attach(std::size_t key, int place, v1::BatchRequest::Operation& operation) {
  const auto written = written_.find(key);
  const auto attach_to = [&](auto& request) {
    if (!request.has_session()) without_session_.insert(place);
    absl::StatusOr<Session> session = decode_session(request.session());
    if (!session.ok()) return;  // The operation itself rejects it.
    if (written != written_.end()) join_session(*session, written->second);
    request.set_session(encode_session(*session));
  };
  if (operation.has_get()) {
    if (written != written_.end()) attach_to(*operation.mutable_get());
    return;
  }
  writes_.insert(place);
  if (operation.has_put()) attach_to(*operation.mutable_put());
  if (operation.has_delete_()) attach_to(*operation.mutable_delete_());
  if (operation.has_update()) attach_to(*operation.mutable_update());
}

void BatchSessions::collect(std::size_t key, int place, v1::BatchResponse::Result& result) {
  const auto collect_from = [&](auto& answer) {
    if (writes_.contains(place))
      if (const auto session = decode_session(answer.session()); session.ok())
        join_session(written_[key], *session);
    if (without_session_.contains(place)) answer.clear_session();
  };
  if (result.has_get()) collect_from(*result.mutable_get());
  if (result.has_write()) collect_from(*result.mutable_write());
  if (result.has_failure()) collect_from(*result.mutable_failure());
}

}  // namespace kv

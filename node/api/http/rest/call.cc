#include "node/api/http/rest/call.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "node/base/limits.h"

namespace kv::rest {

Call::Call(const Services& node, std::unique_ptr<HttpExchange> taken, const std::string& bucket,
           const std::string& key, const Names& query)
    : services(node),
      exchange(std::move(taken)),
      http(exchange->request()),
      in(http, bucket, key, query),
      deadline_(after_ms(monotonic_now(), in.has("timeout_ms")
                                              ? in.positive("timeout_ms", kMaxDeadlineMs)
                                              : kDefaultDeadlineMs)) {}

std::optional<std::int64_t> Call::time_left_us() const {
  const Instant now = monotonic_now();
  return now < deadline_ ? elapsed_us(now, deadline_) : 0;
}

std::optional<std::string> Call::session() {
  if (!http.headers.contains("dunlin-session")) return std::nullopt;
  const std::string& text = http.header("dunlin-session");
  return text == "new" ? "" : in.opaque("Dunlin-Session", text);
}

void Call::advance_session(const std::string& session) {
  if (!session.empty()) http.headers["dunlin-session"] = base64url(session);
}

std::string Call::request_id() {
  std::string id(absl::StripSuffix(absl::StripPrefix(http.header("idempotency-key"), "\""), "\""));
  if (id.empty() && http.headers.contains("idempotency-key"))
    in.reject("Idempotency-Key is empty; expected 1 to 64 bytes");
  return id;
}

bool Call::is_valid() {
  if (!in.status().ok()) fail(not_applied(in.status()));
  return in.status().ok();
}

void Call::note(const v1::Failure& result) {
  if (was_admitted(result)) exchange->note_admitted();
}

v1::Failure Call::check_room(std::size_t bytes) const {
  if (http.method != "GET" || bytes <= MemoryAccount::kAlwaysRead ||
      !services.memory.should_wait(MemoryKind::kHttpResponses))
    return {};
  return not_applied(
      absl::ResourceExhaustedError("the node's memory for clients is full of answers that are "
                                   "being sent: try again, or raise limits.memory_bytes"));
}

// Also a failure hands the session back, so that a client can copy the header from every answer.
void Call::respond(HttpAnswer answer, const std::string& session) {
  if (http.headers.contains("dunlin-session"))
    answer.headers["Dunlin-Session"] =
        session.empty() ? http.header("dunlin-session") : base64url(session);
  exchange->respond(std::move(answer));
}

void Call::fail(v1::Failure failure) {
  if (has_written) {
    failure.set_outcome(v1::Failure::UNKNOWN);
    failure.mutable_message()->insert(0, "some of the changes may be applied; one failed: ");
  }
  HttpAnswer answer = failure_answer(failure);
  const auto code = static_cast<absl::StatusCode>(failure.code());
  if ((code == absl::StatusCode::kAborted && http.headers.contains("if-match")) ||
      (code == absl::StatusCode::kAlreadyExists && http.headers.contains("if-none-match")))
    answer.status = 412;
  // After 401 a client would send its password for all to read.
  if (answer.status == 401 && !services.admission.authorizer()->check_private(http.origin).ok())
    answer = rejection(403, "unauthenticated",
                       "a login from another machine needs TLS: use https://, or set "
                       "plain_passwords = true under [tls] at the nodes");
  respond(std::move(answer), failure.session());
}

v1::Failure check_policy(const storage::Bucket& bucket, const Names& policies) {
  const std::string name(policy(bucket.policy).name());
  const bool is_collection = name == "set" || name == "map";
  if (policies.empty() ? !is_collection : is_among(policies, name)) return {};
  return not_applied(absl::InvalidArgumentError(
      absl::StrCat("bucket ", shown(bucket.name), " has the policy ", name, ": use /v1/buckets/",
                   bucket.name, "/", is_collection || name == "counter" ? name : "key", "s/KEY")));
}

}  // namespace kv::rest

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/api/http/rest/etag.h"
#include "node/api/http/rest/handlers.h"
#include "node/base/hash.h"
#include "node/coordinator/validate.h"

namespace kv::rest {
namespace {

void start_get(const v1::GetRequest& request, const Admitted<v1::GetResponse>& admitted) {
  admitted.operations.get(request, admitted.deadline, admitted.done, admitted.bill);
}

void start_update(const v1::UpdateRequest& request, const Admitted<v1::WriteResponse>& admitted) {
  admitted.operations.update(request, admitted.deadline, admitted.done);
}

std::string token_of(Call& call, const std::string& header) {
  const std::string& etag = call.http.header(header);
  const std::string token = token_in(etag);
  if (token.empty() || etag.find(',') != std::string::npos)
    call.in.reject(absl::StrCat(header, " is ", shown(etag),
                                "; expected one ETag: read the key, and send its ETag"));
  return call.in.opaque(header, token);
}

template <typename Request>
Request conditional_write(Call& call) {
  auto request = call.request_for_key<Request>();
  const auto& headers = call.http.headers;
  if (headers.count("if-match") + headers.count("if-none-match") + headers.count("dunlin-token") >
      1)
    call.in.reject("send only one of If-Match, If-None-Match and Dunlin-Token");
  if (headers.contains("dunlin-token")) request.set_token(token_of(call, "dunlin-token"));
  if (headers.contains("if-match")) {
    if (call.http.header("if-match") != "*")
      request.set_token(token_of(call, "if-match"));
    else if (!request.request_id().empty())
      call.in.reject("If-Match: * cannot be retried with an Idempotency-Key: send an ETag");
    request.set_condition(v1::IF_CURRENT);
  }
  if (headers.contains("if-none-match")) {
    if (call.http.header("if-none-match") != "*")
      call.in.reject("If-None-Match of a write must be *, for a key without a value");
    request.set_condition(v1::IF_ABSENT);
  }
  return request;
}

void execute(v1::PutRequest& request, const Admitted<v1::WriteResponse>& admitted) {
  admitted.operations.put(request, admitted.deadline, admitted.done, admitted.bill);
}

void execute(v1::DeleteRequest& request, const Admitted<v1::WriteResponse>& admitted) {
  admitted.operations.del(request, admitted.deadline, admitted.done);
}

// If-Match needs a value. With a token or a node from before version 0.4.0, IF_CURRENT alone also
// holds once a key has expired, or its tombstone is gone, unless the key is strict.
template <typename Request>
bool needs_read(const Request& request, const storage::Bucket& bucket) {
  if (request.condition() != v1::IF_CURRENT) return false;
  if (request.token().empty()) return true;  // "*"
  const bool may_have_deleted = std::is_same_v<Request, v1::DeleteRequest> &&
                                !request.request_id().empty() && !request.first_attempt();
  return bucket.policy != PolicyKind::kStrict && !may_have_deleted;
}

// "*" holds for any value, so a write between the read and this one is no failed condition.
template <typename Request>
void execute_over(const std::string& token, const Request& request,
                  Admitted<v1::WriteResponse> admitted, const std::function<void()>& on_race) {
  const auto attempt = std::make_shared<Request>(request);
  attempt->set_token(token);
  admitted.done = [attempt, on_race, done = admitted.done](v1::WriteResponse written,
                                                           const v1::Failure& failure) {
    const bool is_race = failure.code() == static_cast<int>(absl::StatusCode::kAborted) &&
                         failure.outcome() == v1::Failure::NOT_APPLIED;
    is_race ? on_race() : done(std::move(written), failure);
  };
  execute(*attempt, admitted);
}

template <typename Request>
void execute_if_present(Request& request, const Admitted<v1::WriteResponse>& admitted,
                        int races = 0) {
  constexpr int kMaxRaces = 16;
  if (races == kMaxRaces)
    return admitted.done(
        {}, not_applied(absl::UnavailableError("other writes keep changing the key: try again")));
  const auto get = std::make_shared<v1::GetRequest>();
  get->set_bucket(request.bucket());
  get->set_key(request.key());
  get->set_level(request.level() == v1::LEVEL_UNSPECIFIED ? v1::LEVEL_QUORUM : request.level());
  if (request.has_session()) get->set_session(request.session());
  const auto then = [get, &request, admitted, races](const v1::GetResponse& read,
                                                     v1::Failure failure) {
    failure.set_outcome(v1::Failure::NOT_APPLIED);
    if (failure.code() != 0) return admitted.done({}, failure);
    if (read.values().empty())
      return admitted.done(
          {},
          not_applied(absl::AbortedError("the key has no value: create it with If-None-Match: *")));
    if (!request.token().empty()) return execute(request, admitted);
    execute_over(read.token(), request, admitted,
                 [&request, admitted, races] { execute_if_present(request, admitted, races + 1); });
  };
  admitted.operations.get(*get, admitted.deadline, then, admitted.bill);
}

template <typename Request>
void start_write(Request& request, const Admitted<v1::WriteResponse>& admitted) {
  admitted.operations.buckets().find(
      request.bucket(), admitted.deadline,
      [&request, admitted](const storage::Bucket& bucket, const v1::Failure& unknown) {
        const v1::Failure failure = unknown.code() != 0 ? unknown : check_policy(bucket, {});
        if (failure.code() != 0) return admitted.done({}, failure);
        needs_read(request, bucket) ? execute_if_present(request, admitted)
                                    : execute(request, admitted);
      });
}

HttpAnswer no_value_answer() { return rejection(404, "key_not_found", "the key has no value"); }

void answer_write(const CallPtr& call, const v1::WriteResponse& written) {
  call->respond(written.absent() ? no_value_answer() : write_answer(written), written.session());
}

void delete_if_exists(const CallPtr& call) {
  if (call->http.headers.contains("if-match") || call->http.headers.contains("dunlin-token"))
    call->in.reject("send only one of if_exists, If-Match and Dunlin-Token");
  auto update = call->request_for_key<v1::UpdateRequest>();
  update.set_delete_if_exists(true);
  ask<v1::WriteResponse>(call, std::move(update), in_bucket_of({}, &start_update),
                         std::bind_front(answer_write, call));
}

void add_expiry(const v1::GetResponse& read, HttpAnswer& answer) {
  if (!read.expires_ms().empty() && read.expires_ms(0) != 0)
    answer.headers["Dunlin-Expires-Ms"] = absl::StrCat(read.expires_ms(0));
}

HttpAnswer value_answer(v1::GetResponse& read) {
  if (read.values().empty()) return no_value_answer();
  if (read.values_size() > 1)
    return json_answer({{"values", values_json(read)}, {"token", base64url(read.token())}}, 300);
  // Never a type that a browser would render or run.
  HttpAnswer answer{200, std::move(*read.mutable_values(0)), "application/octet-stream",
                    "default-src 'none'; sandbox"};
  if (read.fence() != 0) answer.headers["Dunlin-Fence"] = absl::StrCat(read.fence());
  add_expiry(read, answer);
  return answer;
}

HttpAnswer read_answer(v1::GetResponse& read, const std::string& if_none_match) {
  // A key of a Redis database has no token.
  if (read.values().empty() || read.token().empty()) return value_answer(read);
  const std::string etag = etag_of(read);
  if (const auto known = matching_etag(if_none_match, etag);
      known.has_value() && read.values_size() == 1)
    return {.status = 304, .headers = {{"ETag", *known}}};
  HttpAnswer answer = value_answer(read);
  answer.headers["ETag"] = etag;
  return answer;
}

}  // namespace

void get_key(const CallPtr& call) {
  ask<v1::GetResponse>(call, call->request_for_key<v1::GetRequest>(), in_bucket_of({}, &start_get),
                       [call](v1::GetResponse& read) {
                         call->respond(read_answer(read, call->http.header("if-none-match")),
                                       read.session());
                       });
}

void put_key(const CallPtr& call) {
  if (const absl::Status size = check_value(call->http.body); !size.ok())
    return call->respond(rejection(413, "invalid_argument", std::string(size.message())));
  auto put = conditional_write<v1::PutRequest>(*call);
  put.set_value(std::move(call->http.body));
  const std::uint64_t hash = stable_hash(put.value());
  ask<v1::WriteResponse>(call, std::move(put), &start_write<v1::PutRequest>,
                         [call, hash](const v1::WriteResponse& written) {
                           HttpAnswer answer = write_answer(written);
                           if (!written.token().empty())
                             answer.headers["ETag"] = etag_of(written, hash);
                           call->respond(std::move(answer), written.session());
                         });
}

void delete_key(const CallPtr& call) {
  if (call->in.is_true("if_exists")) return delete_if_exists(call);
  ask<v1::WriteResponse>(call, conditional_write<v1::DeleteRequest>(*call),
                         &start_write<v1::DeleteRequest>, std::bind_front(answer_write, call));
}

void put_ttl(const CallPtr& call) {
  if (!call->http.body.empty())
    call->in.reject("a touch takes no body: send the TTL as the parameter ttl_ms");
  auto update = call->request_for_key<v1::UpdateRequest>();
  update.set_touch(true);
  ask<v1::WriteResponse>(call, std::move(update), &start_update,
                         std::bind_front(answer_write, call));
}

void get_counter(const CallPtr& call) {
  const auto answer = [call](const v1::GetResponse& read) {
    std::int64_t number = 0;
    if (!read.values().empty() && !absl::SimpleAtoi(read.values(0), &number))
      return call->fail(not_applied(absl::FailedPreconditionError(
          "the value is not a 64-bit integer: read it under /keys/")));
    HttpAnswer counter = json_answer({{"value", absl::StrCat(number)}});
    add_expiry(read, counter);
    call->respond(std::move(counter), read.session());
  };
  ask<v1::GetResponse>(call, call->request_for_key<v1::GetRequest>(),
                       in_bucket_of({"counter", "strict"}, &start_get), answer);
}

void post_counter(const CallPtr& call) {
  auto update = call->request_for_key<v1::UpdateRequest>();
  update.set_add(call->in.integer("add", call->in.body({"add"})["add"]));
  ask<v1::WriteResponse>(call, std::move(update),
                         in_bucket_of({"counter", "strict"}, &start_update),
                         std::bind_front(answer_write, call));
}

}  // namespace kv::rest

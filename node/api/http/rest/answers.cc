#include "node/api/http/rest/answers.h"

#include <algorithm>
#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/utf8.h"

namespace kv::rest {
namespace {

// JSON would need six bytes for each control character.
bool is_text(const std::string& bytes) {
  const auto is_control = [](unsigned char c) {
    return c < ' ' && c != '\t' && c != '\n' && c != '\r';
  };
  return std::none_of(bytes.begin(), bytes.end(), is_control) && to_utf8(bytes) == bytes;
}

unsigned status_of(const v1::Failure& failure) {
  using Code = absl::StatusCode;
  switch (static_cast<Code>(failure.code())) {
    case Code::kInvalidArgument:
      return 400;
    case Code::kUnauthenticated:
      return 401;
    case Code::kPermissionDenied:
      return 403;
    case Code::kNotFound:
      return 404;
    case Code::kAlreadyExists:
    case Code::kAborted:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange:
      return 409;
    case Code::kResourceExhausted:
      return failure.retry_after_ms() > 0 ? 429 : 503;
    case Code::kCancelled:
    case Code::kUnavailable:
      return 503;
    case Code::kDeadlineExceeded:
      return 504;
    default:
      return 500;
  }
}

}  // namespace

std::string shown(const std::string& input) {
  constexpr std::size_t kMost = 100;
  return absl::StrCat("'", to_utf8(input, kMost), input.size() > kMost ? "...'" : "'");
}

std::string base64url(const std::string& bytes) { return absl::WebSafeBase64Escape(bytes); }

std::string to_text(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

Json bytes_json(const std::string& bytes) {
  if (is_text(bytes)) return bytes;
  return {{"base64", absl::Base64Escape(bytes)}};
}

Json value_json(const std::string& value, std::int64_t expires_ms) {
  Json json = {{"value", bytes_json(value)}};
  if (expires_ms != 0) json["expires_ms"] = expires_ms;
  return json;
}

void add_leaf(const v1::Leaf& leaf, Json& out) {
  for (const std::string& field : leaf.path()) out["path"].push_back(bytes_json(field));
  if (!leaf.policy().empty()) out["type"] = leaf.policy();
  if (!leaf.element().empty()) out["element"] = bytes_json(leaf.element());
}

Json failure_json(const v1::Failure& failure) {
  const auto code = static_cast<absl::StatusCode>(failure.code());
  Json json = {
      {"code", code == absl::StatusCode::kNotFound
                   ? "bucket_not_found"
                   : absl::AsciiStrToLower(absl::StatusCodeToString(code))},
      {"message", failure.message()},
      {"outcome", failure.outcome() == v1::Failure::NOT_APPLIED ? "not_applied" : "unknown"}};
  if (!failure.token().empty()) json["token"] = base64url(failure.token());
  if (failure.retry_after_ms() > 0) json["retry_after_ms"] = failure.retry_after_ms();
  return json;
}

HttpAnswer json_answer(const Json& json, unsigned status) {
  HttpAnswer answer{status, to_text(json), "application/json"};
  if (status == 503) answer.headers["Retry-After"] = "1";
  return answer;
}

// JavaScript would round numbers of 64 bits, so they are strings.
HttpAnswer write_answer(const v1::WriteResponse& response) {
  Json json = {{"outcome", "applied"}, {"acks", response.acks()}};
  if (!response.token().empty()) json["token"] = base64url(response.token());
  if (response.fence() != 0) json["fence"] = absl::StrCat(response.fence());
  if (response.has_sum()) json["value"] = absl::StrCat(response.sum());
  return json_answer(json);
}

HttpAnswer failure_answer(const v1::Failure& failure) {
  HttpAnswer answer = json_answer(failure_json(failure), status_of(failure));
  if (const std::uint64_t ms = failure.retry_after_ms(); ms > 0)
    answer.headers["Retry-After"] = absl::StrCat((ms + 999) / 1000);
  return answer;
}

HttpAnswer rejection(unsigned status, const std::string& code, const std::string& why) {
  return json_answer({{"code", code}, {"message", why}, {"outcome", "not_applied"}}, status);
}

}  // namespace kv::rest

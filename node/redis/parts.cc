#include "node/redis/parts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"

namespace kv::redis {

bool is_reason_to_stop(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) != RedisFailure::kAnswer &&
         failure_of(reply) != RedisFailure::kWrongType;
}

RedisReply error_of_parts(const std::vector<RedisReply>& parts) {
  const auto error =
      std::find_if(parts.begin(), parts.end(), [](const RedisReply& r) { return r.is_error(); });
  if (error == parts.end()) return {};
  const auto done =
      std::count_if(parts.begin(), parts.end(), [](const RedisReply& r) { return !r.is_error(); });
  const auto may_be_done = [](const RedisReply& r) { return r.is_error() && is_unknown(r); };
  const auto unknown = std::find_if(parts.begin(), parts.end(), may_be_done);
  if (done == 0) return unknown == parts.end() ? *error : *unknown;
  const auto unknowns = std::count_if(parts.begin(), parts.end(), may_be_done);
  return failed(
      RedisFailure::kUnknown,
      absl::StrCat("PARTIAL the command was executed for ", done, " of ", parts.size(), " keys",
                   unknowns > 0 ? absl::StrCat(", and may have been for ", unknowns, " more") : "",
                   "; the answer for another one was: ", error->text));
}

RedisReply error_after(std::string_view done, const RedisReply& error) {
  return failed(RedisFailure::kUnknown, absl::StrCat("PARTIAL ", std::string(done),
                                                     "; the last step was answered: ", error.text));
}

}  // namespace kv::redis

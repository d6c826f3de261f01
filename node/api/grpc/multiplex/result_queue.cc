#include "node/api/grpc/multiplex/result_queue.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/service/convert.h"

namespace kv {

void ResultQueue::add(std::unique_ptr<Result> result) {
  std::size_t size = result->ByteSizeLong();
  if (result->has_get() && (size > kMaxGetBytes || bytes_ >= kMaxWaitingBytes)) {
    *result->mutable_failure() = not_applied(
        absl::ResourceExhaustedError(absl::StrCat("the shared stream has no room for an answer of ",
                                                  size, " bytes; read this key with a unary Get")));
    result->mutable_failure()->set_left_out(true);
    size = result->ByteSizeLong();
  }
  if (messages_.empty() || messages_.back().bytes >= kFullMessageBytes) messages_.emplace_back();
  messages_.back().response.mutable_results()->AddAllocated(result.release());
  messages_.back().bytes += size;
  bytes_ += size;
}

v1::MultiplexResponse& ResultQueue::next_message() {
  if (messages_.empty()) messages_.emplace_back();
  return messages_.front().response;
}

ResultQueue::Message ResultQueue::pop() {
  Message message = std::move(messages_.front());
  messages_.pop_front();
  bytes_ -= message.bytes;
  return message;
}

}  // namespace kv

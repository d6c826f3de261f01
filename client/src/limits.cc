#include "kv/limits.h"

#include <absl/strings/str_cat.h>

namespace kv::client {
namespace {

absl::Status check_size(absl::string_view name, std::size_t size, std::size_t limit) {
  if (size <= limit) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name, " has ", size, " bytes; the limit is ", limit));
}

// Bytes of the character that `text` begins with; 0: it begins with none.
std::size_t character_at(absl::string_view text) {
  const auto at = [text](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned char first = at(0);
  if (first < 0x80) return 1;
  const std::size_t length = first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (length == 0 || first > 0xf4 || text.size() < length) return 0;
  for (std::size_t i = 1; i < length; ++i)
    if ((at(i) & 0xc0) != 0x80) return 0;
  // Written longer than need be, half of a surrogate pair, or beyond the last character.
  const bool is_wrong = (first == 0xe0 && at(1) < 0xa0) || (first == 0xed && at(1) > 0x9f) ||
                        (first == 0xf0 && at(1) < 0x90) || (first == 0xf4 && at(1) > 0x8f);
  return is_wrong ? 0 : length;
}

}  // namespace

absl::Status check_text(absl::string_view name, absl::string_view text) {
  std::size_t line = 1;
  for (absl::string_view left = text; !left.empty();) {
    const std::size_t length = character_at(left);
    if (length == 0)
      return absl::InvalidArgumentError(
          absl::StrCat(name, " is not UTF-8 text: line ", line, " has the byte 0x",
                       absl::Hex(static_cast<unsigned char>(left.front())), "; write it in UTF-8"));
    line += left.front() == '\n' ? 1 : 0;
    left.remove_prefix(length);
  }
  return absl::OkStatus();
}

absl::Status check_timeout(std::chrono::milliseconds timeout) {
  if (timeout.count() > 0 && timeout <= kMaxTimeout) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("timeout is ", timeout.count(),
                                                 " ms; it must be more than 0 and at most ",
                                                 kMaxTimeout.count(), " ms"));
}

absl::Status check_key(absl::string_view key) {
  if (key.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("key is empty; it must have 1 to ", kMaxKeyBytes, " bytes"));
  }
  return check_size("key", key.size(), kMaxKeyBytes);
}

absl::Status check_write(absl::string_view key, absl::string_view value, absl::string_view token) {
  if (absl::Status status = check_key(key); !status.ok()) return status;
  if (absl::Status status = check_size("value", value.size(), kMaxValueBytes); !status.ok())
    return status;
  return check_size("token", token.size(), kMaxTokenBytes);
}

absl::Status check_session(const Session* session) {
  if (session == nullptr) return absl::OkStatus();
  return check_size("session", session->bytes.size(), kMaxTokenBytes);
}

absl::Status check_request_id(absl::string_view id) {
  return check_size("request id", id.size(), kMaxRequestIdBytes);
}

absl::Status check_operation(const Operation& operation) {
  const bool needs_value = operation.kind == Operation::Kind::kTouch ||
                           operation.kind == Operation::Kind::kDeleteIfExists;
  if (needs_value && (!operation.token.empty() || operation.condition != Condition::kNone))
    return absl::InvalidArgumentError(
        "touch and delete_if_exists apply to whatever value the key has; call them without a token "
        "and a condition");
  absl::Status status = check_write(operation.key, operation.value, operation.token);
  return status.ok() ? check_request_id(operation.request_id) : status;
}

absl::Status check_batch(const std::vector<Operation>& operations) {
  if (operations.size() > kMaxBatchOperations) {
    return absl::InvalidArgumentError(absl::StrCat(
        "batch has ", operations.size(), " operations; the limit is ", kMaxBatchOperations));
  }
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const Operation& operation = operations[i];
    if (const absl::Status status = check_operation(operation); !status.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("operation ", i + 1, ": ", status.message()));
    }
    bytes += operation.key.size() + operation.value.size() + operation.token.size() +
             operation.leaf.element.size() + operation.change.value.size();
    for (const std::string& field : operation.leaf.path) bytes += field.size();
  }
  return check_size("batch", bytes, kMaxBatchBytes);
}

absl::Status check_scan(const ScanOptions& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return status;
  if (absl::Status status = check_text("bucket name", options.bucket); !status.ok()) return status;
  if (absl::Status status = check_size("prefix", options.prefix.size(), kMaxKeyBytes); !status.ok())
    return status;
  if (absl::Status status = check_size("start", options.start.size(), kMaxKeyBytes); !status.ok())
    return status;
  if (absl::Status status = check_session(options.session); !status.ok()) return status;
  return check_size("end", options.end.size(), kMaxKeyBytes);
}

absl::Status check_watch(const WatchOptions& options) {
  if (absl::Status status = check_text("bucket name", options.bucket); !status.ok()) return status;
  if (options.key.has_value()) {
    if (absl::Status status = check_key(*options.key); !status.ok()) return status;
  }
  if (absl::Status status = check_size("prefix", options.prefix.size(), kMaxKeyBytes); !status.ok())
    return status;
  return check_size("token", options.token.size(),
                    options.cluster ? kMaxClusterWatchTokenBytes : kMaxTokenBytes);
}

}  // namespace kv::client

#include "node/api/resp/pubsub/mailbox.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/resp.h"

namespace kv {

PushedMessage::PushedMessage(std::initializer_list<std::string_view> before, std::string channel,
                             std::string payload)
    : channel_(std::move(channel)), payload_(std::move(payload)) {
  head_ = absl::StrCat("*", before.size() + 2, "\r\n");
  for (const std::string_view word : before)
    head_.append(absl::StrCat("$", word.size(), "\r\n")).append(word).append("\r\n");
  absl::StrAppend(&head_, "$", channel_.size(), "\r\n", channel_, "\r\n$", payload_.size(), "\r\n");
}

PushedMessage::PushedMessage(const RedisReply& message, int protocol) {
  encode_resp(message, protocol, head_);
  head_.resize(head_.size() - 2);  // the line ends after the empty payload
}

PushedMessage::~PushedMessage() {
  if (MemoryBudget* const budget = charged_to_; budget != nullptr)
    budget->add(MemoryKind::kMessages, -static_cast<std::ptrdiff_t>(memory_bytes()));
}

std::size_t PushedMessage::memory_bytes() const {
  return sizeof(PushedMessage) + channel_.size() + head_.capacity() + payload_.size();
}

void PushedMessage::encode(int protocol, std::size_t from, std::size_t most,
                           std::string& out) const {
  const std::size_t start = out.size();
  const bool is_first = from == 0;
  for (const std::string_view part :
       {std::string_view(head_), std::string_view(payload_), std::string_view("\r\n")}) {
    const std::size_t skipped = std::min(from, part.size());
    from -= skipped;
    out.append(part.substr(skipped, most - (out.size() - start)));
  }
  if (is_first && protocol == 3 && out[start] == '*') out[start] = '>';
}

bool Mailbox::add(const SharedMessage& message) {
  const MutexLock lock(mutex_);
  if (is_closed_) return false;
  if (message->charged_to_.exchange(&account_.budget()) == nullptr)
    account_.budget().add(MemoryKind::kMessages,
                          static_cast<std::ptrdiff_t>(message->memory_bytes()));
  added_.push_back(message);
  ++count_;
  bytes_ += message->memory_bytes();
  charge();
  return !has_added_.exchange(true);
}

void Mailbox::charge() {
  constexpr std::size_t kBytesOfEntry = 32;
  account_.set(MemoryKind::kMessages, count_ * kBytesOfEntry);
  account_.set_shared(bytes_);
}

void Mailbox::admit() {
  if (!has_added_) return;
  const MutexLock lock(mutex_);
  has_added_ = false;
  ready_.splice(ready_.end(), added_);
}

bool Mailbox::pass_mark() {
  if (before_replies_ != std::size_t{0}) return false;
  before_replies_.reset();
  return true;
}

void Mailbox::take(int protocol, std::size_t most, std::string& out) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  while (!ready_.empty() && out.size() < most && before_replies_ != std::size_t{0}) {
    const PushedMessage& message = *ready_.front();
    const std::size_t before = out.size();
    message.encode(protocol, taken_, most - before, out);
    taken_ += out.size() - before;
    if (taken_ < message.encoded_bytes()) break;
    ++count;
    bytes += message.memory_bytes();
    taken_ = 0;
    ready_.pop_front();
    if (before_replies_.has_value()) --*before_replies_;
  }
  const MutexLock lock(mutex_);
  count_ -= count;
  bytes_ -= bytes;
  charge();
}

void Mailbox::close() {
  ready_.clear();
  const MutexLock lock(mutex_);
  is_closed_ = true;
  added_.clear();
  count_ = 0;
  bytes_ = 0;
  charge();
}

}  // namespace kv

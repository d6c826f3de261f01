// The messages that wait for one subscriber. All subscribers share the bytes of a message, and the
// memory budget is charged for them once.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/base/mutex.h"
#include "node/messages/redis_reply.h"
#include "node/runtime/memory/budget.h"

namespace kv {

// Thread-safe.
class PushedMessage {
 public:
  // `before`: what precedes the channel, such as "pmessage" and a pattern.
  PushedMessage(std::initializer_list<std::string_view> before, std::string channel,
                std::string payload);
  PushedMessage(const RedisReply& message, int protocol);  // of no channel
  ~PushedMessage();
  PushedMessage(const PushedMessage&) = delete;
  PushedMessage& operator=(const PushedMessage&) = delete;

  const std::string& channel() const { return channel_; }
  const std::string& payload() const { return payload_; }

 private:
  friend class Mailbox;

  std::size_t encoded_bytes() const { return head_.size() + payload_.size() + 2; }
  std::size_t memory_bytes() const;
  // Appends at most `most` of the encoded bytes, beginning at `from`.
  void encode(int protocol, std::size_t from, std::size_t most, std::string& out) const;

  const std::string channel_;
  const std::string payload_;
  std::string head_;  // what RESP has before the payload
  mutable std::atomic<MemoryBudget*> charged_to_{nullptr};
};
using SharedMessage = std::shared_ptr<const PushedMessage>;
using PushMessage = std::function<void(const SharedMessage&)>;  // does not block

// add() is thread-safe; the rest is for the connection, one call at a time.
class Mailbox {
 public:
  explicit Mailbox(MemoryAccount& account) : account_(account) {}

  // True: it is the first since admit(), which the connection has to be woken for.
  bool add(const SharedMessage& message);

  // Makes what has been added ready to be taken.
  void admit();
  bool is_empty() const { return ready_.empty(); }

  // Replies are to follow the messages that are ready now, and take() stops there.
  void mark_replies() { before_replies_ = ready_.size(); }
  // True once for each mark, when those messages have been taken.
  bool pass_mark();

  // Appends about `most` bytes at most, which may end within a message.
  void take(int protocol, std::size_t most, std::string& out);

  void close();  // drops all, and what is added later

 private:
  void charge() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  MemoryAccount& account_;
  std::list<SharedMessage> ready_;  // unlike a deque, an empty one takes no memory
  std::size_t taken_ = 0;           // bytes of the first
  std::optional<std::size_t> before_replies_;

  std::atomic<bool> has_added_{false};  // every group of commands asks, so this needs no lock
  Mutex mutex_;
  std::list<SharedMessage> added_ ABSL_GUARDED_BY(mutex_);
  std::size_t count_ ABSL_GUARDED_BY(mutex_) = 0;  // of both lists
  std::size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // of their messages
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace kv

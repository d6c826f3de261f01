// The shared streams of one client, and the thread that reads their results. Thread-safe.
//
// A stream lives as long as the node's main connection: when the client drops that connection, the
// stream is retired too. Nothing is started for a client's first operation, which may be its only one.
#pragma once

#include <grpcpp/completion_queue.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "client/src/node.h"
#include "client/src/stream/exchange.h"
#include "client/src/stream/node_stream.h"

namespace kv::client {

class Multiplexer {
 public:
  Multiplexer() = default;
  // Precondition: every exchange is complete or abandoned.
  ~Multiplexer();
  Multiplexer(const Multiplexer&) = delete;
  Multiplexer& operator=(const Multiplexer&) = delete;

  // Sends the exchange to the node whose main connection is `stubs`, without blocking. Returns false
  // if the caller has to make a unary call instead. Otherwise `on_complete` is called once, on any
  // thread and possibly before this returns. It must not block, and may destroy the exchange.
  bool submit(const std::shared_ptr<Node>& node, const std::shared_ptr<Node::Stubs>& stubs,
              Exchange& exchange);
  // Gives an exchange up. Returns false if it is too late to prevent the call of `on_complete`.
  bool abandon(const std::shared_ptr<Node::Stubs>& stubs, const Exchange& exchange);

  // The number of exchanges that streams have accepted.
  std::uint64_t accepted() const { return accepted_; }

 private:
  void serve();
  void sweep();
  void unlock_and_complete(std::unique_lock<std::mutex>& lock);

  std::atomic<std::uint64_t> accepted_{0};
  std::mutex mutex_;  // Guards everything below.
  bool is_first_operation_ = true;
  bool is_closing_ = false;
  std::condition_variable closed_;
  std::optional<grpc::CompletionQueue> queue_;
  Completions completions_;
  std::map<std::weak_ptr<Node::Stubs>, NodeStream, std::owner_less<>> streams_;
  std::thread thread_;
};

}  // namespace kv::client

// Lets the operations of a batch see its earlier writes of the same key, at any level.
//
// Waiting for a write's answer is not enough at ONE or LOCAL, where the next operation may reach a
// replica that lacks the write. So the operations on a key with several rounds (batch_order.h) run
// in a session that has the key's earlier writes, in addition to any session of the client.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>

#include "kv/v1/kv.pb.h"
#include "node/causality/session_codec.h"

namespace kv {

// `key` is from BatchOrder::ordered_key_of(), and `place` is the operation's index in the request.
class BatchSessions {
 public:
  // Adds the key's answered writes to the session of an operation that is about to start.
  void attach(std::size_t key, int place, v1::BatchRequest::Operation& operation);

  // Remembers the result of a write. Removes the result's session if the client sent none.
  void collect(std::size_t key, int place, v1::BatchResponse::Result& result);

 private:
  std::map<std::size_t, Session> written_;  // by key
  std::set<int> writes_;                    // the places of the writes
  std::set<int> without_session_;           // the places for which the client sent no session
};

}  // namespace kv

// One operation of a batch as a request of its own: a value at its limit does not fit into a batch with its key.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "kv/client.h"
#include "kv/types.h"
#include "kv/v1/kv.pb.h"

namespace kv::client {

template <typename T>
OperationResult as_operation(Result<T> result) {
  if (!result.ok()) return std::move(result.failure());
  return OperationAnswer(std::move(result).value());
}

// The options that an operation can have only outside a batch.
struct SingleOptions {
  Session* session = nullptr;
  std::string sticky_to{};
};

OperationResult send_single(Client& client, const Operation& operation, const BatchOptions& options,
                            const SingleOptions& single = {});

// The request that send_single() would put on a stream.
v1::MultiplexRequest::Operation stream_request(const Operation& operation,
                                               const BatchOptions& options,
                                               const SingleOptions& single);

// All of them: as a batch, or so if there is one.
Result<std::vector<OperationResult>> send_all(Client& client,
                                              const std::vector<Operation>& operations,
                                              const BatchOptions& options);

}  // namespace kv::client

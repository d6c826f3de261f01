#include "client/src/single.h"

#include <string>

namespace kv::client {

OperationResult send_single(Client& client, const Operation& operation,
                            const BatchOptions& options) {
  const std::string& bucket = operation.bucket.empty() ? options.bucket : operation.bucket;
  if (operation.kind == Operation::Kind::kGet) {
    return as_operation(client.get(
        operation.key, {.bucket = bucket, .level = options.level, .timeout = options.timeout}));
  }
  const WriteOptions write{.bucket = bucket,
                           .level = options.level,
                           .timeout = options.timeout,
                           .token = operation.token,
                           .durability = options.durability,
                           .condition = operation.condition,
                           .ttl = operation.ttl,
                           .expires_ms = operation.expires_ms,
                           .request_id = operation.request_id,
                           .first_attempt = operation.first_attempt};
  if (operation.kind == Operation::Kind::kDelete)
    return as_operation(client.del(operation.key, write));
  if (operation.kind == Operation::Kind::kUpdate)
    return as_operation(client.update(operation.key, operation.leaf, operation.change, write));
  return as_operation(client.put(operation.key, operation.value, write));
}

Result<std::vector<OperationResult>> send_all(Client& client,
                                              const std::vector<Operation>& operations,
                                              const BatchOptions& options) {
  if (operations.size() != 1) return client.batch(operations, options);
  OperationResult result = send_single(client, operations.front(), options);
  if (!result.ok()) return std::move(result.failure());
  return std::vector<OperationResult>{std::move(result)};
}

}  // namespace kv::client

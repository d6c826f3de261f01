#include "client/src/single.h"

#include "client/src/messages.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

template <typename Options>
Options options_of(const Operation& operation, const BatchOptions& batch,
                   const SingleOptions& single) {
  return {.bucket = operation.bucket.empty() ? batch.bucket : operation.bucket,
          .level = batch.level,
          .timeout = batch.timeout,
          .session = single.session,
          .sticky_to = single.sticky_to};
}

WriteOptions write_options_of(const Operation& operation, const BatchOptions& batch,
                              const SingleOptions& single) {
  auto options = options_of<WriteOptions>(operation, batch, single);
  options.token = operation.token;
  options.durability = batch.durability;
  options.condition = operation.condition;
  options.restored = operation.restored;
  options.lasting = operation.lasting;
  options.ttl = operation.ttl;
  options.expires_ms = operation.expires_ms;
  options.request_id = operation.request_id;
  options.first_attempt = operation.first_attempt;
  return options;
}

}  // namespace

v1::MultiplexRequest::Operation stream_request(const Operation& operation,
                                               const BatchOptions& options,
                                               const SingleOptions& single) {
  v1::MultiplexRequest::Operation request;
  if (operation.kind == Operation::Kind::kGet) {
    *request.mutable_get() =
        get_request(operation.key, options_of<ReadOptions>(operation, options, single));
    return request;
  }
  const WriteOptions write = write_options_of(operation, options, single);
  if (operation.kind == Operation::Kind::kDelete)
    *request.mutable_delete_() = delete_request(operation.key, write);
  else if (operation.kind == Operation::Kind::kPut)
    *request.mutable_put() = put_request(operation.key, operation.value, write);
  else
    *request.mutable_update() = update_request(operation, write);
  return request;
}

OperationResult send_single(Client& client, const Operation& operation, const BatchOptions& options,
                            const SingleOptions& single) {
  if (operation.kind == Operation::Kind::kGet)
    return as_operation(
        client.get(operation.key, options_of<ReadOptions>(operation, options, single)));
  const WriteOptions write = write_options_of(operation, options, single);
  if (operation.kind == Operation::Kind::kDelete)
    return as_operation(client.del(operation.key, write));
  if (operation.kind == Operation::Kind::kUpdate)
    return as_operation(client.update(operation.key, operation.leaf, operation.change, write));
  if (operation.kind == Operation::Kind::kTouch)
    return as_operation(client.touch(operation.key, write));
  if (operation.kind == Operation::Kind::kDeleteIfExists)
    return as_operation(client.delete_if_exists(operation.key, write));
  return as_operation(client.put(operation.key, operation.value, write));
}

Result<std::vector<OperationResult>> send_all(Client& client,
                                              const std::vector<Operation>& operations,
                                              const BatchOptions& options) {
  // Only a batch can say that it is in the background, but it has no room for the largest values.
  const bool needs_batch = options.background && check_batch(operations).ok();
  if (operations.size() != 1 || needs_batch) return client.batch(operations, options);
  OperationResult result = send_single(client, operations.front(), options);
  if (!result.ok()) return std::move(result.failure());
  return std::vector<OperationResult>{std::move(result)};
}

}  // namespace kv::client

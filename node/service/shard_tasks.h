// Reads and writes of a shard as tasks, for coroutines.
#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "node/runtime/shard/shard.h"
#include "node/service/convert.h"
#include "node/service/task.h"

namespace kv {

template <typename T>
struct ValueOrFailure {
  T value{};
  v1::Failure failure{};  // with code 0, the value is there
};

inline bool is_ok(const ClientReadReply& reply) { return reply.code == absl::StatusCode::kOk; }
inline bool is_ok(const WriteResult& result) { return result.outcome == Outcome::kApplied; }

// `request` is a ClientGet or a ClientScan.
template <typename Request>
Task<ClientReadReply> read_from(const Shards& shards, Request request) {
  return Task<ClientReadReply>([&shards, request](const auto& done) {
    if (shards.of(request.partition).submit(request, done)) return;
    ClientReadReply rejected;
    rejected.code = queue_full().code();
    rejected.message = std::string(queue_full().message());
    done(std::move(rejected));
  });
}

inline Task<ClientWriteReply> write_to(const Shards& shards, ClientWrite request) {
  return Task<ClientWriteReply>([&shards, write = std::move(request)](const auto& done) {
    std::optional<Shard::Bulk> bulk;
    if (write.is_bulk) bulk.emplace();
    if (shards.of(write.partition).submit(write, done)) return;
    bulk.reset();
    ClientWriteReply rejected;
    rejected.result.code = queue_full().code();
    rejected.result.message = std::string(queue_full().message());
    done(std::move(rejected));
  });
}

// Runs the tasks concurrently, and returns their results in the same order. It takes them out of `tasks`.
template <typename T>
Task<std::vector<T>> run_all(std::vector<Task<T>>& tasks) {
  struct Results {
    std::vector<T> all;
    std::atomic<std::size_t> missing;
  };
  const auto owned = std::make_shared<std::vector<Task<T>>>(std::move(tasks));
  return Task<std::vector<T>>([owned](const auto& done) {
    if (owned->empty()) return done({});
    const auto results = std::make_shared<Results>();
    results->all.resize(owned->size());
    results->missing = owned->size();
    for (std::size_t i = 0; i < owned->size(); ++i)
      (*owned)[i].start([results, i, done](T result) {
        results->all[i] = std::move(result);
        if (--results->missing == 0) done(std::move(results->all));
      });
  });
}

}  // namespace kv

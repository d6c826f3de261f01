// Many calls at once, without a thread for each: their answers come as futures, or to a function.
//
//   kv::client::Async async(*client);
//   std::future<Result<GetResult>> ada = async.get("user:1");
//   async.put("user:2", "Bo", {}, [](Result<WriteResult> written) { ... });
//
// Calls travel on the client's shared streams, where a slow one delays no other. Retries, large values and calls for which no stream is
// ready go as unary requests instead; those that gather while such requests are in flight go together in the next one.
// Calls may overtake each other: wait for the answer of a write before the next one of the same key.
//
// Each call gets one answer, at its timeout at the latest. Thread-safety: calls from any thread, also from functions that get answers;
// those run on threads of the library, several at once, and should not block. The client must outlive it. The destructor waits for all
// answers.
#pragma once

#include <absl/strings/string_view.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>

#include "kv/client.h"
#include "kv/types.h"

namespace kv::client {

struct AsyncOptions {
  // How many unary requests may be in flight, and how many threads deliver the streams' results: 1 to 64.
  std::size_t requests = 4;
  std::size_t max_calls =
      10'000;  // that wait for their answers; more are refused with kResourceExhausted
};

class Async {
 public:
  using GetDone = std::function<void(Result<GetResult>)>;
  using WriteDone = std::function<void(Result<WriteResult>)>;

  explicit Async(Client& client, const AsyncOptions& options = {});
  ~Async();
  Async(const Async&) = delete;
  Async& operator=(const Async&) = delete;

  std::future<Result<GetResult>> get(absl::string_view key, const ReadOptions& options = {});
  std::future<Result<WriteResult>> put(absl::string_view key, absl::string_view value,
                                       const WriteOptions& options = {});
  std::future<Result<WriteResult>> del(absl::string_view key, const WriteOptions& options = {});
  std::future<Result<WriteResult>> add(absl::string_view key, std::int64_t amount,
                                       const WriteOptions& options = {});
  std::future<Result<WriteResult>> touch(absl::string_view key, const WriteOptions& options = {});
  std::future<Result<WriteResult>> delete_if_exists(absl::string_view key,
                                                    const WriteOptions& options = {});

  void get(absl::string_view key, const ReadOptions& options, GetDone done);
  void put(absl::string_view key, absl::string_view value, const WriteOptions& options,
           WriteDone done);
  void del(absl::string_view key, const WriteOptions& options, WriteDone done);
  void add(absl::string_view key, std::int64_t amount, const WriteOptions& options, WriteDone done);
  void touch(absl::string_view key, const WriteOptions& options, WriteDone done);
  void delete_if_exists(absl::string_view key, const WriteOptions& options, WriteDone done);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv::client

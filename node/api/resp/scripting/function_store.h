// The function libraries of the cluster. Their sources are the fields of one Redis hash in a bucket of
// its own, so they are replicated, merged and backed up like any hash. A node keeps what they register,
// and compares the hash's digest before each use. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/api/resp/calls.h"
#include "node/base/mutex.h"
#include "node/runtime/lua51/redis_script.h"

namespace kv {

class FunctionStore {
 public:
  static constexpr char kBucket[] = "redis-functions";

  using Library = std::shared_ptr<const scripts::FunctionLibrary>;
  using Libraries = std::map<std::string, Library>;  // by their names
  struct Snapshot {
    struct Entry {
      const scripts::FunctionLibrary* library;
      const scripts::FunctionLibrary::Function* function;
    };
    std::string digest;
    Libraries libraries;  // one whose code fails has no functions
    // By their names in lower case. If regions have used one name twice, the first library has it.
    std::map<std::string, Entry> functions;
    std::size_t bytes = 0;
  };
  struct Read {
    RedisReply error{};  // or null
    std::shared_ptr<const Snapshot> snapshot{};
  };
  // All outlive the task.
  struct Client {
    const RedisCalls& calls;
    const Buckets& buckets;
    MemoryBudget& memory;
  };

  // As recent as a key that the client reads.
  Task<Read> read(Client client);

  // All of the change or none. `edit` returns the reply, and an error changes nothing. It is called
  // again if another client was faster.
  using Edit = std::function<RedisReply(Libraries& libraries)>;
  Task<RedisReply> change(Client client, Edit edit);

  // Runs the code of new libraries. An error, or null. `into` outlives the task.
  static Task<RedisReply> compile(Client client, std::vector<std::string> sources, Libraries& into);

  std::size_t bytes() const { return cached()->bytes; }

 private:
  using Waiters = std::vector<Task<Read>::Done>;

  std::shared_ptr<const Snapshot> cached() const;
  // Without a snapshot if it has only waited for the fetch of another client.
  Task<Read> fetch_or_wait(Client client, const storage::Bucket& bucket);
  Task<Read> fetch(Client client, storage::Bucket bucket);

  mutable Mutex mutex_;
  std::shared_ptr<const Snapshot> cached_ ABSL_GUARDED_BY(mutex_) = std::make_shared<Snapshot>();
  std::weak_ptr<Waiters> waiters_ ABSL_GUARDED_BY(mutex_);  // the fetch under way owns them
};

}  // namespace kv

// Client-side caching: which clients of this node may have cached which keys, and when they are
// told that one has changed.
//
// A change counts when this node's replica stores it, whoever wrote it and however it came. So a
// client that reads again finds it. Keyspace events add expiry, and the keys of partitions that this
// node does not hold. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/mutex.h"
#include "node/redis/key_events.h"
#include "node/storage/write_batch.h"

namespace kv {

class Tracking {
 public:
  using Key = std::pair<int, std::string>;                 // with the number of its database
  using Invalidate = std::function<void(const Key* key)>;  // null: all keys. Does not block

  // With prefixes, none of which begins with another, the client hears of all keys that have one.
  // Without, it hears once of each key that it has read.
  void start(std::uint64_t client, const std::set<std::string>& prefixes, Invalidate invalidate);
  void stop(std::uint64_t client);

  // Between these two, invalidations of the key wait: a reply that followed one would stay cached.
  void begin_read(std::uint64_t client, const Key& key);
  void end_reads(std::uint64_t client, bool may_be_cached);
  // The client hears of its own write before the reply.
  void begin_write(std::uint64_t client, const Key& key);

  void note_commit(const storage::WriteBatch& batch);
  void note_event(int database, const redis::key_events::Event& event);
  void note_lost_events();
  void note_link_change();
  // `holds_all`: this node has a replica of every partition.
  void note_topology(bool holds_all);
  redis::key_events::Wanted needed_events() const;  // while there are clients

  // Beyond that, keys are invalidated to make room.
  void set_limit(std::size_t bytes) { limit_ = bytes; }
  std::size_t bytes() const { return bytes_; }
  std::size_t clients() const { return client_count_; }
  std::size_t keys() const;

 private:
  struct Client {
    Invalidate invalidate;
    std::set<std::string> prefixes;
    std::set<const Key*> cached;  // in `readers_`
    std::map<Key, bool> reading;  // whether each has changed meanwhile
  };
  using Readers = std::map<Key, std::set<Client*>>;

  static void tell(Client& client, const Key& key);
  void note_change(const Key& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void invalidate(Readers::iterator key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void invalidate_all() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // False: the client has not cached it.
  bool forget(Client& client, const Key& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::map<std::uint64_t, Client> clients_ ABSL_GUARDED_BY(mutex_);
  std::set<Client*> with_prefixes_ ABSL_GUARDED_BY(mutex_);
  Readers readers_ ABSL_GUARDED_BY(mutex_);
  std::atomic<std::size_t> client_count_{0};
  std::atomic<std::size_t> bytes_{0};
  std::atomic<std::size_t> limit_{SIZE_MAX};
  std::atomic<bool> holds_all_{false};
};

}  // namespace kv

// Values kept in this process, so that most reads ask no node.
//
//   auto cache = kv::client::Cache::make(*client, {.bucket = "profiles"});
//   Result<Cached> ada = (*cache)->get("user:1");          // from memory, or read and kept
//   (*cache)->put("user:1", "Ada", {"users"});             // to the store, then kept; with a tag
//   (*cache)->forget_tag("users");
//
// A value is shown without asking for as long as `ttl` says, and less if somebody else changes it: the cache watches the bucket, at up to
// eight nodes. It is then read again. What was used least recently makes room.
//
// If the store has no value, `load` may know where it comes from: it is stored, and kept. If no node answers, the source is asked, then a
// value that is older than it should be may do (`max_stale`), and at last `fallback`; the answer says which of them it was.
//
// Writing through: a put returns once the store has it. Writing back: at once; the cache writes a key every now and then, with its last
// value alone. That is for values of which the latest counts and a few may be lost with this process, such as a position or a score. What
// could not be written, and is given up, is told to `on_lost`.
//
// What is kept of a strict key may be old like any other: decide nothing by it. Nothing stands in for a value that the user may not read.
// Watching needs the right to read the whole bucket; without it only `ttl` counts.
//
// For keys that have one value: not for sets, maps, or siblings. Thread-safety: all of it from any thread but the destructor. The client must
// outlive it.
//
// Several reads of a missing key at the same time ask once. Each waits for `load` of another no longer than the timeout of a request; then an
// old value or `fallback` must do, or it fails with kDeadlineExceeded. If `load` or `fallback` throws, it has failed.
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/client.h"
#include "kv/types.h"

namespace kv::client {

enum class Writing : std::uint8_t { kThrough, kBack };

struct CacheOptions {
  std::string bucket{};  // empty: "default"
  Level level = Level::kDefault;
  std::chrono::milliseconds timeout = kDefaultTimeout;  // of each request
  std::size_t max_bytes = 64 << 20;                     // of what is kept
  std::chrono::milliseconds ttl{60'000};
  bool watch = true;

  // What the store lacks; none: nothing has it, which is remembered for `absent_ttl`. May take long, and fail.
  std::function<Result<std::optional<std::string>>(const std::string& key)> load{};
  std::chrono::milliseconds loaded_ttl{};  // of what is stored then; 0: as the bucket says

  std::chrono::milliseconds max_stale{};  // beyond its ttl, if no node answers; 0: never
  std::function<std::optional<std::string>(const std::string& key, const Failure& failure)>
      fallback{};

  Writing writing = Writing::kThrough;
  // Of writing back.
  std::chrono::milliseconds write_every{1000};
  std::size_t max_unwritten = 10'000;  // keys; one more waits until there is room
  std::chrono::milliseconds give_up_after{
      60'000};  // a key that could not be written for so long is lost
  // Required: gets each one that is lost. none as value: a delete. Called from any thread; must not call the cache.
  std::function<void(const std::string& key, const std::optional<std::string>& value,
                     const Failure& why)>
      on_lost{};

  // How long it is remembered that a key does not exist; at most `ttl`. 0: each get asks again.
  std::chrono::milliseconds absent_ttl{5'000};
};

struct Cached {
  enum class From : std::uint8_t { kMemory, kStore, kLoad, kStale, kFallback };

  std::optional<std::string> value{};  // none: there is no such key
  From from = From::kMemory;
  std::chrono::milliseconds age{};  // since it was read or written here
};

struct CacheStatistics {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t stale = 0;      // values shown beyond their time
  std::uint64_t evicted = 0;    // for want of room
  std::uint64_t forgotten = 0;  // because somebody else had changed them
  std::uint64_t written = 0;    // keys written back
  std::uint64_t lost = 0;       // keys given up
  std::size_t keys = 0;         // now
  std::size_t bytes = 0;
  std::size_t unwritten = 0;
};

class Cache {
 public:
  enum class Stored : std::uint8_t { kNow, kSoon };  // kSoon: the store will get it

  // kInvalidArgument names the option that is wrong.
  static absl::StatusOr<std::unique_ptr<Cache>> make(Client& client, const CacheOptions& options);
  ~Cache();  // as flush() with the timeout of a request; what is left then is lost, and told
  Cache(const Cache&) = delete;
  Cache& operator=(const Cache&) = delete;

  Result<Cached> get(const std::string& key);
  Result<Stored> put(const std::string& key, const std::string& value,
                     const std::vector<std::string>& tags = {});
  Result<Stored> del(const std::string& key);
  // Renews the key's TTL in the store, as Client::touch() does; 0: the bucket's. False: it has no
  // value there. If the key is still to be written back, the cache is flushed first.
  Result<bool> touch(const std::string& key, std::chrono::milliseconds ttl = {});

  // From memory only: the next get reads it again. What is still to be written stays.
  void forget(const std::string& key);
  void forget_tag(const std::string& tag);
  void forget_all();

  // Writes what is to be written back. How many keys could not be, and will be tried again.
  std::size_t flush(std::chrono::milliseconds timeout = kDefaultTimeout);

  CacheStatistics statistics() const;

 private:
  class Impl;
  explicit Cache(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv::client

// ClientTracking: one client's part in client-side caching (CLIENT TRACKING).
//
// It keeps the client's options, reports the keys of its commands to the node's tracking table
// (tracking.h), and turns the table's invalidations into push messages.
// Only unregister() is thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/pubsub/subscribers.h"
#include "node/api/resp/tracking/tracking.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/memory/budget.h"

namespace kv {

// The options of CLIENT TRACKING ON.
struct TrackingMode {
  std::optional<std::uint64_t> redirect{};  // The id of the client that gets the invalidations.
  std::set<std::string> prefixes{};
  bool broadcasts = false;  // BCAST: track all keys with one of the prefixes, read or not.
  bool opts_in = false;     // OPTIN: track only the reads that follow CLIENT CACHING YES.
  bool opts_out = false;    // OPTOUT: track all reads but those that follow CLIENT CACHING NO.
  // NOLOOP: the client's own writes are invalidated only afterwards, like those of other clients.
  bool has_no_loop = false;
};

class ClientTracking {
 public:
  // The arguments passed by reference must outlive this object.
  ClientTracking(Tracking& table, Subscribers& subscribers, const RedisClientList& clients,
                 MemoryAccount& memory, std::shared_ptr<const RedisLogin> login,
                 std::shared_ptr<RedisClientInfo> info)
      : table_(table),
        subscribers_(subscribers),
        clients_(clients),
        memory_(memory),
        login_(std::move(login)),
        info_(std::move(info)) {}

  // Turns tracking on, or changes its options and adds prefixes. Calls `done` with an error if the
  // options conflict or the redirect target is invalid. Otherwise it calls `done` with OK, on any
  // thread, after asking the other nodes to report changes. `done` must keep this object alive.
  void enable(TrackingMode mode, const RedisCalls::Done& done);
  void disable();
  // Stops the invalidations when the connection ends. Unlike disable() it leaves the options alone,
  // because a command on another thread may still read them.
  void unregister() { table_.stop(info_->id); }

  bool is_enabled() const { return mode_.has_value(); }
  // Returns the options, or nothing while tracking is off.
  const std::optional<TrackingMode>& mode() const { return mode_; }

  // Whether CLIENT CACHING has reversed the default for the next command or transaction.
  bool has_caching_override() const { return has_caching_override_; }
  void set_caching_override(bool has_override) { has_caching_override_ = has_override; }

  // Reports the keys of a command that is about to run in `database`. For EXEC it reports those of
  // the `queued` commands. Invalidations of keys that are read are held back until after_replies(),
  // since the client would cache a reply that arrived after its invalidation.
  // Precondition: is_enabled().
  void before_command(const redis::Args& args, int database,
                      const std::vector<redis::Args>& queued);
  // Sends the invalidations that were held back. If `may_be_cached` is false, a reply may have been
  // stale, and the keys that were read are invalidated in any case.
  void after_replies(bool may_be_cached);

 private:
  // Reports the keys of one command. Reads are reported only if the client `caches` the reply.
  void track_keys(const redis::Args& args, int database, bool caches);

  Tracking& table_;
  Subscribers& subscribers_;
  const RedisClientList& clients_;
  MemoryAccount& memory_;
  const std::shared_ptr<const RedisLogin> login_;
  const std::shared_ptr<RedisClientInfo> info_;
  std::optional<TrackingMode> mode_;
  bool has_caching_override_ = false;
  bool has_tracked_reads_ = false;  // A read has been reported since after_replies().
};

}  // namespace kv

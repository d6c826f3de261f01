// What a replica asks of the layer above it, which caches objects and combines them into larger
// data types. A replica without an owner reads from the engine and treats all objects as independent.
//
// Every `key` is a storage key. The replica asks about all keys, also those of plain buckets.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/replica/object_observer.h"
#include "node/resolution/policy.h"

namespace kv {

// Exceptions to what a key's policy would do with a local write.
struct WriteRules {
  Clock spared{};  // Stored versions that the write neither sees nor supersedes.
  // If true, the write is a delete that stores no value, even where the policy would store a reset.
  bool omits_reset = false;
};

class ReplicaOwner : public ObjectObserver {
 public:
  // Returns the encoded object as `view` shows it, with its checksum verified, or an empty view if
  // there is none. The result is valid until the next read or change.
  virtual absl::StatusOr<std::string_view> read_record(const storage::View& view,
                                                       std::string_view key) = 0;

  // Returns the rules for a write that is about to replace `stored`. `write.key` has been moved from,
  // so use `key`.
  virtual WriteRules rules_for(std::string_view key, const KeyWrite& write,
                               const Object& stored) = 0;

  // Returns false if the version is no user data or is already deleted, so that its loss does not
  // belong in the conflict journal.
  virtual bool can_conflict(std::string_view key, const Version& version) = 0;

  // Returns false if the observer needs the old object for this write of another replica.
  virtual bool accepts_copy(std::string_view key, bool is_delete) = 0;

  // Returns false if this key, whose policy is `policy`, never holds a version that garbage
  // collection drops. The answer must be the same on all replicas.
  virtual bool may_hold_garbage(std::string_view key, const Policy& policy) = 0;

  // Returns true if the key must change only by whole commands, in causal order. The answer must be
  // the same on all replicas.
  virtual bool is_transactional(std::string_view key) const = 0;

  // Adds an object to an anti-entropy page, and returns whether the page now contains it. An object
  // that does not exist is added, as an empty one, only if `even_if_absent`.
  using AddToPage = absl::FunctionRef<bool(const std::string& key, bool even_if_absent)>;
  // Calls `add` for the objects that a peer must receive in the same page as `key`.
  virtual void add_related(std::string_view key, AddToPage add) = 0;

  // Offers an entry of Replica::due_index() whose time `at` has come. Returns true if the owner
  // handled it, and false to leave it to garbage collection. The caller erases the entry.
  virtual bool handle_due(Transaction& tx, const std::string& key, WallMs at) = 0;

  // Called at the end of a rollback. Deletes may have been undone, so what they hid is visible again.
  virtual void on_rolled_back() = 0;

  // Called when the replica has taken a new actor: the old actor's next dot will never be issued.
  virtual void on_new_actor() = 0;

  // Called when `peer` is no longer a replica of the partition.
  virtual void on_peer_removed(NodeIndex peer) = 0;
};

}  // namespace kv

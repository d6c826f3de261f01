// How a data type that is built from a replica's objects learns of their changes.
//
// Every change of an object passes Replica::commit, which notifies the replica's one observer. What
// the observer adds to the transaction's batch is stored atomically with the change.
#pragma once

#include <cstdint>
#include <string_view>

#include "node/messages/group_codec.h"
#include "node/replica/step.h"
#include "node/resolution/object.h"
#include "node/storage/plain_record.h"

namespace kv {

enum class ChangeCause : std::uint8_t {
  kWrite,     // This replica issued a write.
  kJoin,      // A delta, a read repair or an anti-entropy page was joined with the stored object.
  kCopy,      // Another replica's record is stored as it came. The old object was not read.
  kMend,      // Scrub replaced the versions by those that the other replicas agree on.
  kVote,      // This replica voted for a version of a strict key.
  kRewrite,   // The object changed only locally and without a dot, as in garbage collection.
  kRollBack,  // Another replica's object replaced the stored one, to undo unacknowledged writes.
};

// One change of one object. All views and pointers are valid only during the notification.
struct ObjectChange {
  ChangeCause cause;
  std::string_view key;     // The object's storage key.
  std::string_view record;  // The new encoded object, or empty if the object is erased.

  // The old and the new object; an absent one is empty. Both are null if the cause is kCopy.
  const Object* before = nullptr;
  const Object* after = nullptr;

  // Both are set only if the cause is kCopy. The first has the writer's description of the old
  // object. The second is the new version, which has no value if the write is a delete.
  const GroupWrite* copied_write = nullptr;
  const storage::PlainRecord* copied_version = nullptr;
};

// What the observers of other replicas need in order to follow a write without its old object.
struct CopyHint {
  bool allows_copy = true;  // False if they cannot, so those replicas must read and join.
  // Identifies the due-index entry that the observer had made for the old object, or is 0. It travels
  // as GroupWrite::replaced_time, so that a copying replica's observer can erase its own entry. The
  // replica interprets neither this nor Version::until.
  KeyTime replaced_time{};
};

class ObjectObserver {
 public:
  virtual ~ObjectObserver() = default;

  // Called when the change is certain. The replica clock and the dot log already have its dots,
  // while `tx.view` and Replica::live_keys() still reflect the old object. The result is used only
  // if the cause is kWrite. The observer may read objects, but must not change any.
  virtual CopyHint before_store(Transaction& tx, const ObjectChange& change) = 0;

  // Called for the same change once `tx.view` shows the new object, under the same restriction.
  virtual void after_store(Transaction& tx, const ObjectChange& change) = 0;

  // Called by Replica::flush(), so that the observer can add changes that it has held back. It must
  // not read. An observer with such changes calls Replica::request_flush().
  virtual void flush(storage::WriteBatch& /*batch*/) {}

  // Called when the replica discards all its objects and indexes without reading them.
  virtual void on_discard() = 0;
};

}  // namespace kv

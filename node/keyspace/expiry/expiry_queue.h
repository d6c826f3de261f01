// Decides when expired Redis keys and hash fields may be deleted. Until then readers hide them.
//
// An expiry first waits in the replica's due index. When its time comes, it moves to this queue, a
// second stored index. There it waits until no replica can have renewed the key unnoticed. To find
// that out, the queue uses a *barrier*: any local write made after the expiry has passed on all
// clocks. Once every replica has confirmed the barrier, the key is hidden everywhere, and all earlier
// renewals have arrived here. A replica for which the dot log was cut is not waited for.
//
// Every `leaf` is a storage key. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/replica/due_index.h"
#include "node/replica/replica.h"
#include "node/ring/quorum.h"

namespace kv {

// The replica that set an expiry deletes the key. The others do so after this delay, in case that
// node is gone.
constexpr std::int64_t kPeersExpireAfterMs = 30'000;

// Returns how far another node's clock may be from this node's, in milliseconds.
inline std::int64_t max_clock_skew_ms(const HlcClock& hlc) {
  return hlc.latest_elsewhere(WallMs{}).wall_ms();
}

// After a grace period, a majority replaces "every replica". It has all renewals that were
// acknowledged at QUORUM.
struct ExpiryGrace {
  WallMs over;  // The grace period has ended for what expired by this time.
  Quorum majority;
  NodeIndex self;
};

// The times that apply during one call of ExpiryQueue::process().
struct ExpiryPass {
  WallMs now;
  WallMs until;  // What expired by this time may be deleted.
  // The times up to which all replicas, and a majority, have confirmed a barrier.
  WallMs confirmed_by_all;
  WallMs confirmed_by_majority;
  const std::optional<ExpiryGrace>& grace;
};

class ExpiryQueue {
 public:
  explicit ExpiryQueue(Replica& replica);

  // Returns when this replica acts on an expiry: at once on its own, and later on a peer's.
  WallMs scheduled_at(KeyTime expiry) const;
  // Add and remove the entry in the replica's due index for an expiry that is stored in `leaf`.
  void schedule(storage::WriteBatch& batch, std::string_view leaf, KeyTime expiry);
  void unschedule(storage::WriteBatch& batch, std::string_view leaf, KeyTime expiry);
  // True if the due index has this entry, so that garbage collection has yet to notice the expiry.
  bool is_scheduled(const storage::View& view, std::string_view leaf, WallMs at) const;

  // Queues the key or field with this expiry leaf, until a barrier after `at` is confirmed.
  void enqueue(storage::WriteBatch& batch, std::string_view leaf, WallMs at);
  // True if the queue has this entry, or cannot be read.
  bool may_be_queued(const storage::View& view, std::string_view leaf, WallMs at) const;

  // Takes the entries whose barrier is confirmed out of the queue, and calls `remove` for each. An
  // entry stays if that fails. Then starts the next barrier. Returns how much of the work budget
  // `limit` it used, or `limit` if more entries are ready. Precondition: this node's clock is right.
  using Remove = absl::FunctionRef<absl::Status(const ExpiryPass& pass, const std::string& leaf,
                                                std::size_t& budget)>;
  absl::StatusOr<std::size_t> process(Transaction& tx, HlcClock& hlc, WallMs wall,
                                      std::size_t limit, const std::optional<ExpiryGrace>& grace,
                                      Remove remove);
  // Returns the number of entries queued for `wall` or earlier, counting at most `most`.
  std::uint64_t backlog(const storage::View& view, WallMs wall, std::uint64_t most) const;

  // True if a majority is in sync and has `dots` on disk, and its earlier writes have arrived here.
  bool is_settled_at_majority(const ExpiryGrace& grace, const Clock& dots) const;
  // True if a version in `object` may belong to a key or field that was created anew after `expired`.
  // Its writer deleted the old expiry first, but that delete may not have arrived yet.
  bool may_be_recreated(const Object& object, WallMs expired) const;

  // Forgets the barriers, because the replica has taken a new actor.
  void reset_barriers() { all_ = majority_ = {}; }
  // Forgets what it knows of the stored queue, because the replica has discarded its data.
  void clear() { index_.reset(); }

 private:
  struct Barrier {
    std::optional<Dot> pending{};  // The past or future write that awaits confirmation.
    WallMs pending_time{};         // All clocks had passed this time before that write.
    WallMs confirmed{};            // The `pending_time` of the last confirmed barrier.

    void confirm() {
      confirmed = pending_time;
      pending.reset();
    }
  };

  // If entries are queued for `at` or earlier, makes the next local write the barrier. If none has
  // been made by the next call, makes one that changes nothing.
  absl::Status advance(Transaction& tx, HlcClock& hlc, Barrier& barrier, WallMs at);

  Replica& replica_;
  DueIndex index_;
  Barrier all_;
  Barrier majority_;
};

}  // namespace kv

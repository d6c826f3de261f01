// Detects and undoes requests that were applied twice, as by both sides of a network partition.
//
// Each application is an *attempt* with its own dot. A counter has then counted twice, and a key with
// siblings shows the value twice. The earliest attempt counts (counts_before()). The actor of any
// other attempt undoes it by a new write, a *correction*, in the batch in which it learns of an earlier
// one. No other actor does so, and therefore the replicas need no agreement.
//
// A write that deleted or replaced one attempt is meant for all of them. Under an ordered
// policy, an attempt may hide a write that came after another attempt. The replica that held that write
// then repeats it. Under other policies, an actor that finds its own attempt gone removes the other one.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/messages/message.h"
#include "node/replica/requests/request_index.h"
#include "node/resolution/policy.h"

namespace kv {

// How the request ids that arrive with an object relate to those that the replica knows.
struct IncomingRequests {
  // The records that arrive, ordered by dot. They include those that a new strict version archives.
  std::vector<storage::RequestRecord> all;
  std::vector<storage::RequestRecord> fresh;  // Those that are not stored yet.
  // This actor's attempts that must be undone, because an earlier one has arrived.
  std::vector<StoredRequest> superfluous;
  // Pairs of an attempt of this actor, whose attempt has counted so far, and an arriving one of that request.
  std::vector<std::pair<Dot, Dot>> also_own;
  // Under an ordered policy: arriving attempts, each with the timestamp above which it must not hide a write.
  std::vector<std::pair<Dot, Hlc>> late;
};

// Compares the item's request ids with the index. `replica` must not include the item's dots yet,
// and `held` is the key's object before the item is joined.
absl::StatusOr<IncomingRequests> classify_requests(const storage::View& view,
                                                   const RequestIndex& index,
                                                   const storage::ReplicaState& replica,
                                                   const Item& item, const Object& held);

// Returns the version of `before` that is newer than a request's first attempt, but loses to a late
// attempt in `joined`. Returns null if there is none.
const Version* hidden_by_late_attempt(const IncomingRequests& requests, const Object& before,
                                      const Object& joined);

// Makes corrections in one joined object, which the caller then stores. All arguments of the
// constructor must outlive it.
class Corrector {
 public:
  // `next_dot` returns the replica's next dot. `on_issued` is called with that dot once the object
  // reflects a correction, and must add it to the replica clock.
  Corrector(const std::string& key, Object& object, const IncomingRequests& requests,
            absl::FunctionRef<Dot()> next_dot, absl::FunctionRef<void(Dot)> on_issued)
      : key_(key),
        object_(object),
        requests_(requests),
        next_dot_(next_dot),
        on_issued_(on_issued) {}

  // Repeats the write that hidden_by_late_attempt() has found.
  void restore(const Version& hidden);
  // Removes the arriving attempts whose counterpart of this actor was already gone in `before`.
  void remove_deleted(const Object& before);
  // Undoes a superfluous attempt: removes its sibling, or subtracts its amount and clears that in
  // the index, so that it is subtracted only once.
  void undo(StoredRequest own, const RequestIndex& index, storage::WriteBatch& batch);

 private:
  void issue(Change change, WallMs expires = {});

  const std::string& key_;
  Object& object_;
  const IncomingRequests& requests_;
  absl::FunctionRef<Dot()> next_dot_;
  absl::FunctionRef<void(Dot)> on_issued_;
};

}  // namespace kv

// Decides when a corrupt replica may be discarded.
//
// Reads either return what was written or fail, so all that the replica has served was right. But it
// no longer knows which keys it holds, so it only hands over the readable part of its log. Until an
// intact peer has all of that, it may be the only copy, and is kept. That peer may be rebuilding: if
// each waited for the other, neither would ever serve again.
#pragma once

#include "node/replica/replica.h"

namespace kv {

// True if the peer is known to have on disk every write that can still be read here. Discarding the
// replica then loses nothing beyond what the corruption has destroyed.
bool is_backed_by(const Replica& replica, const storage::View& view, NodeIndex peer);

}  // namespace kv

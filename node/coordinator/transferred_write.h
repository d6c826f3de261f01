// Lets a replica confirm a retried write that an unfinished full transfer has brought.
//
// A full transfer brings the objects, then the request records, and only then do its dots enter the
// replica clock. A retry that finds its record in between would have to wait for the end of the
// transfer, which may come from another region.
#pragma once

#include "node/messages/request.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"

namespace kv {

// Marks the dot of the write's earlier attempt as processed, if the replica has its request record and
// the key's object certainly reflects it. That is so if one of `transfers` has passed the key and covers
// the dot, or if the policy is ordered and the object's context names the dot. Errors become warnings.
void process_transferred_write(Step& step, Replica& replica, const KeyWrite& write,
                               const Transfers& transfers);

}  // namespace kv

// Charges the CPU time of a gRPC request to its user's rate limit.
#pragma once

#include <cstdint>

#include "node/service/admission/time_bill.h"
#include "node/service/auth/authorizer.h"

namespace kv {

// Null if the caller has no rate limit. `requests`: what the request has been admitted as.
// `authorizer` outlives the result.
Bill bill_of(auth::Authorizer* authorizer, const auth::Caller& caller, std::uint32_t requests);

}  // namespace kv

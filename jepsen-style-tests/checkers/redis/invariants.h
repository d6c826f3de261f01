// Checks the answers to the requests of workloads/invariants.h. Pure.
//
// In each operation, `value` is the request, and `values[0]` of a successful one is the answer in the words of OneServer, such as
// "[-5 5 1 [-5 5 nil] [] [17]]". Besides these, only `outcome`, `level` and `final` matter. The order of the operations does not.
#pragma once

#include <functional>
#include <vector>

#include "jepsen-style-tests/checkers/verdict.h"
#include "jepsen-style-tests/history/history.h"

namespace kv::check {

// What the cluster promises under the faults of a run, beyond what it always does.
struct BankPromises {
  // No disk was lost. Every final audit must show every acknowledged transfer.
  bool keeps_writes = true;
  // Concurrent writes never merge: there are three unchanged replicas, no regions, no lost disk and no writes at ONE. No coin may exist
  // twice, accounts that scripts read and set must be exact, and of any two journals that were seen above ONE or in a final audit, one
  // must begin with the other.
  bool is_serial = false;
  // Whether an operation may see parts of other transfers, or transfers without their causes. Its
  // journal must still hold only transfers that were sent and not rejected, each of them once.
  std::function<bool(const history::Operation&)> may_see_parts{};
};

// `operations` are all transfers and reads of one bank. At every level, an answer must show exactly the effects of the transfers in its
// journal, and with each acknowledged transfer all those that this one saw. It must show no rejected transfer, and none twice. Accounts that
// are read without the journal must add up to 0.
void check_bank(const std::vector<const history::Operation*>& operations,
                const BankPromises& promises, Verdict& verdict);

// `claims` were executed by the primaries of one region, and no disk was lost. No two of those that were acknowledged above ONE may have
// got the same number, job or lock.
void check_claims(const std::vector<const history::Operation*>& claims, Verdict& verdict);

}  // namespace kv::check

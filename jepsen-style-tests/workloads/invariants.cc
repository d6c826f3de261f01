#include "jepsen-style-tests/workloads/invariants.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "node/base/rng.h"

namespace kv::workload {
namespace {

constexpr std::uint64_t kAccounts = 3;  // of each kind
constexpr std::uint64_t kLocks = 100;

// The checker relies on the order of these reads.
std::string bank_reads(const std::string& name) {
  return absl::Substitute("$1, LRANGE $0-coins0 0 -1, LRANGE $0-coins1 0 -1, $2", name,
                          read_of_accounts(name), read_of_journal(name));
}

std::string payment(const char* command, const std::string& accounts, Rng& rng) {
  const std::uint64_t from = rng.below(kAccounts);
  const std::uint64_t to = (from + 1 + rng.below(kAccounts - 1)) % kAccounts;
  return absl::Substitute("$0 $1$2 -$4, $0 $1$3 $4", command, accounts, from, to,
                          rng.between(1, 1000));
}

std::string bank_writes(const std::string& name, std::uint64_t id, bool is_script, Rng& rng) {
  const std::uint64_t kind = rng.below(10);
  const std::uint64_t list = rng.below(2);
  if (kind == 0) return absl::Substitute("RPUSH $0-coins$1 $2", name, list, id);
  if (kind < 4)
    return absl::Substitute("LMOVE $0-coins$1 $0-coins$2 LEFT RIGHT", name, list, 1 - list);
  if (kind < 8 && is_script) return payment("ADJUST", name + "-set", rng);
  return payment("INCRBY", name + "-sum", rng);
}

}  // namespace

std::string make_transfer(const std::string& name, std::uint64_t choice, std::uint64_t id,
                          bool may_use_scripts) {
  Rng rng(choice);
  const bool is_script = rng.below(2) == 0 && may_use_scripts;
  return absl::StrCat(is_script ? "EVAL: " : "MULTI: ", bank_writes(name, id, is_script, rng),
                      ", RPUSH ", name, "-journal ", id, ", ", bank_reads(name));
}

std::string make_audit(const std::string& name) { return "MULTI: " + bank_reads(name); }

// The accounts "sum" are only incremented, so they merge exactly. The accounts "set" are read and overwritten.
std::string read_of_accounts(const std::string& name) {
  return absl::Substitute("MGET $0-sum0 $0-sum1 $0-sum2 $0-set0 $0-set1 $0-set2", name);
}

std::string read_of_journal(const std::string& name) {
  return absl::StrCat("LRANGE ", name, "-journal 0 -1");
}

std::string make_claim(const std::string& name, std::uint64_t choice, std::uint64_t id) {
  Rng rng(choice);
  const std::uint64_t kind = rng.below(10);
  if (kind < 3) return absl::StrCat("INCR ", name, "-number");
  if (kind < 6) return absl::StrCat("RPUSH ", name, "-jobs ", id);
  if (kind < 8) return absl::StrCat("LPOP ", name, "-jobs");
  return absl::StrCat("SET ", name, "-lock", rng.below(kLocks), " ", id, " NX");
}

}  // namespace kv::workload

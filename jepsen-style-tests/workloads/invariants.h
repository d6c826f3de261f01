// Redis requests that keep an invariant on a single server: transfers within a bank, and commands that grant something once.
// checkers/redis/invariants.h judges their answers. Pure.
//
// Requests have the form of commands.h, and commands_to_send() turns them into commands. All their keys begin with `name`, and need no
// preparation. `choice` is any number, and `id` must differ from that of every other request.
#pragma once

#include <cstdint>
#include <string>

namespace kv::workload {

// A bank has accounts whose total is always 0, two lists of coins, and a journal.
//
// A transfer is a transaction or script that moves an amount between accounts, issues a coin, or moves a coin with LMOVE. It also appends
// its id to the journal, and then reads the whole bank, so its answer says what it saw. Answers grow with the journal: use a bank for a
// few hundred transfers at most.
std::string make_transfer(const std::string& name, std::uint64_t choice, std::uint64_t id,
                          bool may_use_scripts = true);

// A transaction that only reads the whole bank.
std::string make_audit(const std::string& name);

// Single commands that read all accounts, or the journal. A transaction goes to the primary, but any replica can answer these.
std::string read_of_accounts(const std::string& name);
std::string read_of_journal(const std::string& name);

// One command: INCR of a number, RPUSH or LPOP of a job, or SET NX of a lock that is never released.
std::string make_claim(const std::string& name, std::uint64_t choice, std::uint64_t id);

}  // namespace kv::workload

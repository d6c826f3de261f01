// Checks that transfers become visible whole, after everything that they saw, and in which order.
//
// It uses only what Redis commands return, and knows nothing of dots, clocks or epochs. A *transfer*
// is a script or a transaction that
//   - reads which transfers exist, and reports that to this class even if its client gets no answer;
//   - moves an amount from one account to another;
//   - sets one of the *seats* to its id, and deletes the others;
//   - adds a bit of its own to a counter, which is how later commands see that it exists.
// An *audit* reads all these keys with one MGET, so any replica can serve it. The bits determine what
// the accounts and seats must be, even after concurrent transfers have merged.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulation/violations.h"
#include "node/base/rng.h"
#include "node/base/types.h"
#include "node/messages/redis_reply.h"
#include "node/redis/scripts.h"

namespace kv::sim {

// What the cluster promises under the faults of a run, besides whole commands in causal order.
struct OrderPromises {
  // No acknowledged write is lost, and each region orders its commands above ONE.
  bool keeps_writes = true;
  // Nothing that a read above ONE has shown disappears. Unsynced writes go with a power loss.
  bool keeps_what_was_read = true;
  // No writes merge: a command takes effect before those of the next primary, or is rolled back.
  bool is_serial = false;
};

class Ledger {
 public:
  // How a transfer or an audit was served.
  struct Service {
    Level level = Level::kOne;
    std::size_t node = 0;  // The node that executed it.
    std::string region{};  // That node's region.
    std::int64_t start_us = 0;
    std::int64_t end_us = 0;
  };

  explicit Ledger(Violate violate) : violate_(std::move(violate)) {}

  bool is_full() const { return transfers_.size() == kCapacity; }
  // Returns the id and the command of a new transfer, which writes `padding` bytes between its debit
  // and its credit. The ledger must not be full.
  std::pair<std::size_t, redis::Args> make_transfer(Rng& rng, std::size_t padding);
  static redis::Args make_audit();
  // Runs the script of a transfer.
  RedisReply run_script(const std::string& source, const redis::Args& arguments,
                        const redis::RunCommand& call);

  // The guarantees apply from now on. What has been executed so far is not judged.
  void begin_judging() { is_judging_ = true; }

  void on_acknowledged(std::size_t transfer, const Service& service);
  void on_rejected(std::size_t transfer) { rejected_.set(transfer); }
  // Checks the reply to an audit that was sent after begin_judging().
  void on_audit(const RedisReply& reply, const Service& service);

  // `last_audit` was made once all replicas were equal. Returns a summary for the transcript.
  std::string check_at_end(const RedisReply& last_audit, const OrderPromises& promises) const;

 private:
  static constexpr std::size_t kCounters = 6;
  static constexpr std::size_t kCapacity = 60 * kCounters;
  using Ids = std::bitset<kCapacity>;

  struct Transfer {
    std::size_t from = 0;
    std::size_t to = 0;
    std::int64_t amount = 0;
    std::size_t padding = 0;
    Ids saw{};
    bool is_judged = false;
    std::optional<Service> acknowledged{};
  };
  // What an acknowledged transfer or audit above ONE saw.
  struct Observation {
    Service service;
    Ids saw;
  };

  static Ids ids_in(const RedisReply& audit);
  static std::string named(const Ids& ids);
  std::vector<redis::Args> writes_of(std::size_t id) const;
  void check_state(const RedisReply& audit, const std::string& reader) const;
  void check_seats(const RedisReply& audit, const Ids& latest, const std::string& reader) const;
  void check_observation(const Observation& observation) const;
  void check_pairs(const Ids& remaining, bool is_serial) const;

  const Violate violate_;
  bool is_judging_ = false;
  std::vector<Transfer> transfers_;  // Indexed by id.
  Ids executed_;
  Ids rejected_;
  Ids shown_;  // By any audit.
  std::vector<Observation> observations_;
  std::size_t audits_ = 0;
};

}  // namespace kv::sim

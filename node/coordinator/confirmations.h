// Commands that have been carried out, and are answered once enough replicas have what they have written. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "node/base/time.h"
#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/coordinator/tally.h"
#include "node/ring/ring.h"

namespace kv {

class Confirmations {
 public:
  // `ring` outlives it: it knows how many replicas a level needs.
  explicit Confirmations(const Ring& ring) : ring_(ring) {}

  // `self` has written these dots; `others` may get them. `command` is unlike that of any other here.
  void add(std::uint64_t command, Partition partition, const Clock& dots, NodeIndex self,
           const std::vector<NodeIndex>& others, Level level, Instant deadline,
           Durability durability = Durability::kOs);

  struct Confirmed {
    std::uint64_t command = 0;
    std::uint32_t replicas = 0;  // that have its writes
    bool operator==(const Confirmed&) const = default;
  };
  // The node has these dots; `durable`: on its disk. The commands from `first` on for which that was enough; they are forgotten here.
  std::vector<Confirmed> confirm(NodeIndex node, Partition partition, const Clock& dots,
                                 bool durable = false, std::uint64_t first = 0);
  // The same, when the ring shows other replicas than before.
  std::vector<Confirmed> look_again();
  // Those whose level cannot be reached wait until then at most.
  void shorten(Instant until, const std::function<bool(Level, Partition)>& is_out_of_reach);
  std::vector<std::uint64_t> take_expired(Instant now);

  Instant next_deadline() const { return deadlines_.empty() ? kNever : deadlines_.begin()->first; }
  std::size_t size() const { return deadlines_.size(); }

 private:
  struct Waiting {
    std::vector<std::pair<NodeIndex, Clock>> lacking;  // what each may not have yet
    Tally confirmed;
    Level level;
    Instant deadline;
    Durability durability;
  };
  using Key = std::pair<Partition, std::uint64_t>;
  using Iterator = std::map<Key, Waiting>::iterator;

  // The next one; if this one has enough, it goes.
  Iterator settle(Iterator it, std::vector<Confirmed>& enough);

  const Ring& ring_;
  std::map<Key, Waiting> waiting_;
  std::set<std::pair<Instant, Key>> deadlines_;
};

}  // namespace kv

// What a counter has to show in the end: what was added, without what deletes had seen.
//
// The amounts are heard from the core as it issues them. How it keeps its sums and resets does not matter here.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "node/messages/message.h"
#include "proto/shared/fixed_point.h"

namespace kv::sim {

class Additions {
 public:
  // `known`: the clock of the replica that issues it, as far as it has committed.
  void issued(const Delta& delta, const Clock& known);

  // The commit of a write may have failed: before its dot is issued again.
  void forget(Dot dot);

  // A delete was lost after its effect had been handed on, and with it what it had taken.
  void announced(const std::string& storage_key) { keys_[storage_key].is_known = false; }

  // `clock`: of replicas that know everything. What it does not name was never committed. None: nobody can say.
  std::optional<FixedPoint> total(const std::string& storage_key, const Clock& clock) const;

 private:
  struct Addition {
    FixedPoint sum{};
    Dot before{};  // the sum that it goes on with, if any
  };
  struct OfKey {
    bool is_known = true;
    std::map<Dot, Addition> additions;
    std::map<Dot, std::map<Actor, std::uint64_t>>
        deletes;  // up to which dot each took what its actor had added
  };
  std::map<std::string, OfKey> keys_;
  std::map<Dot, std::string> key_of_;
};

}  // namespace kv::sim

// Dunlin's vector clock, as a set of dots: what a replica knows, what a version supersedes, what a
// client has read. One type for all three.
//
// It holds the counters of an actor as runs, ascending and never adjacent. In the common case that is one run from 1 to the
// actor's latest write (the *base*), so a set of millions of dots costs a few bytes per actor; runs above the base are the
// exceptions that arrived ahead of a gap. All runs of all actors stand in one list: to copy, compare or hash a clock is to do
// so with one piece of memory. Rejected: a bitmap above the base (unbounded while a node is behind), single exceptions (the
// same, and differences of large clocks explode), and a list of runs for each actor (twice the size, and a copy of each).
//
// A value type. Not thread-safe. All operations are linear in the number of runs.
// See: Almeida, Gonçalves, Baquero et al., "Scalable and Accurate Causality Tracking for Eventually
// Consistent Stores" (DAIS 2014) and Gonçalves et al., "DottedDB" (SRDS 2017).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "node/base/check.h"
#include "node/causality/dot.h"

namespace kv {

class Clock {
 public:
  struct Run {
    Actor actor;
    std::uint64_t first = 0;  // inclusive, at least 1
    std::uint64_t last = 0;   // inclusive
    bool operator==(const Run&) const = default;
  };
  // By actor and counter, ascending; of one actor with at least one missing counter between neighbours. One has room without
  // an allocation: most clocks that come and go name one write.
  using Runs = absl::InlinedVector<Run, 1>;

  Clock() = default;
  Clock(std::initializer_list<Dot> dots);

  bool operator==(const Clock&) const = default;
  bool empty() const { return runs_.empty(); }
  bool contains(Dot dot) const;
  bool covers(const Clock& other) const;  // every dot of `other` is here

  // The largest n such that counters 1..n of the actor are all here.
  std::uint64_t base(Actor actor) const;

  std::uint64_t count() const;  // dots

  void reserve(std::size_t runs) { runs_.reserve(runs); }  // room for so many
  void add(Dot dot) { add_run({dot.actor, dot.counter, dot.counter}); }
  void add_run(const Run& run);
  // The same, for one that stands after all that are here.
  void append(const Run& run) {
    const Run& latest = runs_.empty() ? Run{} : runs_.back();
    KV_CHECK(latest.actor < run.actor || (latest.actor == run.actor && latest.last + 1 < run.first),
             "runs ascend");
    check(run);
    runs_.push_back(run);
  }
  void join(const Clock& other);  // union

  Clock minus(const Clock& other) const;
  // None if that would be in more runs than `most`: found out without making them all.
  std::optional<Clock> minus_within(const Clock& other, std::size_t most) const;
  Clock intersect(const Clock& other) const;

  const Runs& runs() const { return runs_; }

  // Equal sets have equal digests; different ones differ but for a chance of 2^-64.
  std::uint64_t digest() const;

 private:
  static void check(const Run& run) {
    KV_CHECK(run.first >= 1 && run.first <= run.last && run.last <= kMaxCounter,
             "counters are bounded where they enter");
    KV_CHECK(run.actor.id != 0, "actor 0 names nobody");
  }

  bool subtract(const Clock& other, std::size_t most, Clock& out) const;

  Runs runs_;
};

// The dots of `clock` one at a time, in order: visit(dot).
template <typename Visit>
void for_each_dot(const Clock& clock, Visit visit) {
  for (const Clock::Run& run : clock.runs())
    for (std::uint64_t counter = run.first; counter <= run.last; ++counter)
      visit(Dot{run.actor, counter});
}

std::string to_string(const Clock& clock);  // "{a:1-7,9 b:1-3}", for logs and tests

}  // namespace kv

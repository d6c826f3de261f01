#include "node/causality/clock.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/base/check.h"
#include "node/base/hash.h"

namespace kv {
namespace {

using Run = Clock::Run;

constexpr auto ends_before = [](const Run& run, Dot dot) {
  return run.actor < dot.actor || (run.actor == dot.actor && run.last < dot.counter);
};

bool includes(const Run& outer, const Run& inner) {
  return outer.actor == inner.actor && outer.first <= inner.first && inner.last <= outer.last;
}

// Whether the two leave no counter out between them; `a` does not end before `b` or next to it.
bool touches(const Run& a, const Run& b) { return a.actor == b.actor && a.first <= b.last + 1; }

// The first run from `at` on that does not end before the dot. In clocks of one partition, gone through side by side, that is
// mostly the one at hand or the next.
template <typename Iterator>
inline Iterator skip(Iterator at, Iterator end, Dot dot) {
  if (at == end || !ends_before(*at, dot)) return at;
  if (++at == end || !ends_before(*at, dot)) return at;
  return std::lower_bound(at + 1, end, dot, ends_before);
}

// Takes up the runs after `at` that it has come to touch.
Clock::Runs::iterator close_up(Clock::Runs& runs, Clock::Runs::iterator at) {
  const auto next = at + 1;
  auto end = next;
  for (; end != runs.end() && touches(*end, *at); ++end) at->last = std::max(at->last, end->last);
  return next == end ? at : runs.erase(next, end) - 1;
}

// Adds a run. `at`: the first that does not end before it or next to it. Where it stands then.
Clock::Runs::iterator put(Clock::Runs& runs, Clock::Runs::iterator at, const Run& run) {
  if (at == runs.end() || !touches(*at, run)) return runs.insert(at, run);
  at->first = std::min(at->first, run.first);
  if (run.last <= at->last) return at;
  at->last = run.last;
  return close_up(runs, at);
}

// The union of two ascending lists of runs, built in one pass.
[[gnu::noinline]] Clock::Runs merged(const Clock::Runs& ours, const Clock::Runs& theirs) {
  Clock::Runs out;
  out.reserve(ours.size() + theirs.size());
  auto a = ours.begin();
  auto b = theirs.begin();
  while (a != ours.end() || b != theirs.end()) {
    const bool takes_ours =
        b == theirs.end() || (a != ours.end() && Dot{a->actor, a->first} < Dot{b->actor, b->first});
    const Run& next = takes_ours ? *a++ : *b++;
    if (!out.empty() && touches(next, out.back()))
      out.back().last = std::max(out.back().last, next.last);
    else
      out.push_back(next);
  }
  if (out.size() < out.capacity() / 2) out.shrink_to_fit();
  return out;
}

// Inserting or removing a run moves all later runs. A join does that at most this often, and then
// builds a new list instead. So it takes linear time, and the usual small join allocates nothing.
constexpr int kMostShiftsOfJoin = 4;

}  // namespace

Clock::Clock(std::initializer_list<Dot> dots) {
  for (const Dot& dot : dots) add(dot);
}

bool Clock::contains(Dot dot) const {
  const auto it = skip(runs_.begin(), runs_.end(), dot);
  return it != runs_.end() && it->actor == dot.actor && it->first <= dot.counter;
}

bool Clock::covers(const Clock& other) const {
  auto at = runs_.begin();
  for (const Run& theirs : other.runs_) {
    at = skip(at, runs_.end(), {theirs.actor, theirs.first});
    if (at == runs_.end() || !includes(*at, theirs)) return false;
  }
  return true;
}

std::uint64_t Clock::base(Actor actor) const {
  const auto it = skip(runs_.begin(), runs_.end(), {actor, 1});
  return it != runs_.end() && it->actor == actor && it->first == 1 ? it->last : 0;
}

std::uint64_t Clock::count() const {
  std::uint64_t n = 0;
  for (const Run& run : runs_) n += run.last - run.first + 1;
  return n;
}

[[gnu::flatten]] void Clock::add_run(const Run& run) {
  check(run);
  if (runs_.empty()) return runs_.push_back(run);
  put(runs_, skip(runs_.begin(), runs_.end(), {run.actor, run.first - 1}), run);
}

void Clock::join(const Clock& other) {
  if (runs_.empty()) {
    runs_ = other.runs_;
    return;
  }
  auto at = runs_.begin();
  int shifts = 0;
  for (const Run& theirs : other.runs_) {
    at = skip(at, runs_.end(), {theirs.actor, theirs.first - 1});
    if (at != runs_.end() && includes(*at, theirs)) continue;
    if (shifts == kMostShiftsOfJoin) {
      runs_ = merged(runs_, other.runs_);
      return;
    }
    const std::size_t size_before = runs_.size();
    at = put(runs_, at, theirs);
    if (runs_.size() != size_before) ++shifts;
  }
}

Clock Clock::minus(const Clock& other) const {
  Clock out;
  subtract(other, std::numeric_limits<std::size_t>::max(), out);
  return out;
}

std::optional<Clock> Clock::minus_within(const Clock& other, std::size_t most) const {
  Clock out;
  if (!subtract(other, most, out)) return std::nullopt;
  return out;
}

// False: it has stopped, for there would be more runs than `most`.
bool Clock::subtract(const Clock& other, std::size_t most, Clock& out) const {
  auto at = other.runs_.begin();
  const auto end = other.runs_.end();
  for (Run left : runs_) {
    at = skip(at, end, {left.actor, left.first});
    if (at != end && includes(*at, left)) continue;  // as mostly
    for (auto cut = at; cut != end && cut->actor == left.actor && cut->first <= left.last; ++cut) {
      if (cut->first > left.first) out.runs_.push_back({left.actor, left.first, cut->first - 1});
      if (out.runs_.size() > most) return false;
      left.first = cut->last + 1;
    }
    if (left.first <= left.last) out.runs_.push_back(left);
  }
  return out.runs_.size() <= most;
}

Clock Clock::intersect(const Clock& other) const {
  Clock out;
  auto at = other.runs_.begin();
  const auto end = other.runs_.end();
  for (const Run& ours : runs_) {
    at = skip(at, end, {ours.actor, ours.first});
    for (auto both = at; both != end && both->actor == ours.actor && both->first <= ours.last;
         ++both)
      out.runs_.push_back(
          {ours.actor, std::max(ours.first, both->first), std::min(ours.last, both->last)});
  }
  return out;
}

std::uint64_t Clock::digest() const {
  static_assert(std::endian::native == std::endian::little, "digests are compared between nodes");
  static_assert(std::has_unique_object_representations_v<Run>,
                "there is nothing between the fields");
  return stable_hash({reinterpret_cast<const char*>(runs_.data()), runs_.size() * sizeof(Run)});
}

std::string to_string(Dot dot) { return absl::StrFormat("%016x:%d", dot.actor.id, dot.counter); }

std::string to_string(const Clock& clock) {
  std::string out = "{";
  Actor actor;
  for (const Run& run : clock.runs()) {
    if (run.actor == actor)
      out += ',';
    else
      absl::StrAppendFormat(&out, "%s%x:", out.size() > 1 ? " " : "", run.actor.id);
    actor = run.actor;
    absl::StrAppend(&out, run.first);
    if (run.last != run.first) absl::StrAppend(&out, "-", run.last);
  }
  return out + "}";
}

}  // namespace kv

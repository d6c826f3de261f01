// Nemeses that depose a primary at the worst moment. A schedule cannot know which node is a primary, so they hit the nodes in turn.
#include "jepsen-style-tests/faults/drawing.h"

namespace kv::fault {
namespace {

constexpr std::int64_t kLeadMs = 300;      // in which commands get under way at the victim
constexpr std::int64_t kAbsenceMs = 3400;  // longer than the failure timeout and an election
constexpr std::int64_t kRecoveryMs = 1300;

// Calls `hit` with each victim, the time at which it goes, and the time at which it returns.
template <typename Hit>
void hit_in_turn(const Drawing& draw, const Hit& hit) {
  const Nodes order = shuffled(draw.nodes, draw.rng);
  std::size_t turn = 0;
  for (std::int64_t at = draw.begin + kLeadMs; at + kAbsenceMs <= draw.end;
       at += kAbsenceMs + kRecoveryMs + kLeadMs)
    hit(order[turn++ % order.size()], at, at + kAbsenceMs);
}

}  // namespace

// The other nodes are paused first. Their answers to the victim's questions then wait in its sockets while they replace it.
void pause_before_answers(const Drawing& draw) {
  hit_in_turn(draw, [&draw](const std::string& victim, std::int64_t goes, std::int64_t returns) {
    std::set<std::string> others(draw.nodes.begin(), draw.nodes.end());
    others.erase(victim);
    draw.spells.push_back(
        {.begin_ms = goes - kLeadMs, .end_ms = goes + 50, .kind = Kind::kPause, .nodes = others});
    draw.spells.push_back(
        {.begin_ms = goes, .end_ms = returns, .kind = Kind::kPause, .nodes = {victim}});
  });
}

// Answers reach the victim late, so it still executes commands when nothing that it sends arrives any more.
void kill_before_sending(const Drawing& draw) {
  hit_in_turn(draw, [&draw](const std::string& victim, std::int64_t goes, std::int64_t returns) {
    Spell late{.begin_ms = goes - kLeadMs,
               .end_ms = goes + kLeadMs,
               .kind = Kind::kLink,
               .link = {.delay_ms = 120}};
    Spell mute{.begin_ms = goes, .end_ms = returns, .kind = Kind::kCut};
    for (const std::string& other : draw.nodes) {
      if (other == victim) continue;
      late.links.emplace(other, victim);
      mute.cuts.emplace(victim, other);
    }
    const Spell killed{
        .begin_ms = goes + kLeadMs, .end_ms = returns, .kind = Kind::kKill, .nodes = {victim}};
    draw.spells.insert(draw.spells.end(), {late, mute, killed});
  });
}

}  // namespace kv::fault

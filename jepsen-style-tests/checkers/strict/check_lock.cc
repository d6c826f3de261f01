#include <algorithm>

#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check {

void check_lock(const history::History& history, const KeyOperations& key, Verdict& verdict) {
  using history::Operation;
  std::vector<const Operation*> holders = key.operations;
  std::erase_if(holders, [](const Operation* op) { return op->outcome != history::Outcome::kOk; });
  std::stable_sort(holders.begin(), holders.end(),
                   [](const Operation* a, const Operation* b) { return a->fence < b->fence; });
  if (holders.empty()) return;
  const ClocksOff clocks_off(history);
  // Of those with smaller fences: who asked last, who was sure of it longest, and who wrote last.
  const Operation* asked = holders.front();
  const Operation* sure = asked;
  const Operation* wrote = asked;
  for (std::size_t i = 1; i < holders.size(); ++i) {
    const Operation* next = holders[i];
    if (next->fence == holders[i - 1]->fence)
      verdict.add(Demand::kOneHolder, "two holders have one fence", {holders[i - 1], next});
    else if (next->end_us < asked->start_us)
      verdict.add(Demand::kOneHolder, "the later holder has the smaller fence", {next, asked});
    else if (next->end_us < sure->held_until_us &&
             !clocks_off.between(sure->start_us, sure->held_until_us))
      verdict.add(Demand::kOneHolder, "taken while another held it", {sure, next});
    if (!next->lines.empty() && !wrote->lines.empty() && next->lines.front() <= wrote->lines.back())
      verdict.add(Demand::kOneHolder, "two holders wrote to the file in turns", {wrote, next});
    if (next->start_us > asked->start_us) asked = next;
    if (next->held_until_us > sure->held_until_us) sure = next;
    if (!next->lines.empty()) wrote = next;
  }
}

}  // namespace kv::check

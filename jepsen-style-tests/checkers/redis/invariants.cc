#include "jepsen-style-tests/checkers/redis/invariants.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace kv::check {
namespace {

using history::Operation;
using history::Outcome;
using TransferIds = std::vector<std::int64_t>;
using Balances = std::map<std::string, std::int64_t>;

// What one answer shows of a bank.
struct BankView {
  const Operation* op = nullptr;
  bool shows_journal = false;
  Balances balances{};    // empty if the accounts were not read
  TransferIds coins{};    // of both lists, sorted; a coin has the id of the transfer that issued it
  TransferIds journal{};  // in its order
  TransferIds sorted_journal{};

  bool has(std::int64_t id) const {
    return std::binary_search(sorted_journal.begin(), sorted_journal.end(), id);
  }
};

struct BankTransfer {
  const Operation* op = nullptr;
  Balances changes{};
  bool issues_coin = false;
  bool is_acknowledged = false;
  TransferIds saw{};  // sorted, and including itself; empty if that is unknown
};

std::vector<std::vector<std::string>> commands_in(const Operation& op) {
  std::vector<std::vector<std::string>> commands;
  const std::vector<std::string> parts = absl::StrSplit(op.value, ": ");
  for (const absl::string_view command : absl::StrSplit(parts.back(), ", "))
    commands.push_back(absl::StrSplit(command, ' '));
  return commands;
}

// Returns the inner arrays of an answer such as "[OK [1 nil] []]", with 0 for nil. Returns none if they hold anything else.
std::vector<std::vector<std::int64_t>> arrays_in(const std::string& answer) {
  std::vector<std::vector<std::int64_t>> arrays;
  const std::vector<absl::string_view> pieces = absl::StrSplit(answer, '[');
  for (std::size_t i = 2; i < pieces.size(); ++i) {
    std::vector<std::int64_t>& numbers = arrays.emplace_back();
    const absl::string_view items = pieces[i].substr(0, pieces[i].find(']'));
    for (const absl::string_view word : absl::StrSplit(items, ' ', absl::SkipEmpty()))
      if (!absl::SimpleAtoi(word == "nil" ? "0" : word, &numbers.emplace_back())) return {};
  }
  return arrays;
}

// Each array of the answer belongs to one of the request's reads.
std::optional<BankView> bank_view_of(const Operation& op) {
  auto reads = commands_in(op);
  const auto arrays =
      arrays_in(reads.size() == 1 ? absl::StrCat("[", op.values.at(0), "]") : op.values.at(0));
  std::erase_if(reads,
                [](const auto& words) { return words[0] != "MGET" && words[0] != "LRANGE"; });
  if (arrays.size() != reads.size()) return std::nullopt;
  BankView view{.op = &op};
  for (std::size_t i = 0; i < reads.size(); ++i) {
    if (reads[i][0] == "MGET") {
      if (arrays[i].size() + 1 != reads[i].size()) return std::nullopt;
      for (std::size_t j = 0; j < arrays[i].size(); ++j)
        view.balances[reads[i][j + 1]] = arrays[i][j];
    } else if (reads[i][1].ends_with("journal")) {
      view.shows_journal = true;
      view.journal = view.sorted_journal = arrays[i];
    } else {
      view.coins.insert(view.coins.end(), arrays[i].begin(), arrays[i].end());
    }
  }
  std::sort(view.coins.begin(), view.coins.end());
  std::sort(view.sorted_journal.begin(), view.sorted_journal.end());
  return view;
}

class BankChecker {
 public:
  BankChecker(BankPromises promises, Verdict& verdict)
      : promises_(std::move(promises)), verdict_(verdict) {}

  void add(const Operation& op) {
    const std::optional<std::int64_t> id = add_transfer(op);
    if (op.outcome != Outcome::kOk) return;
    // A transaction may report errors for its commands. It must still take effect whole or not at all.
    const bool has_errors = absl::StrContains(op.values.at(0), "error");
    std::optional<BankView> view = bank_view_of(op);
    if (!view.has_value()) {
      if (!has_errors || op.final)
        verdict_.add(Demand::kNoPhantom, "this is no state of a bank: " + op.values[0], {&op});
      return;
    }
    if (id.has_value() && !has_errors) {
      transfers_.at(*id).is_acknowledged = true;
      transfers_.at(*id).saw = view->sorted_journal;
      if (!view->has(*id)) verdict_.add(Demand::kWhole, "a transfer misses its own write", {&op});
    }
    if (promises_.may_see_parts && promises_.may_see_parts(op))
      return partial_views_.push_back(*std::move(view));
    (view->shows_journal ? views_ : views_of_accounts_).push_back(*std::move(view));
  }

  void check() {
    for (const BankView& view : views_) {
      if (!check_journal(view)) continue;
      check_balances(view);
      if (!view.balances.empty()) check_coins(view);
      check_causes(view);
      if (view.op->final && promises_.keeps_writes) check_nothing_is_lost(view);
    }
    for (const BankView& view : partial_views_) check_journal(view);
    for (const BankView& view : views_of_accounts_) check_totals(view);
    if (promises_.is_serial) check_one_journal();
  }

 private:
  // Returns the id of the transfer, or nothing for an audit.
  std::optional<std::int64_t> add_transfer(const Operation& op) {
    BankTransfer transfer{.op = &op};
    std::optional<std::int64_t> id;
    for (const std::vector<std::string>& command : commands_in(op)) {
      if (command[0] == "ADJUST") overwritten_accounts_.insert(command[1]);
      if (command[0] == "ADJUST" || command[0] == "INCRBY")
        transfer.changes[command[1]] += std::stoll(command[2]);
      else if (command[0] == "RPUSH" && command[1].ends_with("journal"))
        id = std::stoll(command[2]);
      else if (command[0] == "RPUSH")
        transfer.issues_coin = true;
    }
    if (id.has_value()) transfers_.emplace(*id, std::move(transfer));
    return id;
  }

  // Returns whether all transfers in the journal are known.
  bool check_journal(const BankView& view) {
    std::optional<std::int64_t> previous;
    for (const std::int64_t id : view.sorted_journal) {
      const auto transfer = transfers_.find(id);
      if (transfer == transfers_.end()) {
        verdict_.add(Demand::kNoPhantom, absl::StrCat("nobody sent transfer ", id), {view.op});
        return false;
      }
      if (transfer->second.op->outcome == Outcome::kNotApplied)
        report(Demand::kNotApplied, id, "is visible, but was rejected", view);
      if (std::exchange(previous, id) == id)
        report(Demand::kWhole, id, "is in the journal twice", view);
    }
    return true;
  }

  void check_balances(const BankView& view) {
    Balances expected;
    for (const std::int64_t id : view.journal)
      for (const auto& [account, change] : transfers_.at(id).changes) expected[account] += change;
    for (const auto& [account, balance] : view.balances) {
      const bool is_overwritten = overwritten_accounts_.contains(account);
      if (balance == expected[account] || (is_overwritten && !promises_.is_serial)) continue;
      verdict_.add(is_overwritten ? Demand::kSerial : Demand::kWhole,
                   absl::StrCat(account, " holds ", balance,
                                ", but the transfers in the journal leave ", expected[account]),
                   {view.op});
    }
  }

  void check_totals(const BankView& view) {
    std::int64_t incremented = 0;
    std::int64_t overwritten = 0;
    for (const auto& [account, balance] : view.balances)
      (overwritten_accounts_.contains(account) ? overwritten : incremented) += balance;
    if (incremented != 0)
      verdict_.add(Demand::kWhole, absl::StrCat("the total is ", incremented), {view.op});
    if (overwritten != 0 && promises_.is_serial)
      verdict_.add(Demand::kSerial, absl::StrCat("the total is ", overwritten), {view.op});
  }

  // Concurrent moves of a coin may double it, but nothing may lose it.
  void check_coins(const BankView& view) {
    std::set<std::int64_t> issued;
    for (const std::int64_t id : view.journal)
      if (transfers_.at(id).issues_coin) issued.insert(id);
    const bool has_each = std::set<std::int64_t>(view.coins.begin(), view.coins.end()) == issued;
    if (has_each && (!promises_.is_serial || view.coins.size() == issued.size())) return;
    verdict_.add(has_each ? Demand::kSerial : Demand::kWhole,
                 absl::StrCat("the lists hold the coins [", absl::StrJoin(view.coins, " "),
                              "], but the journal issues [", absl::StrJoin(issued, " "), "]"),
                 {view.op});
  }

  void check_causes(const BankView& view) {
    const TransferIds& shown = view.sorted_journal;
    for (const std::int64_t id : shown) {
      const TransferIds& saw = transfers_.at(id).saw;
      if (std::includes(shown.begin(), shown.end(), saw.begin(), saw.end())) continue;
      for (const std::int64_t cause : saw)
        if (!view.has(cause))
          return report(Demand::kAfterItsCauses, id,
                        absl::StrCat("is visible without ", cause, ", which it saw"), view);
    }
  }

  void check_nothing_is_lost(const BankView& view) {
    for (const auto& [id, transfer] : transfers_)
      if (transfer.is_acknowledged && !view.has(id))
        report(Demand::kNothingLost, id, "was acknowledged, and is missing in the end", view);
  }

  // Readers at ONE may have seen transfers that were rolled back later.
  void check_one_journal() {
    const BankView* longest = nullptr;
    for (const BankView& view : views_) {
      if (view.op->level == history::Level::kOne && !view.op->final) continue;
      if (longest == nullptr) longest = &view;
      const auto [here, there] = std::mismatch(view.journal.begin(), view.journal.end(),
                                               longest->journal.begin(), longest->journal.end());
      if (here == view.journal.end()) continue;
      if (there != longest->journal.end())
        return verdict_.add(Demand::kSerial,
                            absl::StrCat("entry ", here - view.journal.begin(),
                                         " of the journal is both ", *there, " and ", *here),
                            {longest->op, view.op});
      longest = &view;
    }
    for (const BankView& view : views_)
      if (view.op->final && view.journal.size() < longest->journal.size())
        return verdict_.add(Demand::kSerial, "a transfer that was seen above ONE is gone",
                            {longest->op, view.op});
  }

  void report(Demand demand, std::int64_t id, const std::string& what, const BankView& view) {
    verdict_.add(demand, absl::StrCat("transfer ", id, " ", what), {transfers_.at(id).op, view.op});
  }

  const BankPromises promises_;
  Verdict& verdict_;
  std::map<std::int64_t, BankTransfer> transfers_;
  std::set<std::string> overwritten_accounts_;
  std::vector<BankView> views_;  // those that show the journal
  std::vector<BankView> views_of_accounts_;
  std::vector<BankView> partial_views_;  // See BankPromises::may_see_parts.
};

}  // namespace

void check_bank(const std::vector<const Operation*>& operations, const BankPromises& promises,
                Verdict& verdict) {
  BankChecker checker(promises, verdict);
  for (const Operation* op : operations) checker.add(*op);
  checker.check();
}

void check_claims(const std::vector<const Operation*>& claims, Verdict& verdict) {
  std::map<std::string, const Operation*> winners;
  for (const Operation* op : claims) {
    if (op->outcome != Outcome::kOk || op->level == history::Level::kOne) continue;
    const std::vector<std::string> command = commands_in(*op).front();
    if (command[0] == "RPUSH" || op->values.at(0) == "nil") continue;
    const std::string grant =
        absl::StrCat(command[0], " ", command[1], " returned ", op->values[0]);
    const auto [winner, is_first] = winners.try_emplace(grant, op);
    if (!is_first) verdict.add(Demand::kGrantedOnce, grant + " twice", {winner->second, op});
  }
}

}  // namespace kv::check

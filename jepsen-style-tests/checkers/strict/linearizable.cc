// All orders grow side by side, by one answered operation at a time, and those that lead to the same point are joined. A write of
// unknown outcome, or an expiry, is put in only directly before an operation that would not fit without it.
#include "jepsen-style-tests/checkers/strict/linearizable.h"

#include <algorithm>
#include <charconv>
#include <deque>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"

namespace kv::check {
namespace {
namespace linear {

using Op = StrictOperation;
using Value = std::optional<std::string>;

constexpr std::size_t kMostChoices = 8;
constexpr std::size_t kMostWays = 50'000;
constexpr char kUnseen[] = "(a value that nobody saw)";

std::optional<std::int64_t> number_in(const Value& value) {
  if (!value) return 0;
  std::int64_t number = 0;
  const char* end = value->data() + value->size();
  const auto [stop, error] = std::from_chars(value->data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

std::string shown(const Value& value, std::uint64_t fence) {
  return absl::StrCat(value ? "\"" + *value + "\"" : "no value",
                      fence > 0 ? absl::StrCat(" (fence ", fence, ")") : "");
}

bool only_looks(const Op& op) {
  return op.kind == Op::Kind::kGet || op.outcome == Op::Outcome::kNotMet;
}

// The value that the key must have had for this answer.
Value witnessed_by(const Op& op) {
  if (op.outcome != Op::Outcome::kOk) return {};
  if (op.kind == Op::Kind::kGet) return op.value;
  return op.condition == Op::If::kCurrent ? op.current : Value();
}

struct State {
  Value value{};
  std::uint64_t fence = 0;      // the greatest so far
  bool is_fence_own = false;    // else that of the value is some greater one
  std::uint32_t witnesses = 0;  // that have yet to see the value, which cannot come again
  std::int64_t may_expire_us = Op::kNever;
  auto operator<=>(const State&) const = default;
};

// Whether the key can have that. If so, the fence of its value is known from now on.
bool has(State& state, const Value& value, std::uint64_t fence) {
  if (state.value != value) return false;
  if (!value || fence == 0) return true;
  if (state.is_fence_own ? fence != state.fence : fence <= state.fence) return false;
  state.fence = fence;
  state.is_fence_own = true;
  return true;
}

bool meets(State& state, const Op& op) {
  if (op.kind == Op::Kind::kAdd) return number_in(state.value).has_value();
  if (op.condition == Op::If::kCurrent) return has(state, op.current, op.current_fence);
  return op.condition == Op::If::kAlways || !state.value;
}

// Writes of unknown outcome that no answer can tell apart.
struct Spare {
  Op op{};
  std::vector<std::int64_t> starts_us{};  // ascending
};
using Spent = std::map<const Spare*, std::size_t>;

std::size_t count_in(const Spent& spent, const Spare* spare) {
  const auto it = spent.find(spare);
  return it == spent.end() ? 0 : it->second;
}

bool is_within(const Spent& a, const Spent& b) {
  return std::all_of(a.begin(), a.end(),
                     [&](const auto& one) { return one.second <= count_in(b, one.first); });
}

// Keeps the thriftiest choices; of too many, what they have in common. If that changes them, the new one is the last.
bool add_choice(std::vector<Spent>& choices, Spent spent) {
  for (const Spent& other : choices) {
    if (is_within(other, spent)) return false;
  }
  std::erase_if(choices, [&](const Spent& other) { return is_within(spent, other); });
  if (choices.size() == kMostChoices) {
    for (const Spent& other : choices) {
      for (auto& [spare, count] : spent) count = std::min(count, count_in(other, spare));
    }
    std::erase_if(spent, [](const auto& one) { return one.second == 0; });
    choices.clear();
  }
  choices.push_back(std::move(spent));
  return true;
}

struct Point {
  std::size_t begun = 0;            // so many of the certain operations
  std::vector<std::size_t> open{};  // those of them that have no place yet; each may be the next
  State state{};
  auto operator<=>(const Point&) const = default;
};
struct Ways {
  std::vector<Spent> choices{};
  std::vector<std::size_t> last{};  // how one of them ends
};
using Points = std::map<Point, Ways>;

class Search {
 public:
  explicit Search(std::vector<Op> all) {
    std::erase_if(all, [](const Op& op) {
      return op.outcome == Op::Outcome::kNotApplied ||
             (op.kind == Op::Kind::kGet && op.outcome != Op::Outcome::kOk);
    });
    std::stable_sort(all.begin(), all.end(),
                     [](const Op& a, const Op& b) { return a.start_us < b.start_us; });
    for (const Op& op : all) survey(op);
    for (Op& op : all) file(std::move(op));
  }

  StrictFinding run() {
    Points points;
    points[opened({})].choices.emplace_back();
    for (std::size_t placed = 0; placed < certain_.size(); ++placed) {
      Points next;
      for (const auto& [point, ways] : points) grow(point, ways, next);
      if (gave_up_ || next.size() > kMostWays) {
        return {StrictFinding::Result::kTooManyWays,
                "too many orders to try around " +
                    in_words(certain_[points.begin()->first.open.front()])};
      }
      if (next.empty()) {
        return {StrictFinding::Result::kWrong,
                explain(points.begin()->first, points.begin()->second, placed)};
      }
      points = std::move(next);
    }
    return {};
  }

 private:
  struct Uses {
    std::uint32_t puts = 0;
    std::uint32_t witnesses = 0;
    bool is_in_condition = false;
    std::int64_t seen_by_us = Op::kNever;
  };

  void survey(const Op& op) {
    has_sums_ |= op.kind == Op::Kind::kAdd;
    goes_down_ |= op.amount < 0;
    if (op.kind == Op::Kind::kPut && !only_looks(op)) ++uses_[op.value].puts;
    if (op.condition == Op::If::kCurrent) uses_[op.current].is_in_condition = true;
    if (const Value seen = witnessed_by(op)) {
      Uses& uses = uses_[seen];
      ++uses.witnesses;
      uses.seen_by_us = std::min(uses.seen_by_us, op.end_us);
    }
  }

  bool may_be_sum(const Value& value) const { return has_sums_ && number_in(value); }
  bool comes_once(const Value& value) const {
    const auto it = uses_.find(value);
    return it != uses_.end() && it->second.puts == 1 && !may_be_sum(value);
  }

  void file(Op op) {
    if (op.outcome != Op::Outcome::kUnknown) return certain_.push_back(std::move(op));
    op.fence = 0;
    if (op.kind == Op::Kind::kPut) {
      const Uses& uses = uses_.at(op.value);
      if (uses.witnesses > 0 && comes_once(op.value)) {
        op.end_us = std::max(op.start_us, uses.seen_by_us);
        return certain_.push_back(std::move(op));
      }
      if (uses.witnesses == 0 && !uses.is_in_condition && !may_be_sum(op.value)) op.value = kUnseen;
    }
    if (op.condition != Op::If::kCurrent) op.current.reset();
    if (op.current) greatest_asked_ = std::max(greatest_asked_, number_in(op.current).value_or(0));
    std::vector<Spare>& spares = op.condition == Op::If::kAlways ? always_ : only_at_[op.current];
    const auto effect = [](const Op& of) {
      return std::tuple(of.kind, of.value, of.amount, of.current_fence,
                        of.may_expire_us == Op::kNever);
    };
    auto alike = std::find_if(spares.begin(), spares.end(),
                              [&](const Spare& spare) { return effect(spare.op) == effect(op); });
    if (alike == spares.end()) alike = spares.insert(alike, {.op = op});
    alike->op.may_expire_us = std::min(alike->op.may_expire_us, op.may_expire_us);
    alike->starts_us.push_back(op.start_us);
  }

  // The model of the key. Nothing: the operation cannot have had its answer here.
  std::optional<State> after(const State& before, const Op& op) const {
    State state = before;
    if (op.outcome == Op::Outcome::kNotMet) {
      // The same value may have been written again, under a fence that nobody has told.
      const bool is_met = meets(state, op) && (state == before || comes_once(state.value));
      return is_met ? std::nullopt : std::optional(before);
    }
    if (op.kind == Op::Kind::kGet ? !has(state, op.value, op.fence) : !meets(state, op)) return {};
    if (state.witnesses > 0 && witnessed_by(op)) --state.witnesses;
    if (op.kind == Op::Kind::kGet) return state;
    if (state.witnesses > 0 || (op.fence > 0 && op.fence <= state.fence)) return {};
    State next{.fence = std::max(state.fence, op.fence)};
    if (op.kind == Op::Kind::kDelete) return next;
    next.is_fence_own = op.fence > 0;
    next.may_expire_us = op.may_expire_us;
    if (op.kind == Op::Kind::kPut) {
      next.value = op.value;
      if (comes_once(op.value)) next.witnesses = uses_.at(op.value).witnesses;
      return next;
    }
    std::int64_t sum = 0;
    if (__builtin_add_overflow(*number_in(state.value), op.amount, &sum)) return {};
    if (op.outcome == Op::Outcome::kOk && sum != op.sum) return {};
    next.value = std::to_string(sum);
    next.may_expire_us = std::min(next.may_expire_us, state.may_expire_us);
    return next;
  }

  // The latest moment for whatever comes next.
  std::int64_t horizon_of(const Point& point) const {
    std::int64_t horizon = Op::kNever;
    for (const std::size_t i : point.open) horizon = std::min(horizon, certain_[i].end_us);
    return horizon;
  }

  Point opened(Point point) const {
    while (point.begun < certain_.size() && certain_[point.begun].start_us <= horizon_of(point)) {
      point.open.push_back(point.begun++);
    }
    return point;
  }

  void place(const Point& from, const Ways& ways, std::size_t i, const State& state,
             const Spent& spent, Points& next) const {
    Point point{from.begun, from.open, state};
    std::erase(point.open, i);
    Ways& to = next[opened(std::move(point))];
    if (to.last.empty()) {
      to.last.assign(ways.last.begin() + (ways.last.size() == 6 ? 1 : 0), ways.last.end());
      to.last.push_back(i);
    }
    add_choice(to.choices, spent);
  }

  void grow(const Point& point, const Ways& ways, Points& next) {
    std::uint64_t least_fence = std::numeric_limits<std::uint64_t>::max();
    for (const std::size_t i : point.open) {
      const Op& op = certain_[i];
      if (op.fence > 0) least_fence = std::min(least_fence, op.fence);
      if (!only_looks(op)) continue;
      // What fits and changes nothing gains nothing by waiting.
      if (const auto state = after(point.state, op); state && state->fence == point.state.fence) {
        for (const Spent& spent : ways.choices) place(point, ways, i, *state, spent, next);
        return;
      }
    }
    for (const std::size_t i : point.open) {
      if (certain_[i].fence <= least_fence) make_fit(point, ways, i, next);
    }
  }

  // Whether adding to the value can bring it nearer to what `op` needs, or to what some spare write does.
  bool is_worth_adding(const State& state, const Op& op) const {
    const std::int64_t needed =
        op.kind == Op::Kind::kAdd
            ? op.sum - op.amount
            : number_in(op.kind == Op::Kind::kGet ? op.value : op.current).value_or(0);
    return goes_down_ || op.outcome == Op::Outcome::kNotMet || !state.value ||
           number_in(state.value) < std::max(needed, greatest_asked_);
  }

  // Places operation i after each series of spare writes and expiries that ends as soon as it fits.
  void make_fit(const Point& point, const Ways& ways, std::size_t i, Points& next) {
    const std::int64_t horizon = horizon_of(point);
    std::map<State, std::vector<Spent>> reached;
    std::deque<std::pair<State, Spent>> queue;
    const auto reach = [&](const State& state, Spent spent) {
      std::vector<Spent>& choices = reached[state];
      if (add_choice(choices, std::move(spent))) queue.emplace_back(state, choices.back());
      gave_up_ |= reached.size() > kMostWays;
    };
    const auto spend = [&](const State& state, const Spent& spent, const Spare& spare) {
      const std::size_t count = count_in(spent, &spare);
      if (count == spare.starts_us.size() || spare.starts_us[count] > horizon) return;
      if (spare.op.kind == Op::Kind::kAdd && !is_worth_adding(state, certain_[i])) return;
      const std::optional<State> then = after(state, spare.op);
      if (!then) return;
      Spent more = spent;
      // A condition that cannot be met twice needs no count, and so more ways are joined.
      const bool is_single =
          spare.op.current && (spare.op.current_fence > 0 || comes_once(spare.op.current));
      if (!is_single) ++more[&spare];
      reach(*then, std::move(more));
    };
    for (const Spent& spent : ways.choices) reach(point.state, spent);
    for (; !queue.empty() && !gave_up_; queue.pop_front()) {
      const auto& [state, spent] = queue.front();
      if (const std::optional<State> then = after(state, certain_[i])) {
        place(point, ways, i, *then, spent, next);
        continue;
      }
      if (state.witnesses > 0) continue;
      if (state.may_expire_us <= horizon) reach({.fence = state.fence}, spent);
      if (const auto it = only_at_.find(state.value); it != only_at_.end()) {
        for (const Spare& spare : it->second) spend(state, spent, spare);
      }
      for (const Spare& spare : always_) spend(state, spent, spare);
    }
  }

  std::string explain(const Point& point, const Ways& ways, std::size_t placed) const {
    std::string text =
        absl::StrCat("no order fits more than ", placed, " of ", certain_.size(), " operations",
                     placed > 0 ? "; one of the longest ends with" : "");
    const auto list = [&](std::size_t i) { absl::StrAppend(&text, "\n  ", in_words(certain_[i])); };
    for (const std::size_t i : ways.last) list(i);
    const State& state = point.state;
    absl::StrAppend(&text, "\nthen the key has ", shown(state.value, 0));
    if (state.fence > 0) absl::StrAppend(&text, ", and fences have reached ", state.fence);
    text += "\none of these must be next, and none can, whatever became of unknown outcomes:";
    for (const std::size_t i : point.open) list(i);
    for (std::size_t i = point.begun; state.witnesses > 0 && i < certain_.size(); ++i) {
      if (witnessed_by(certain_[i]) != state.value) continue;
      text += "\nand the value must stay for";
      list(i);
      break;
    }
    return text;
  }

  std::vector<Op> certain_;  // answered, or their values were seen; by their starts
  std::vector<Spare> always_;
  std::map<Value, std::vector<Spare>> only_at_;  // by the value that their condition asks for
  std::map<Value, Uses> uses_;
  std::int64_t greatest_asked_ = 0;  // by the condition of a spare write
  bool has_sums_ = false;
  bool goes_down_ = false;
  bool gave_up_ = false;
};

}  // namespace linear
}  // namespace

StrictFinding check_linearizable(const std::vector<StrictOperation>& operations) {
  return linear::Search(operations).run();
}

std::string in_words(const StrictOperation& op) {
  using linear::Op;
  using linear::shown;
  std::string text =
      absl::StrCat(op.start_us, "..", op.end_us, " us ", op.who, op.who.empty() ? "" : " ");
  switch (op.kind) {
    case Op::Kind::kGet:
      text += "get";
      break;
    case Op::Kind::kPut:
      text += "put " + shown(op.value, 0);
      break;
    case Op::Kind::kDelete:
      text += "delete";
      break;
    case Op::Kind::kAdd:
      absl::StrAppend(&text, "add ", op.amount);
      break;
  }
  if (op.condition == Op::If::kAbsent) text += " if absent";
  if (op.condition == Op::If::kCurrent) text += " if it has " + shown(op.current, op.current_fence);
  if (op.may_expire_us != Op::kNever) absl::StrAppend(&text, ", to last until ", op.may_expire_us);
  if (op.outcome == Op::Outcome::kNotMet) return text + " -> not met";
  if (op.outcome == Op::Outcome::kNotApplied) return text + " -> not applied";
  if (op.outcome == Op::Outcome::kUnknown) return text + " -> unknown";
  if (op.kind == Op::Kind::kGet) return text + " -> " + shown(op.value, op.fence);
  if (op.kind == Op::Kind::kAdd) return text + " -> " + shown(std::to_string(op.sum), op.fence);
  return absl::StrCat(text, " -> ok", op.fence > 0 ? absl::StrCat(" (fence ", op.fence, ")") : "");
}

}  // namespace kv::check

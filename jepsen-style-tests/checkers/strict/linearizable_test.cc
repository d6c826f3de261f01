#include "jepsen-style-tests/checkers/strict/linearizable.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace kv::check::linearizable_test {
namespace {

using Op = StrictOperation;
using Ops = std::vector<Op>;
using Value = std::optional<std::string>;
using Result = StrictFinding::Result;

Op get(Value value, std::uint64_t fence = 0) { return {.value = std::move(value), .fence = fence}; }
Op put(Value value, std::uint64_t fence = 0) {
  return {.kind = Op::Kind::kPut, .value = std::move(value), .fence = fence};
}
Op del(std::uint64_t fence = 0) { return {.kind = Op::Kind::kDelete, .fence = fence}; }
Op add(std::int64_t sum) { return {.kind = Op::Kind::kAdd, .amount = 1, .sum = sum}; }
Op when(Value current, Op op, std::uint64_t fence = 0) {
  op.condition = current ? Op::If::kCurrent : Op::If::kAbsent;
  op.current = std::move(current);
  op.current_fence = fence;
  return op;
}
Op ending(Op::Outcome outcome, Op op) {
  op.outcome = outcome;
  return op;
}
Op unknown(Op op) { return ending(Op::Outcome::kUnknown, std::move(op)); }
Op not_met(Op op) { return ending(Op::Outcome::kNotMet, std::move(op)); }

// One after another: at 0, 10, 20 ...
StrictFinding in_turn(Ops ops) {
  for (std::int64_t now = 0; Op & op : ops) {
    op.start_us = now;
    op.end_us = now + 5;
    now += 10;
  }
  return check_linearizable(ops);
}
bool fits(Ops ops) { return in_turn(std::move(ops)).result == Result::kLinearizable; }

TEST(Linearizable, ConditionsHaveOneWinnerAndFailForAReason) {
  EXPECT_TRUE(fits({when({}, put("a")), not_met(when({}, put("b"))), when("a", del()), get({})}));
  EXPECT_FALSE(fits({when({}, put("a")), when({}, put("b"))}));
  EXPECT_FALSE(fits({put("a"), when("a", put("b")), when("a", put("c"))}));
  EXPECT_FALSE(fits({put("a"), not_met(when("a", del()))}));
  EXPECT_FALSE(fits({put("a", 1), put("a", 2), when("a", del(), 1)}));
  EXPECT_TRUE(fits({put("a", 1), unknown(put("a")), not_met(when("a", del(), 1))}));
}

TEST(Linearizable, AnUnknownOutcomeTakesEffectOnceAtAnyLaterTimeOrNever) {
  EXPECT_TRUE(fits({unknown(put("a")), get({}), put("b"), get("a")}));
  EXPECT_FALSE(fits({get("a"), unknown(put("a"))}));
  EXPECT_FALSE(fits({unknown(put("a")), get("a"), get({})}));
  EXPECT_FALSE(fits({unknown(put("a")), not_met(when({}, put("b"))), get({})}));
  EXPECT_FALSE(fits({unknown(del()), put("a"), get({}), put("b"), get({})}));
  EXPECT_FALSE(fits({ending(Op::Outcome::kNotApplied, put("a")), get("a")}));
}

TEST(Linearizable, NumbersNeverRepeatAndAreMissingOnlyAfterFailures) {
  EXPECT_TRUE(fits({add(1), unknown(add(0)), add(2), add(4), get("4")}));
  EXPECT_FALSE(fits({add(1), unknown(add(0)), add(1)}));
  EXPECT_FALSE(fits({unknown(add(0)), add(2), add(4)}));
}

TEST(Linearizable, AValueExpiresOnceAndNotEarly) {
  Op lease = put("a");
  lease.may_expire_us = 20;
  EXPECT_TRUE(fits({lease, get("a"), get("a"), when({}, put("b"))}));
  EXPECT_FALSE(fits({lease, get({})}));
  EXPECT_FALSE(fits({lease, get("a"), get({}), get("a")}));
  EXPECT_FALSE(fits({lease, put("b"), get({})}));
}

TEST(Linearizable, FencesGrowAndReadsReportThem) {
  EXPECT_TRUE(fits({put("a", 3), get("a", 3), unknown(put("b")), get("b", 5), del(6)}));
  EXPECT_FALSE(fits({put("a", 3), del(5), put("b", 5)}));
  EXPECT_FALSE(fits({put("a", 3), get("a", 4)}));
  EXPECT_FALSE(fits({unknown(put("a")), get("a", 4), get("a", 5)}));
  EXPECT_FALSE(fits({unknown(put("a")), get("a", 4), put("b", 3)}));
}

TEST(Linearizable, ExplainsAStaleRead) {
  EXPECT_EQ(in_turn({put("a"), put("b"), get("a")}).why,
            R"(no order fits more than 1 of 3 operations; one of the longest ends with
  0..5 us put "a" -> ok
then the key has "a"
one of these must be next, and none can, whatever became of unknown outcomes:
  10..15 us put "b" -> ok
and the value must stay for
  20..25 us get -> "a")");
}

// A second model, as plain as can be: carries the operation out, and fills in its answer.
Op served(Op op, Value& key) {
  const bool is_met = op.kind == Op::Kind::kAdd
                          ? !key || key->front() != 'v'
                          : op.condition == Op::If::kAlways || key == op.current;
  op.outcome = is_met ? Op::Outcome::kOk : Op::Outcome::kNotMet;
  if (op.kind == Op::Kind::kGet) {
    op.value = key;
  } else if (is_met && op.kind == Op::Kind::kAdd) {
    op.sum = std::stoll(key.value_or("0")) + op.amount;
    key = std::to_string(op.sum);
  } else if (is_met) {
    key = op.value;
  }
  return op;
}

// What a right server answers to clients that overlap. A fifth of the answers is lost, and half of their requests.
Ops drawn(std::mt19937& random, std::int64_t count, bool with_fences) {
  const auto below = [&](std::uint32_t n) { return static_cast<std::int64_t>(random() % n); };
  Ops ops;
  Value key;
  Value known;
  std::uint64_t fence = 0;
  for (std::int64_t i = 0; i < count; ++i) {
    if (below(2) == 0) known = key;
    const Op fresh = put("v" + std::to_string(i));
    const Ops kinds{
        get({}),           get({}), fresh, del(), add(0), when({}, fresh), when(known, fresh),
        when(known, del())};
    Op op = kinds[random() % kinds.size()];
    const std::int64_t luck = below(10);
    if (luck > 0) op = served(op, key);
    if (with_fences && luck > 0 && op.outcome == Op::Outcome::kOk) {
      op.fence = op.kind != Op::Kind::kGet ? ++fence : key ? fence : 0;
    }
    op.start_us = 10 * i - below(luck == 1 ? 300 : 25);
    op.end_us = 10 * i + below(25);
    ops.push_back(luck < 2 ? unknown(op) : op);
  }
  return ops;
}

bool some_order_fits(const Ops& ops, const Value& key) {
  std::int64_t horizon = Op::kNever;
  for (const Op& op : ops) {
    if (op.outcome != Op::Outcome::kUnknown) horizon = std::min(horizon, op.end_us);
  }
  if (horizon == Op::kNever) return true;
  for (auto op = ops.begin(); op != ops.end(); ++op) {
    if (op->start_us > horizon) continue;
    Value then = key;
    const Op right = served(*op, then);
    if (op->outcome != Op::Outcome::kUnknown &&
        (right.outcome != op->outcome || right.value != op->value || right.sum != op->sum)) {
      continue;
    }
    Ops rest = ops;
    rest.erase(rest.begin() + (op - ops.begin()));
    if (some_order_fits(rest, then)) return true;
  }
  return false;
}

TEST(Linearizable, AgreesWithTryingAllOrders) {
  std::mt19937 random(1);
  int wrong = 0;
  for (int round = 0; round < 2000; ++round) {
    Ops ops = drawn(random, 9, false);
    Op& moved = ops[random() % ops.size()];
    moved.start_us = moved.end_us = static_cast<std::int64_t>(random() % 120);
    const bool is_right = some_order_fits(ops, {});
    wrong += is_right ? 0 : 1;
    const StrictFinding found = check_linearizable(ops);
    ASSERT_EQ(found.result, is_right ? Result::kLinearizable : Result::kWrong)
        << round << found.why;
  }
  EXPECT_GT(wrong, 200);
}

TEST(Linearizable, JudgesThousandsWithManyUnknownOutcomes) {
  std::mt19937 random(2);
  for (const bool with_fences : {true, false}) {
    Ops ops = drawn(random, 2000, with_fences);
    EXPECT_EQ(check_linearizable(ops).why, "");
    Op stale = *std::find_if(ops.begin() + 1900, ops.end(), [](const Op& op) {
      return op.kind == Op::Kind::kGet && op.outcome == Op::Outcome::kOk && op.value > "v";
    });
    stale.start_us = stale.end_us = ops.back().end_us;
    ops.push_back(stale);
    EXPECT_EQ(check_linearizable(ops).result, Result::kWrong);
  }
}

}  // namespace
}  // namespace kv::check::linearizable_test

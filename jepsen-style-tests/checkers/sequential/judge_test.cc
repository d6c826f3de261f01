#include "jepsen-style-tests/checkers/sequential/judge.h"

#include <gtest/gtest.h>

namespace kv::sequential::judge_test {
namespace {

// Tells the judge a history of one bucket, and asks which answers it would accept next.
class PlainAnswers : public testing::Test {
 protected:
  void use(const std::string& policy, std::int64_t ttl_ms = 0) {
    bucket_ = {policy, policy, ttl_ms};
  }
  void pass(std::int64_t ms) { now_ms_ += ms; }

  void did(const Operation& operation, const Answer& answer = {}) {
    EXPECT_EQ(ask(judge_, operation, answer), "") << bucket_.name;
  }
  void put(const std::string& value, std::int64_t ttl_ms = 0) {
    did({.verb = Verb::kPut, .value = value, .ttl_ms = ttl_ms});
  }
  Token read_token(const Values& values) const { return {.read_at = number_, .values = values}; }

  bool accepts(const Operation& operation, const Answer& answer = {}) {
    Judge copy = judge_;
    return ask(copy, operation, answer).empty();
  }
  bool may_read(const Values& values) { return accepts({}, {.values = values}); }
  void must_read(const Values& values) {
    EXPECT_EQ(ask(judge_, {}, {.values = {"?"}}),
              "got '?', but one server gives " + to_string(values))
        << bucket_.name;
  }
  Values codes(const Operation& operation) {
    Values accepted;
    for (const char* code : {"OK", "ABORTED", "ALREADY_EXISTS", "NOT_FOUND", "INTERNAL"})
      if (accepts(operation, {.code = code})) accepted.emplace_back(code);
    return accepted;
  }

 private:
  std::string ask(Judge& judge, Operation operation, Answer answer) {
    operation.number = ++number_;
    operation.bucket = bucket_;
    answer.sent_ms = answer.received_ms = now_ms_;
    return judge.check(operation, answer);
  }

  Judge judge_{{.clocks_ms = 10}};
  Bucket bucket_{"lww", "lww"};
  std::uint64_t number_ = 0;
  std::int64_t now_ms_ = 0;
};

Operation put_if_current(const Token& token) {
  return {.verb = Verb::kPut, .value = "9", .token = token, .condition = "if_current"};
}

TEST_F(PlainAnswers, EachPolicyCombinesPutsAndADeleteRemovesAll) {
  const std::map<std::string, Values> expected{{"lww", {"7"}},
                                               {"register", {"7"}},
                                               {"strict", {"7"}},
                                               {"max", {"12"}},
                                               {"min", {"3"}},
                                               {"custom", {"1237"}},
                                               {"siblings", {"12", "3", "7"}}};
  for (const auto& [policy, values] : expected) {
    use(policy);
    for (const char* value : {"3", "12", "7"}) put(value);
    must_read(values);
    did({.verb = Verb::kDelete});
    must_read({});
  }
}

TEST_F(PlainAnswers, ADeleteWithAStaleTokenSparesLaterPutsExceptInLww) {
  for (const std::string policy : {"siblings", "register", "max", "lww"}) {
    use(policy);
    put("1");
    const Token token = read_token({"1"});
    put("2");
    did({.verb = Verb::kDelete, .token = token});
    must_read(policy == "lww" ? Values{} : Values{"2"});
  }
}

TEST_F(PlainAnswers, APutWithATokenReplacesWhatItHasSeen) {
  use("siblings");
  put("a");
  const Token token = read_token({"a"});
  put("b");
  did({.verb = Verb::kPut, .value = "c", .token = token});
  must_read({"b", "c"});
}

TEST_F(PlainAnswers, TheFirstWriteWinsUntilItExpires) {
  use("fww");
  put("a", 100);
  EXPECT_EQ(codes({.verb = Verb::kPut}), Values{"ALREADY_EXISTS"});
  pass(200);
  EXPECT_EQ(codes({.verb = Verb::kPut}), Values{"OK"});
}

TEST_F(PlainAnswers, AModifiedValueKeepsItsExpiry) {
  put("a", 100);
  pass(60);
  Operation modify = put_if_current(read_token({"a"}));
  modify.kept_expiry_ms = 12'345;  // The judge knows the time from the put, and ignores this one.
  did(modify);
  must_read({"9"});
  pass(60);
  must_read({});
}

TEST_F(PlainAnswers, AFalseFlagIsAbsent) {
  use("flag");
  const Operation create{.verb = Verb::kPut, .value = "true", .condition = "if_absent"};
  did(create);
  EXPECT_EQ(codes(create), Values{"ALREADY_EXISTS"});
  put("false");
  EXPECT_EQ(codes(create), Values{"OK"});
}

TEST_F(PlainAnswers, IfCurrentFailsAfterAPutADeleteOrAnExpiry) {
  const Token of_nothing = read_token({});
  EXPECT_EQ(codes(put_if_current(of_nothing)), Values{"OK"});
  put("a", 100);
  EXPECT_EQ(codes(put_if_current(of_nothing)), Values{"ABORTED"});
  const Token of_a = read_token({"a"});
  EXPECT_EQ(codes(put_if_current(of_a)), Values{"OK"});
  pass(200);
  EXPECT_EQ(codes(put_if_current(of_a)), Values{"ABORTED"});
  put("b");
  const Token of_b = read_token({"b"});
  did({.verb = Verb::kDelete});
  EXPECT_EQ(codes(put_if_current(of_b)), Values{"ABORTED"});
}

TEST_F(PlainAnswers, IfCurrentFailsOnceOneSiblingHasExpired) {
  use("siblings");
  put("a");
  put("b", 100);
  const Token token = read_token({"a", "b"});
  pass(200);
  EXPECT_EQ(codes(put_if_current(token)), Values{"ABORTED"});
}

TEST_F(PlainAnswers, ACounterMayAbortADeleteOnlyAfterALaterIncrement) {
  use("counter");
  did({.verb = Verb::kAdd, .value = "5"});
  const Operation reset{.verb = Verb::kDelete, .token = read_token({"5"})};
  EXPECT_EQ(codes(reset), Values{"OK"});
  did({.verb = Verb::kAdd, .value = "-2"});
  did(reset, {.code = "ABORTED"});
  must_read({"3"});
  did(reset);
  must_read({"-2"});
}

TEST_F(PlainAnswers, AStrictAdditionReturnsTheSumAndKeepsTheExpiry) {
  use("strict");
  put("5", 100);
  EXPECT_FALSE(accepts({.verb = Verb::kAdd, .value = "2"}, {.values = {"2"}}));
  did({.verb = Verb::kAdd, .value = "2"}, {.values = {"7"}});
  pass(200);
  must_read({});
}

TEST_F(PlainAnswers, EitherResultIsRightOnlyCloseToAnExpiry) {
  use("register", 100);
  put("old", 5000);
  put("new");
  pass(89);
  must_read({"new"});
  pass(11);
  EXPECT_TRUE(may_read({"new"}) && may_read({}));
  pass(11);
  must_read({});
}

TEST_F(PlainAnswers, ARejectionChangesNothingButAnUnknownOutcomeMay) {
  put("a");
  did({.verb = Verb::kPut, .value = "b"}, {.code = "UNAVAILABLE"});
  must_read({"a"});
  did({.verb = Verb::kPut, .value = "c"}, {.code = "DEADLINE_EXCEEDED", .is_unknown = true});
  EXPECT_TRUE(may_read({"a"}) && may_read({"c"}));
  EXPECT_FALSE(may_read({}));
}

TEST_F(PlainAnswers, AMapIsListedAndClearedByPath) {
  use("map");
  const Row city{{"k", {"address", "city"}, "register"}, {"Rome"}};
  const Row logins{{"k", {"logins"}, "counter"}, {"2"}};
  did({.verb = Verb::kPut, .address = city.address, .value = "Rome"});
  for (int i = 0; i < 2; ++i) did({.verb = Verb::kAdd, .address = logins.address, .value = "1"});
  const Operation list{.verb = Verb::kList, .address = {"k"}};
  EXPECT_TRUE(accepts(list, {.rows = {city, logins}}));
  EXPECT_FALSE(accepts(list, {.rows = {logins}}));
  did({.verb = Verb::kClear, .address = {"k", {"address"}}});
  EXPECT_FALSE(accepts(list, {.rows = {city, logins}}));
  EXPECT_TRUE(accepts(list, {.rows = {logins}}));
}

TEST_F(PlainAnswers, AScanHasEachKeyOnceAndInOrder) {
  const Row a{{"a"}, {"1"}}, b{{"b"}, {"1"}}, c{{"c"}, {"1"}};
  for (const Row& row : {a, b, c}) did({.verb = Verb::kPut, .address = row.address, .value = "1"});
  const Operation scan{.verb = Verb::kScan, .limit = 2};
  EXPECT_TRUE(accepts(scan, {.rows = {a, b}}));
  for (const auto& rows : std::vector<std::vector<Row>>{{a}, {a, a}, {b, a}, {a, c}, {a, b, c}})
    EXPECT_FALSE(accepts(scan, {.rows = rows}));
}

TEST_F(PlainAnswers, AReverseScanBeginsWithTheLastKey) {
  const Row a{{"a"}, {"1"}}, b{{"b"}, {"1"}}, c{{"c"}, {"1"}};
  for (const Row& row : {a, b, c}) did({.verb = Verb::kPut, .address = row.address, .value = "1"});
  const Operation scan{.verb = Verb::kScan, .limit = 2, .is_reverse = true};
  EXPECT_TRUE(accepts(scan, {.rows = {c, b}}));
  for (const auto& rows : std::vector<std::vector<Row>>{{c}, {a, b}, {b, a}, {b, c}, {c, a}})
    EXPECT_FALSE(accepts(scan, {.rows = rows}));
}

TEST_F(PlainAnswers, ATouchRenewsAValueAndOnlyAStrictOneInvalidatesTokens) {
  const Operation touch{.verb = Verb::kTouch, .ttl_ms = 300};
  for (const std::string policy : {"lww", "strict"}) {
    use(policy);
    put("a", 100);
    const Token token = read_token({"a"});
    did(touch);
    pass(200);
    must_read({"a"});
    EXPECT_EQ(codes(put_if_current(token)), Values{policy == "lww" ? "OK" : "ABORTED"});
    pass(200);
    EXPECT_EQ(codes(touch), Values{"NOT_FOUND"});
  }
}

TEST_F(PlainAnswers, ADeleteIfExistsNeedsAValue) {
  const Operation remove{.verb = Verb::kDelete, .condition = "if_exists"};
  put("a");
  EXPECT_EQ(codes(remove), Values{"OK"});
  did(remove);
  EXPECT_EQ(codes(remove), Values{"NOT_FOUND"});
}

TEST_F(PlainAnswers, AWindowBeginsWithTheFirstWriteAndEndsAsAWhole) {
  for (const std::string policy : {"counter", "max"}) {
    use(policy, 100);
    const Verb verb = policy == "max" ? Verb::kPut : Verb::kAdd;
    did({.verb = verb, .value = "5"});
    pass(60);
    did({.verb = verb, .value = "2", .ttl_ms = 5000});
    must_read({policy == "max" ? "5" : "7"});
    pass(40);
    EXPECT_FALSE(may_read({"2"}));
    pass(20);
    did({.verb = verb, .value = "1"});
    must_read({"1"});
  }
}

TEST_F(PlainAnswers, ASetKnowsItsSizeAndItsElements) {
  use("set");
  const Address x{.key = "k", .element = "x"}, y{.key = "k", .element = "y"};
  did({.verb = Verb::kPut, .address = x});
  did({.verb = Verb::kPut, .address = y, .ttl_ms = 100});
  pass(200);
  for (const std::string size : {"0", "1", "2"})
    EXPECT_EQ(accepts({.verb = Verb::kSize, .address = {"k"}}, {.values = {size}}), size == "1");
  EXPECT_FALSE(accepts({.verb = Verb::kHas, .address = x}));
  EXPECT_TRUE(accepts({.verb = Verb::kHas, .address = y}));
}

TEST_F(PlainAnswers, KeysOutliveANewTtlOfTheirBucketButNotItsDeletion) {
  put("a");
  use("lww", 100);
  did({.verb = Verb::kSetBucketTtl});
  pass(200);
  must_read({"a"});
  did({.verb = Verb::kDeleteBucket});
  did({.verb = Verb::kCreateBucket});
  must_read({});
}

}  // namespace
}  // namespace kv::sequential::judge_test

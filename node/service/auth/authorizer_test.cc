#include "node/service/auth/authorizer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <latch>

#include "absl/strings/escaping.h"
#include "node/service/auth/permissions.h"
#include "node/service/auth/testing/users.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::auth::authorizer_test {
namespace {

using Code = absl::StatusCode;
using Verdict = PasswordChecks::Verdict;

TEST(Permissions, EveryKeyOfARangeBeginsWithItsPrefix) {
  const std::vector<std::string> keys = {"",    "a",     "a:", "a:1", "a:2",  "a;",
                                         "a;0", "a\xff", "b",  "c",   "\xff", "\xff\xff"};
  for (const std::string& start : keys)
    for (const std::string& end : keys)
      for (const std::string& key : keys)
        EXPECT_TRUE(key < start || (!end.empty() && key >= end) ||
                    key.starts_with(prefix_of_range(start, end)))
            << start << " " << key << " " << end;
  EXPECT_EQ(prefix_of_range("a:1", "a;"), "a:");
  EXPECT_EQ(prefix_of_range("a:1", "a:5"), "a:");
}

TEST(Rate, TakesThoseOfASecondAtOnceAndNamesTheWaitForTheNext) {
  Rate rate(10);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(rate.take(1, {}), 0U);
  EXPECT_EQ(rate.take(1, {}), 100U);
  EXPECT_EQ(rate.take(1, after_ms({}, 99)), 1U);
  EXPECT_EQ(rate.take(1, after_ms({}, 100)), 0U);
  EXPECT_EQ(rate.take(50, after_ms({}, 60'000)), 0U);
  EXPECT_EQ(rate.take(1, after_ms({}, 60'000)), 4100U);
}

TEST(Rate, TimeIsPaidForByLaterRequests) {
  EXPECT_EQ(requests_for_time(1000, 10), 0U);
  EXPECT_EQ(requests_for_time(4000, 10), 30U);
  EXPECT_EQ(requests_for_time(1'000'000, 10), 600U) << "a minute's worth";
  Rate rate(10);
  EXPECT_EQ(rate.take(1, {}), 0U);
  rate.charge_for_time(30, {});
  EXPECT_EQ(rate.take(1, {}), 2200U);
  EXPECT_EQ(rate.wait_for_time_ms({}), 2000U);
  EXPECT_EQ(rate.take(1, after_ms({}, 2200)), 0U);
  EXPECT_EQ(rate.wait_for_time_ms(after_ms({}, 2200)), 0U);
}

TEST(Password, HasItsOwnSaltAndNoOtherIsRight) {
  const std::string hash = hash_password("secret");
  EXPECT_NE(hash, hash_password("secret"));
  EXPECT_EQ(is_password_of(hash, "secret"), true);
  EXPECT_EQ(is_password_of(hash, "Secret"), false);
  EXPECT_EQ(is_password_of("", ""), false);
  EXPECT_NE(fingerprint({"ab", "c"}), fingerprint({"a", "bc"}));
}

// With a clock that the test moves. The right password is "secret", and checking it takes no time.
class PasswordQueue : public testing::Test {
 protected:
  using Checks = PasswordChecks;

  std::future<Verdict> ask(const char* host, const std::string& name, const std::string& password,
                           Instant deadline = {}) {
    const auto verdict = std::make_shared<std::promise<Verdict>>();
    auto given = verdict->get_future();
    checks_.check({host, name, "secret", password, true, deadline},
                  [verdict](Verdict one) { verdict->set_value(one); });
    return given;
  }
  std::future<Verdict> guess() { return ask("guesser", "ada", std::to_string(++guesses_)); }
  void use_up_places() {
    for (std::size_t i = 0; i < Checks::kPlacesOfHost; ++i)
      ASSERT_EQ(guess().get(), Verdict::kWrong);
  }
  // Machines take turns, so it would have had its own before another one has had two.
  bool waits(const std::future<Verdict>& verdict) {
    for (int i = 0; i < 2; ++i) EXPECT_EQ(ask("other", "ada", "secret").get(), Verdict::kRight);
    return verdict.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  }
  void hold_thread() {
    checks_.hash("x", "", [this](const std::string&) {
      is_held_.count_down();
      may_begin_.wait();
    });
    is_held_.wait();
  }

  std::atomic<std::int64_t> ms_{1};
  int guesses_ = 0;
  std::latch is_held_{1};
  std::latch may_begin_{1};
  Checks checks_{[this] { return after_ms(Instant{}, ms_); }};
};

TEST_F(PasswordQueue, RightPasswordsOfOneMachineWaitForTheirTurnUpToItsBound) {
  hold_thread();
  std::vector<std::future<Verdict>> verdicts;
  verdicts.reserve(Checks::kMostAttemptsOfHost + 1);
  for (std::size_t i = 0; i < Checks::kMostJobsOfHost; ++i)
    verdicts.push_back(ask("one", std::to_string(i), "secret"));
  EXPECT_EQ(ask("one", "one too many", "secret").get(), Verdict::kBusy);
  while (verdicts.size() < Checks::kMostAttemptsOfHost)
    verdicts.push_back(ask("one", "0", "secret"));
  EXPECT_EQ(ask("one", "0", "secret").get(), Verdict::kBusy);
  verdicts.push_back(ask("two", "0", "secret"));
  ms_ += 60'000;
  may_begin_.count_down();
  for (auto& verdict : verdicts) ASSERT_EQ(verdict.get(), Verdict::kRight);
  EXPECT_EQ(ask("one", "one too many", "secret").get(), Verdict::kRight);
}

TEST_F(PasswordQueue, ARightPasswordBehindOutdatedOnesWaitsForAPlace) {
  use_up_places();
  auto outdated = guess();
  auto right = ask("guesser", "bo", "secret");
  EXPECT_TRUE(waits(outdated));
  ms_ += Checks::kWrongMs;
  EXPECT_EQ(outdated.get(), Verdict::kWrong);
  EXPECT_TRUE(waits(right));
  ms_ += Checks::kWrongMs;
  EXPECT_EQ(right.get(), Verdict::kRight);
}

TEST_F(PasswordQueue, AMachineThatGuessesGetsOneCheckASecondAndThenFewer) {
  use_up_places();
  for (std::size_t i = Checks::kPlacesOfHost; i <= Checks::kMostMistakes; ++i) {
    auto next = guess();
    ASSERT_TRUE(waits(next));
    ms_ += Checks::kWrongMs;
    ASSERT_EQ(next.get(), Verdict::kWrong);
  }
  auto right = ask("guesser", "ada", "secret");
  ms_ += Checks::kHoldMs - 1;
  EXPECT_TRUE(waits(right)) << "rejections come slowly, too";
  ms_ += 100;
  EXPECT_EQ(right.get(), Verdict::kBusy);
  ms_ += Checks::kGuessMs - Checks::kHoldMs;
  EXPECT_EQ(guess().get(), Verdict::kWrong);
  EXPECT_TRUE(waits(guess()));
  ms_ += 60'000;
  EXPECT_EQ(ask("guesser", "ada", "secret").get(), Verdict::kRight) << "a pause makes up for it";
}

TEST_F(PasswordQueue, GuessesThatComeAtOnceGetNoMoreChecks) {
  hold_thread();
  std::vector<std::future<Verdict>> verdicts(2000);
  for (auto& verdict : verdicts) verdict = guess();
  may_begin_.count_down();
  for (std::size_t i = 0; i < Checks::kPlacesOfHost; ++i)
    EXPECT_EQ(verdicts[i].get(), Verdict::kWrong);
  EXPECT_TRUE(waits(verdicts[Checks::kPlacesOfHost]));
  checks_.stop();
  for (std::size_t i = Checks::kPlacesOfHost; i < verdicts.size(); ++i)
    ASSERT_EQ(verdicts[i].get(), Verdict::kBusy);
}

TEST_F(PasswordQueue, ACallIsAnsweredByItsDeadlineAndTheCheckGoesOn) {
  use_up_places();
  auto hurried = ask("guesser", "ada", "secret", after_ms(Instant{}, ms_ + 100));
  auto patient = ask("guesser", "ada", "secret");
  ms_ += 100;
  EXPECT_EQ(hurried.get(), Verdict::kBusy);
  ms_ += Checks::kWrongMs;
  EXPECT_EQ(patient.get(), Verdict::kRight);
}

TEST(PasswordChecks, APasswordIsHashedOnceAndRememberedForTheMachinesThatGaveIt) {
  std::latch logged_in(101);
  PasswordChecks checks;
  for (int i = 0; i < 101; ++i)
    checks.check({i < 100 ? "one" : "two", "ada", kHashOfSecret, "secret"}, [&](Verdict verdict) {
      EXPECT_EQ(verdict, Verdict::kRight);
      logged_in.count_down();
    });
  logged_in.wait();
  EXPECT_EQ(checks.hashed(), 1U);
  EXPECT_EQ(checks.remembered({"one", "ada", kHashOfSecret, "secret"}), Verdict::kRight);
  EXPECT_EQ(checks.remembered({"guesser", "ada", kHashOfSecret, "secret"}), std::nullopt);
  EXPECT_EQ(checks.remembered({"one", "ada", "changed", "secret"}), std::nullopt);
}

Caller caller_named(const std::string& name) {
  v1::User user;
  user.set_name(name);
  return {std::make_shared<Account>(Account{user}), "here"};
}

TEST(Audit, CountsTheRefusalsThatItLeavesOut) {
  Audit audit;
  testing::internal::CaptureStderr();
  for (int i = 0; i < 1000; ++i)
    audit.refused(caller_named("ada"), Audit::Kind::kRequest, std::to_string(i / 2));
  audit.tick({});
  const std::string lines = testing::internal::GetCapturedStderr();
  EXPECT_EQ(std::count(lines.begin(), lines.end(), '\n'), 101);
  EXPECT_THAT(lines,
              testing::HasSubstr("audit: 900 more rejections in the last minute: requests of ada"));
  EXPECT_EQ(audit.left_out(), 900U);
}

struct GuardedNode {
  explicit GuardedNode(const Authorizer::Options& options, std::size_t nodes = 1)
      : shards(nodes), authorizer(shards.shards(), shards.ring(), NodeIndex{0}, options) {}

  // `login`: "name:password", or empty.
  Code admit(const tls::Origin& origin, const std::string& login,
             Permission::Kind kind = Permission::Kind::kAnyUser) {
    const auto code = std::make_shared<std::promise<int>>();
    auto answered = code->get_future();
    authorizer.admit(
        origin, login.empty() ? "" : "Basic " + absl::Base64Escape(login), {kind},
        [code](const Caller&, const v1::Failure& why) { code->set_value(why.code()); });
    return static_cast<Code>(answered.get());
  }
  Code set(const v1::SetUserRequest& request) { return as_admin(authorizer, set_user, request); }

  ShardsInMemory shards;
  Authorizer authorizer;
};

TEST(Authorizer, TakesPasswordsWhereNobodyListensAndCertificatesOfUsers) {
  std::atomic<bool> plain{false};
  GuardedNode node({.has_tls = true, .plain_passwords = [&] { return plain.load(); }});
  EXPECT_EQ(node.admit({.is_tls = true}, "ada:secret"), Code::kUnauthenticated) << "no users";
  ASSERT_EQ(node.set(user_with("ada", "")), Code::kOk);
  EXPECT_EQ(node.admit({}, "", Permission::Kind::kAdmin), Code::kOk);
  EXPECT_EQ(node.admit({.common_name = "bo"}, ""), Code::kOk);
  ASSERT_EQ(require_login(node.authorizer), Code::kOk);
  EXPECT_EQ(node.admit({}, ""), Code::kUnauthenticated);
  EXPECT_EQ(node.admit({.common_name = "bo"}, ""), Code::kUnauthenticated);
  EXPECT_EQ(node.admit({.common_name = "ada"}, "", Permission::Kind::kAdmin),
            Code::kPermissionDenied);
  EXPECT_EQ(node.admit({.common_name = "node"}, "", Permission::Kind::kAdmin), Code::kOk);
  EXPECT_EQ(node.admit({.is_tls = true}, "ada:secret"), Code::kOk);
  EXPECT_EQ(node.admit({.is_loopback = true}, "ada:secret"), Code::kOk);
  EXPECT_EQ(node.admit({}, "ada:secret"), Code::kUnauthenticated);
  plain = true;
  EXPECT_EQ(node.admit({}, "ada:secret"), Code::kOk);
  EXPECT_EQ(node.authorizer.passwords().hashed(), 1U);
  for (const char* wrong : {"ada:", "bo:secret", "node:", "ada"})
    EXPECT_EQ(node.admit({}, wrong), Code::kUnauthenticated) << wrong;
  EXPECT_EQ(node.authorizer.passwords().hashed(), 4U) << "a wrong name costs as much";
}

TEST(Authorizer, AFloodOfRejectionsHidesNoWrongPasswordAndNoOtherUser) {
  GuardedNode node({.has_tls = true});
  for (const char* name : {"ada", "bo"}) ASSERT_EQ(node.set(user_with(name, "")), Code::kOk);
  testing::internal::CaptureStderr();
  const auto read = [&](const char* name, int key) {
    node.authorizer.check_permission(caller_named(name),
                                     {Permission::Kind::kKey, "default", std::to_string(key)});
  };
  for (int key = 0; key < 1000; ++key) read("ada", key);
  read("bo", 0);
  for (const char* login : {"ada:wrong", "bo:wrong"})
    node.admit({.address = "there:1", .is_tls = true}, login);
  const std::string lines = testing::internal::GetCapturedStderr();
  for (const char* line :
       {"bo at here: rejected: bo may not read", "ada at there: rejected: wrong name or password",
        "bo at there: rejected: wrong name or password"})
    EXPECT_THAT(lines, testing::HasSubstr(line));
  EXPECT_LT(std::count(lines.begin(), lines.end(), '\n'), 220)
      << "a minute may have ended meanwhile";
}

TEST(Authorizer, WhoIsRemovedIsNotTakenForAClientWithoutALogin) {
  GuardedNode node({});
  EXPECT_EQ(node.admit({}, "of:a-proxy"), Code::kOk);
  ASSERT_EQ(node.set(user_with("ada", "")), Code::kOk);
  ASSERT_EQ(remove_named(node.authorizer, "ada"), Code::kOk);
  EXPECT_EQ(node.admit({.common_name = "ada"}, ""), Code::kUnauthenticated);
  EXPECT_EQ(node.admit({.is_tls = true}, "ada:secret"), Code::kUnauthenticated);
  EXPECT_FALSE(node.authorizer.is_open());
}

TEST(Authorizer, AnEmptyNodeRefusesUntilItKnowsUnlessItsSettingsRuleLoginsOut) {
  GuardedNode secured({.has_tls = true}, 3);
  EXPECT_EQ(secured.admit({}, ""), Code::kUnavailable);
  EXPECT_EQ(secured.admit({.is_tls = true}, "ada:secret"), Code::kUnavailable);
  EXPECT_EQ(secured.admit({}, "", Permission::Kind::kStatus), Code::kOk);
  secured.shards.set_all_peers_up();
  EXPECT_EQ(secured.admit({}, ""), Code::kOk);

  GuardedNode open({}, 3);
  EXPECT_EQ(open.admit({}, ""), Code::kOk);
  EXPECT_EQ(require_login(open.authorizer), Code::kFailedPrecondition);
}

TEST(UserAdmin, BadRequestsChangeNothingAndTheLastAdminStays) {
  GuardedNode node({.plain_passwords = [] { return true; }});
  ASSERT_EQ(node.set(user_with("root", "admin")), Code::kOk);
  ASSERT_EQ(require_login(node.authorizer), Code::kOk);
  const std::uint64_t changes = node.authorizer.catalog().changes();
  for (const char* name : {"", "node", "a:b", "a/b"})
    EXPECT_EQ(node.set(user_with(name, "")), Code::kInvalidArgument) << name;
  EXPECT_EQ(node.set(user_with("ada", "r=no!")), Code::kInvalidArgument);
  v1::SetUserRequest root = user_with("root", "admin");
  root.set_password("");
  EXPECT_EQ(node.set(root), Code::kInvalidArgument);
  root.set_password_hash("scrypt$14$8$1$00$00");
  EXPECT_EQ(node.set(root), Code::kInvalidArgument);
  root.set_no_password(true);
  EXPECT_EQ(node.set(root), Code::kFailedPrecondition);
  root.set_mode(v1::SetUserRequest::ADD);
  EXPECT_EQ(node.set(root), Code::kAlreadyExists);
  EXPECT_EQ(node.set(user_with("root", "w=*")), Code::kFailedPrecondition);
  EXPECT_EQ(remove_named(node.authorizer, "root"), Code::kFailedPrecondition);
  EXPECT_EQ(remove_named(node.authorizer, "ada"), Code::kNotFound);
  const auto without_login = [](Authorizer& authorizer, const Caller&, const auto&... rest) {
    set_user(authorizer, {}, rest...);
  };
  EXPECT_EQ(as_admin(node.authorizer, without_login, user_with("bo", "admin")),
            Code::kUnauthenticated);
  EXPECT_EQ(node.authorizer.catalog().changes(), changes);
  ASSERT_EQ(node.set(user_with("next", "admin")), Code::kOk);
  EXPECT_EQ(remove_named(node.authorizer, "root"), Code::kOk);
}

TEST(UserAdmin, ChannelsNeedTheVotedFormatAndOutlastOtherChanges) {
  std::atomic<std::uint32_t> format{1};
  GuardedNode node({.voted_format = [&] { return format.load(); }});
  const auto ada = [&] {
    EXPECT_EQ(node.admit({}, ""), Code::kOk);  // waits until the users are read
    return in_words(node.authorizer.user_cache().get()->find("ada")->user.permissions());
  };
  ASSERT_EQ(node.set(user_with("ada", "r=redis0")), Code::kOk);
  for (const char* words : {"w=redis0 c=a:*", "w=redis0 c="})
    EXPECT_EQ(node.set(user_with("ada", words)), Code::kFailedPrecondition);
  EXPECT_EQ(ada(), "read redis0");
  format = 2;
  v1::SetUserRequest change;
  change.set_name("ada");
  change.mutable_channels()->add_patterns("a:*");
  ASSERT_EQ(node.set(change), Code::kOk);
  v1::SetUserRequest others = user_with("ada", "w=redis0");
  others.clear_pubsub();
  ASSERT_EQ(node.set(others), Code::kOk);
  EXPECT_EQ(ada(), "write redis0, channel a:*");

  for (const std::size_t bytes : {0U, 257U}) {
    change.mutable_channels()->set_patterns(0, std::string(bytes, 'x'));
    EXPECT_EQ(node.set(change), Code::kInvalidArgument);
  }
  change.clear_channels();
  for (int i = 0; i < 257; ++i) change.mutable_channels()->add_patterns("x");
  EXPECT_EQ(node.set(change), Code::kInvalidArgument);
  change.set_default_channels(false);
  EXPECT_EQ(node.set(change), Code::kInvalidArgument);
  change.set_default_channels(true);
  ASSERT_EQ(node.set(change), Code::kOk);
  EXPECT_EQ(ada(), "write redis0");
}

TEST(UserAdmin, BesideAnOlderNodeRightsCanBeTakenButNoUsersMade) {
  std::atomic<bool> is_mixed{false};
  GuardedNode node({.has_tls = true, .older_member = [&] { return is_mixed ? "n2" : ""; }});
  ASSERT_EQ(node.set(user_with("ada", "w=*")), Code::kOk);
  is_mixed = true;
  EXPECT_EQ(node.set(user_with("bo", "")), Code::kFailedPrecondition);
  EXPECT_EQ(require_login(node.authorizer), Code::kFailedPrecondition);
  EXPECT_EQ(node.set(user_with("ada", "")), Code::kOk);
}

}  // namespace
}  // namespace kv::auth::authorizer_test

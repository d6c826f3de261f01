// Histories of a bank and of claims that the checkers must accept, and others that they must reject.
#include "jepsen-style-tests/workloads/invariants.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "jepsen-style-tests/checkers/redis/one_server.h"
#include "jepsen-style-tests/checkers/testing/story.h"
#include "jepsen-style-tests/workloads/commands.h"

namespace kv::check::invariants_test {
namespace {

class InvariantStory : public testing::Test {
 protected:
  explicit InvariantStory(const std::string& policy) {
    history_.setup = {.nodes = {"n1", "n2", "n3"}, .replicas = 3, .policies = {{"redis0", policy}}};
    history_.operations.reserve(500);
  }

  // An empty answer stands for an unknown outcome.
  Operation& request(const std::string& text, const std::string& answer) {
    return history_.operations.emplace_back(
        Operation{.kind = Kind::kCommand,
                  .node = "n1",
                  .bucket = "redis0",
                  .key = "k",
                  .value = text,
                  .start_us = 100,
                  .outcome = answer.empty() ? Outcome::kUnknown : Outcome::kOk,
                  .values = {answer}});
  }

  void add_regions() { history_.setup.regions = {{"n1", "eu"}, {"n2", "eu"}, {"n3", "us"}}; }

  Verdict judge() const {
    Verdict verdict;
    check_invariants(history_, by_key(history_), verdict);
    return verdict;
  }

  history::History history_;
};

// A state is written as "[accounts] [coins] [coins] [journal]".
class Bank : public InvariantStory {
 protected:
  static constexpr char kReads[] = "MGET a b, LRANGE x 0 -1, LRANGE y 0 -1, LRANGE journal 0 -1";
  static constexpr char kPay[] = "INCRBY a -5, INCRBY b 5";
  static constexpr char kMove[] = "LMOVE x y LEFT RIGHT";

  Bank() : InvariantStory("bank") {}

  Operation& transfer(int id, const std::string& writes, const std::string& state = "") {
    return request(absl::StrCat("EVAL: ", writes, ", RPUSH journal ", id, ", ", kReads),
                   state.empty() ? "" : absl::StrCat("[1 ", state, "]"));
  }
  Operation& audit(const std::string& state) {
    Operation& op = request(absl::StrCat("MULTI: ", kReads), absl::StrCat("[", state, "]"));
    op.kind = Kind::kQuery;
    op.level = Level::kOne;
    return op;
  }
};

TEST_F(Bank, AcceptsWhatOneServerAnswersToTheWorkload) {
  OneServer server;
  const auto execute = [&](const std::string& text) -> Operation& {
    std::vector<std::string> answers;
    for (const workload::Command& command : workload::commands_to_send(text))
      if (command.size() > 1) answers.push_back(server.run(command, {}));
    return request(text, absl::StrCat("[", absl::StrJoin(answers, " "), "]"));
  };
  for (std::uint64_t id = 1; id <= 100; ++id) execute(workload::make_transfer("k", id, id, false));
  execute(workload::make_audit("k")).final = true;
  EXPECT_TRUE(is_good(judge()));
  server.run({"INCR", "k-sum2"}, {});
  execute(workload::make_audit("k"));
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
}

TEST_F(Bank, RejectsEveryPartOfATransferEvenWhereWritesMerge) {
  add_regions();
  transfer(1, kPay);
  audit("[nil nil] [] [] []");
  audit("[-5 5] [] [] [1]");
  EXPECT_TRUE(is_good(judge()));
  for (const char* state :
       {"[-5 nil] [] [] [1]", "[-5 5] [] [] []", "[nil nil] [] [] [1]", "[-10 10] [] [] [1 1]"}) {
    history_.operations.pop_back();
    audit(state);
    EXPECT_TRUE(is_only(judge(), Demand::kWhole)) << state;
  }
}

TEST_F(Bank, JudgesReadsOfTheAccountsOrTheJournalAlone) {
  add_regions();
  transfer(1, kPay, "[-5 5] [] [] [1]");
  transfer(2, "RPUSH x 2", "[-5 5] [2] [] [1 2]");
  Operation& accounts = request("MGET a b", "[-5 5]");
  Operation& journal = request("LRANGE journal 0 -1", "[1 2]");
  EXPECT_TRUE(is_good(judge()));
  accounts.values = {"[-5 nil]"};
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
  journal.values = {"[2]"};
  EXPECT_TRUE(judge().has(Demand::kAfterItsCauses));
}

TEST_F(Bank, AMergeMayDoubleACoinButNotLoseIt) {
  transfer(1, "RPUSH x 1");
  transfer(2, kMove);
  Operation& second = transfer(3, kMove);
  audit("[nil nil] [] [1 1] [1 2 3]");
  EXPECT_TRUE(is_only(judge(), Demand::kSerial));
  second.level = Level::kOne;
  EXPECT_TRUE(is_good(judge()));
  audit("[nil nil] [] [] [1 2]");
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
}

TEST_F(Bank, OnlyAMergeMayLoseTheUpdateOfAScript) {
  transfer(1, "ADJUST a -5, ADJUST b 5");
  transfer(2, "ADJUST a -7, ADJUST b 7");
  audit("[-7 7] [] [] [1 2]");
  EXPECT_TRUE(is_only(judge(), Demand::kSerial));
  history_.setup.nemeses = {"members"};
  EXPECT_TRUE(is_good(judge()));
}

TEST_F(Bank, ATransferIsVisibleOnlyAfterThoseThatItSaw) {
  add_regions();
  transfer(1, kPay, "[-5 5] [] [] [1]");
  transfer(2, kPay, "[-5 5] [] [] [2]");
  transfer(3, kPay, "[-10 10] [] [] [1 3]");
  audit("[-10 10] [] [] [1 3]");
  EXPECT_TRUE(is_good(judge()));
  audit("[-10 10] [] [] [2 3]");
  EXPECT_TRUE(is_only(judge(), Demand::kAfterItsCauses));
}

TEST_F(Bank, OnlyReadersAtOneMaySeeWhatIsRolledBack) {
  transfer(1, kPay);
  Operation& reader = audit("[-5 5] [] [] [1]");
  audit("[nil nil] [] [] []").final = true;
  EXPECT_TRUE(is_good(judge()));
  reader.level = Level::kQuorum;
  EXPECT_TRUE(is_only(judge(), Demand::kSerial));
}

TEST_F(Bank, AnUnansweredTransferMustNotAppearBeforeOneThatMissedIt) {
  transfer(1, kPay);
  transfer(2, kPay, "[-5 5] [] [] [2]");
  audit("[-10 10] [] [] [1 2]").final = true;
  EXPECT_TRUE(is_only(judge(), Demand::kSerial));
}

TEST_F(Bank, OnlyARecentlyLostDiskExcusesALostTransfer) {
  transfer(1, kPay, "[-5 5] [] [] [1]").level = Level::kOne;
  audit("[nil nil] [] [] []").final = true;
  EXPECT_TRUE(is_only(judge(), Demand::kNothingLost));
  history_.disk_losses.push_back({.at_us = 10, .node = "n1"});
  EXPECT_TRUE(is_good(judge()));
  history_.rests.push_back({.at_us = 20, .converged = true});
  EXPECT_TRUE(is_only(judge(), Demand::kNothingLost));
}

TEST_F(Bank, RejectsTransfersThatWereNeverSentOrWereRejected) {
  audit("[-5 5] [] [] [1]");
  EXPECT_TRUE(is_only(judge(), Demand::kNoPhantom));
  transfer(1, kPay).outcome = Outcome::kNotApplied;
  EXPECT_TRUE(is_only(judge(), Demand::kNotApplied));
}

TEST_F(Bank, RejectsAnAnswerThatIsNoStateOfABank) {
  audit("[x 5] [] [] []");
  EXPECT_TRUE(is_only(judge(), Demand::kNoPhantom));
}

TEST_F(Bank, AnUpgradeExcusesReadersAtOneUntilItEnds) {
  history_.faults.push_back({.end_us = 200, .name = history::kUpgradeToWholeCommands});
  transfer(1, kPay);
  Operation& reader = audit("[-5 nil] [] [] [1]");
  EXPECT_TRUE(is_good(judge()));
  reader.start_us = 300;
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
}

TEST_F(Bank, AnUpgradeExcusesWhatAWriterSeesOnlyWithRegions) {
  history_.faults.push_back({.end_us = 200, .name = history::kUpgradeToWholeCommands});
  transfer(1, kPay);
  Operation& writer = transfer(2, kPay, "[-10 5] [] [] [1 2]");
  writer.level = Level::kOne;
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
  add_regions();
  EXPECT_TRUE(is_good(judge()));
  writer.start_us = 300;
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
}

TEST_F(Bank, AnUpgradeExcusesNeitherQuorumNorAWrongJournal) {
  history_.faults.push_back({.end_us = 200, .name = history::kUpgradeToWholeCommands});
  add_regions();
  Operation& first = transfer(1, kPay);
  Operation& reader = audit("[-5 nil] [] [] [1]");
  reader.level = Level::kQuorum;
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
  reader.level = Level::kLocal;
  EXPECT_TRUE(is_good(judge()));
  first.outcome = Outcome::kNotApplied;
  EXPECT_TRUE(is_only(judge(), Demand::kNotApplied));
  reader.values = {"[[-5 nil] [] [] [7]]"};
  EXPECT_TRUE(is_only(judge(), Demand::kNoPhantom));
}

TEST_F(Bank, AnUpgradeFromWholeCommandsExcusesNothing) {
  history_.faults.push_back({.end_us = 200, .name = history::kLaterUpgrade});
  transfer(1, kPay);
  audit("[-5 nil] [] [] [1]");
  EXPECT_TRUE(is_only(judge(), Demand::kWhole));
}

class Claims : public InvariantStory {
 protected:
  Claims() : InvariantStory("claims") {}
};

TEST_F(Claims, NothingIsGrantedTwiceAboveOne) {
  for (const auto& [text, answer] :
       {std::pair("INCR n", "1"), std::pair("LPOP q", "1"), std::pair("SET l 1 NX", "OK")}) {
    request(text, answer);
    Operation& second = request(text, answer);
    EXPECT_TRUE(is_only(judge(), Demand::kGrantedOnce)) << text;
    second.level = Level::kOne;
    EXPECT_TRUE(is_good(judge())) << text;
  }
}

TEST_F(Claims, AnswersThatGrantNothingMayRepeat) {
  for (int i = 0; i < 2; ++i) {
    request("LPOP q", "nil");
    request("SET l 1 NX", "nil");
    request("RPUSH q 7", "1");
    request("INCR n", "");
  }
  EXPECT_TRUE(is_good(judge()));
}

TEST_F(Claims, EachRegionGrantsByItselfUnlessTheDatabaseIsPinned) {
  add_regions();
  request("INCR n", "1").level = Level::kLocal;
  Operation& second = request("INCR n", "1");
  second.level = Level::kLocal;
  second.node = "n2";
  EXPECT_TRUE(is_only(judge(), Demand::kGrantedOnce));
  second.node = "n3";
  EXPECT_TRUE(is_good(judge()));
  history_.setup.pins["redis0"] = "eu";
  EXPECT_TRUE(is_only(judge(), Demand::kGrantedOnce));
}

}  // namespace
}  // namespace kv::check::invariants_test

// del of several keys, against a fake node. Of one key: key_commands_test.cc.
#include <gtest/gtest.h>

#include <map>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"

namespace kv::cli::del_command_test {
namespace {

using client::testing::failure;
using client::testing::FakeNode;
using client::testing::packed;
using client::testing::RefusingPort;

class DelCommand : public CliTest {
 protected:
  DelCommand() {
    set_environment("KV_ENDPOINTS", node_.address());
    for (const std::string key : {"a", "b", "c"}) node_.store().write(key, "v", "");
  }

  // Refuses the keys that `failures` names.
  void refuse(const std::map<std::string, v1::Failure>& failures) {
    node_.set_operation_hook(
        [failures](const v1::BatchRequest::Operation& operation) -> std::optional<v1::Failure> {
          const auto found = failures.find(operation.delete_().key());
          return found == failures.end() ? std::nullopt : std::optional(found->second);
        });
  }

  FakeNode node_;
};

TEST_F(DelCommand, DeletesSeveralKeysAndAnswersInTheirOrder) {
  const CliResult result = run({"del", "c", "a", "none\t"});
  EXPECT_EQ(result.code, 0);
  EXPECT_EQ(result.out, "");
  EXPECT_EQ(result.err,
            "c: ok dot=0000000000abcdef:4 acks=2\n"
            "a: ok dot=0000000000abcdef:5 acks=2\n"
            "none\\t: ok dot=0000000000abcdef:6 acks=2\n");
  EXPECT_EQ(node_.store().all(), (std::map<std::string, std::string>{{"b", "v"}}));
  EXPECT_EQ(node_.calls("Batch"), 1);
  EXPECT_EQ(node_.calls("Delete"), 0);
}

TEST_F(DelCommand, APersonIsAskedBeforeAPrefixIsDeleted) {
  node_.store().write("a2", "v", "");
  in_is_terminal_ = err_is_terminal_ = true;
  const CliResult no = run({"del", "--prefix", "a"}, "\n");
  EXPECT_EQ(no.code, 5);
  EXPECT_EQ(no.err, "Delete what begins with \"a\" with 2 keys? [y/N] nothing was deleted\n");
  EXPECT_EQ(run({"del", "--prefix", "a"}).code, 5) << "the end of the input is no";
  EXPECT_EQ(node_.store().all().size(), 4U);
  EXPECT_EQ(run({"del", "--prefix", "a"}, "Yes\n").code, 0);
  EXPECT_EQ(run({"del", "--prefix", "b", "--yes"}).err, "deleted 1 keys\n");
  EXPECT_EQ(run({"del", "--prefix", "b"}).err, "deleted 0 keys\n") << "there is nothing to ask";
  EXPECT_EQ(node_.store().all().size(), 1U);
}

TEST_F(DelCommand, AStarIsNoPattern) {
  EXPECT_EQ(run({"get", "user:*"}).err,
            "kv: not found; this is one key with a *, not a pattern. Keys that begin alike: kv "
            "scan --prefix 'user:'\n");
  in_is_terminal_ = err_is_terminal_ = true;
  EXPECT_EQ(run({"del", "user:*"}).err.substr(0, 28), "kv: there is no user:*; this");
  node_.store().write("user:*", "v", "");
  EXPECT_EQ(run({"del", "user:*"}).err.substr(0, 6), "ok dot");
}

TEST_F(DelCommand, OneKeyIsARequestOfItsOwn) {
  EXPECT_EQ(run({"del", "a"}).err, "ok dot=0000000000abcdef:4 acks=2\n");
  EXPECT_EQ(node_.calls("Delete"), 1);
  EXPECT_EQ(node_.calls("Batch"), 0);
}

TEST_F(DelCommand, ManyKeysGoInFewRequests) {
  std::vector<std::string> arguments = {"del"};
  std::string expected;
  for (int i = 0; i < 950; ++i) {
    arguments.push_back("k" + std::to_string(i));
    node_.store().write(arguments.back(), "v", "");
    expected += arguments.back() + "\n";
  }
  const CliResult result = run(arguments);
  EXPECT_EQ(result.code, 0);
  EXPECT_EQ(node_.store().all().size(), 3U);
  EXPECT_LE(node_.calls(), 20);
  std::istringstream lines(result.err);
  std::string answered;
  for (std::string line; std::getline(lines, line);)
    answered += line.substr(0, line.find(':')) + "\n";
  EXPECT_EQ(answered, expected);
}

TEST_F(DelCommand, AKeyMayStandTwice) {
  const CliResult result = run({"del", "a", "b", "a"});
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_EQ(node_.store().writes(), 6U);
  EXPECT_EQ(result.err.substr(result.err.rfind("\na: ")).substr(0, 11), "\na: ok dot=");
}

TEST_F(DelCommand, AsJsonAndAsTable) {
  EXPECT_EQ(run({"del", "a", "\xff", "-o", "json"}).out,
            "{\"key\":\"a\",\"dot\":\"0000000000abcdef:4\",\"token\":\"KzQ\",\"acks\":2,"
            "\"coordinator\":\"n1\"}\n"
            "{\"key_base64\":\"/w==\",\"dot\":\"0000000000abcdef:5\",\"token\":\"KzU\",\"acks\":2,"
            "\"coordinator\":\"n1\"}\n");
  EXPECT_EQ(run({"del", "b", "c", "-o", "table"}).out,
            "KEY  DOT                 ACKS  COORDINATOR\n"
            "b    0000000000abcdef:6  2     n1\n"
            "c    0000000000abcdef:7  2     n1\n");
}

TEST_F(DelCommand, NamesEachKeyThatFailedAndDeletesTheOthers) {
  const std::map<std::string, v1::Failure> failures = {
      {"a", failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive")},
      {"c", failure(grpc::StatusCode::DEADLINE_EXCEEDED, "1 of 2 acknowledged",
                    v1::Failure::UNKNOWN, client::Dot{.actor = 1, .counter = 2})}};
  refuse(failures);
  const CliResult result = run({"del", "a", "b", "c"});
  EXPECT_EQ(result.code, 6);
  EXPECT_EQ(result.err,
            "kv: a: rejected: 1 of 3 replicas alive\n"
            "b: ok dot=0000000000abcdef:4 acks=2\n"
            "kv: c: outcome unknown (dot 0000000000000001:2): 1 of 2 acknowledged\n");
  // Unlike an import, nothing is sent twice.
  EXPECT_EQ(node_.calls("Batch"), 1);
  const CliResult json = run({"del", "a", "b", "-o", "json"});
  EXPECT_EQ(json.code, 5);
  EXPECT_EQ(json.json().at("key"), "b");
  EXPECT_EQ(json.error().at("key"), "a");
  EXPECT_EQ(json.error().at("outcome"), "not_applied");
  const CliResult table = run({"del", "a", "c", "-o", "table"});
  EXPECT_EQ(table.code, 6);
  EXPECT_EQ(table.out, "");
}

TEST_F(DelCommand, TheWorstDecidesTheExitCode) {
  refuse({{"a", failure(grpc::StatusCode::INVALID_ARGUMENT, "no such keys here")}});
  EXPECT_EQ(run({"del", "a", "b"}).code, 2);
  refuse({{"a", failure(grpc::StatusCode::INVALID_ARGUMENT, "no such keys here")},
          {"b", failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive")}});
  EXPECT_EQ(run({"del", "a", "b", "c"}).code, 5);
  node_.set_hook([](const std::string&, grpc::ServerContext&) {
    return packed(failure(grpc::StatusCode::NOT_FOUND, "no bucket \"b\""));
  });
  const CliResult bucket = run({"del", "a", "b"});
  EXPECT_EQ(bucket.code, 2);
  EXPECT_EQ(bucket.err, "kv: a: rejected: no bucket \"b\"\nkv: b: rejected: no bucket \"b\"\n");
  const RefusingPort dead;
  EXPECT_EQ(run({"--endpoints", dead.address(), "del", "a", "b"}).code, 3);
}

TEST_F(DelCommand, ATokenGoesWithOneKeyOnly) {
  const CliResult result = run({"del", "a", "b", "--token", "dG9rZW4"});
  EXPECT_EQ(result.code, 2);
  EXPECT_EQ(result.err, "kv: --token belongs to one key; del takes it with one KEY only\n");
  EXPECT_EQ(node_.calls(), 0);
}

TEST_F(DelCommand, ABadKeyIsNamedBeforeAnythingIsSent) {
  EXPECT_EQ(run({"del", "a", "", "b"}).err,
            "kv: KEY 2: key is empty; it must have 1 to 4096 bytes; nothing was deleted\n");
  EXPECT_EQ(run({"del", "a", std::string(4097, 'k')}).code, 2);
  EXPECT_EQ(run({"del", "YQ==", "!", "--base64"}).code, 2);
  EXPECT_EQ(run({"del"}).code, 2);
  EXPECT_EQ(node_.calls(), 0);
}

TEST_F(DelCommand, ReadsWhatScanPrintsWhateverTheBytes) {
  std::string every_byte;
  for (int byte = 0; byte < 256; ++byte) every_byte.push_back(static_cast<char>(byte));
  const std::vector<std::string> keys = {every_byte, "{\"key\":\"x\"}", " x ",
                                         "-",        "\xef\xbb\xbf",    "\\"};
  for (const std::vector<std::string>& flags :
       std::vector<std::vector<std::string>>{{}, {"--base64"}, {"-o", "json"}}) {
    for (const std::string& key : keys) node_.store().write(key, "v\nw", "");
    std::vector<std::string> scan = {"scan", "--keys"};
    scan.insert(scan.end(), flags.begin(), flags.end());
    std::vector<std::string> del = {"del", "-"};
    if (flags.size() == 1) del.push_back(flags[0]);
    const CliResult listed = run(scan);
    EXPECT_EQ(listed.code, 0);
    const CliResult deleted = run(del, listed.out);
    EXPECT_EQ(deleted.code, 0) << deleted.err;
    EXPECT_TRUE(node_.store().all().empty()) << listed.out;
  }
  EXPECT_EQ(run({"del", "-"}, "").code, 0) << "a scan that found nothing";
}

TEST_F(DelCommand, ALineThatHoldsNoKeyChangesNothing) {
  EXPECT_EQ(
      run({"del", "-"}, "a\r\nb\\q\n").err,
      "kv: line 2: an unknown escape; known are \\t \\n \\r \\\\ and \\xNN; nothing was deleted\n");
  EXPECT_EQ(run({"del", "-"}, "a\tv\n").code, 2);
  EXPECT_EQ(run({"del", "-"}, "{\"value\":1}\n").code, 2);
  EXPECT_EQ(run({"del", "-"}, std::string(4097, 'k')).code, 2);
  EXPECT_EQ(node_.calls(), 0);
  EXPECT_EQ(run({"del", "--", "-"}, "a\n").code, 0);
  EXPECT_EQ(node_.store().all().size(), 3U) << "a key that is a dash reads nothing";
}

TEST_F(DelCommand, DeletesAllKeysOfAPrefix) {
  for (int i = 0; i < 300; ++i) node_.store().write("p" + std::to_string(i), "v", "");
  EXPECT_EQ(run({"del", "--prefix", "p"}).err, "deleted 300 keys\n");
  EXPECT_EQ(node_.store().all().size(), 3U);
  EXPECT_EQ(run({"del", "--prefix", "p", "-o", "json"}).out, "{\"deleted\":0}\n");
  node_.store().write("b+", "v", "");
  refuse({{"b", failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive")}});
  const CliResult some = run({"del", "--prefix", "b"});
  EXPECT_EQ(some.code, 5);
  EXPECT_EQ(some.err, "kv: b: rejected: 1 of 3 replicas alive\ndeleted 1 keys\n");
}

TEST_F(DelCommand, APrefixThatIsEmptyOrBesideAKeyIsRefused) {
  EXPECT_EQ(run({"del", "--prefix", ""}).err.substr(0, 51),
            "kv: --prefix is empty, which would delete every key");
  EXPECT_EQ(run({"del", "a", "--prefix", "b"}).err,
            "kv: del takes either KEY, - or --prefix PREFIX\n");
  EXPECT_EQ(node_.calls(), 0);
}

TEST_F(DelCommand, OfASetItRemovesAllThatItHolds) {
  ASSERT_EQ(run({"bucket", "create", "carts", "--policy", "set"}).code, 0);
  const auto refusal = failure(grpc::StatusCode::INVALID_ARGUMENT, "bucket \"carts\" holds sets");
  node_.set_hook([refusal](const std::string& method, grpc::ServerContext&) {
    return method == "Delete" ? std::optional(packed(refusal)) : std::nullopt;
  });
  EXPECT_EQ(run({"--bucket", "carts", "del", "a"}).err, "a: ok dot=0000000000abcdef:4 acks=2\n");
  EXPECT_EQ(run({"--bucket", "carts", "del", "a"}).err, "a: ok, there was nothing\n");
  EXPECT_EQ(node_.store().all().size(), 2U);
}

// "Not applied" would be wrong.
TEST_F(DelCommand, OfASetThatLostAPartTheOutcomeIsUnknown) {
  ASSERT_EQ(run({"bucket", "create", "carts", "--policy", "set"}).code, 0);
  node_.store().write("cart", "apples pears figs", "");
  node_.set_operation_hook(
      [](const v1::BatchRequest::Operation& operation) -> std::optional<v1::Failure> {
        if (operation.has_delete_())
          return failure(grpc::StatusCode::INVALID_ARGUMENT, "bucket \"carts\" holds sets");
        if (operation.update().leaf().element() != "pears") return std::nullopt;
        return failure(grpc::StatusCode::UNAVAILABLE, "1 of 3 replicas alive");
      });
  const CliResult result = run({"--bucket", "carts", "del", "cart", "a"});
  EXPECT_EQ(result.code, 6);
  EXPECT_NE(result.err.find("cart: outcome unknown: a part of what the key held was removed"),
            std::string::npos)
      << result.err;
}

TEST_F(DelCommand, TakesAwkwardKeysAsTheyAre) {
  const std::vector<std::string> keys = {"[a,b]", "[]", "{}", "++",  "-7", "del", "a b",    "%%",
                                         "a,b",   "\n", " ",  "[k]", "--", "-",   "--token"};
  std::vector<std::string> arguments = {"del", "--"};
  for (const std::string& key : keys) {
    node_.store().write(key, "v", "");
    arguments.push_back(key);
  }
  const CliResult result = run(arguments);
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_EQ(node_.store().all().size(), 3U) << result.err;
  node_.store().write("[a,b]", "v", "");
  EXPECT_EQ(run({"del", "[a,b]"}).code, 0);
  EXPECT_EQ(node_.store().value("[a,b]"), std::nullopt);
  EXPECT_EQ(run({"del", "YQ==", "Yg==", "--base64"}).code, 0);
  EXPECT_EQ(node_.store().all().size(), 1U);
  EXPECT_EQ(run({"get", "[k]", "--level", "[one]"}).err,
            "kv: --level: \"[one]\" is not one of one|local|quorum|all\nsee kv get --help\n");
}

}  // namespace
}  // namespace kv::cli::del_command_test

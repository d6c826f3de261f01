#include <gmock/gmock.h>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/cli/shell/words.h"
#include "client/testing/fake_node.h"

namespace kv::cli::shell_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(SplitWords, AsAShellDoes) {
  EXPECT_THAT(*split_words("  put user:1   Ada "), ElementsAre("put", "user:1", "Ada"));
  EXPECT_THAT(*split_words(R"(put "a b" 'c "d"' e\ f "g\"h\\i\j")"),
              ElementsAre("put", "a b", "c \"d\"", "e f", "g\"h\\i\\j"));
  EXPECT_THAT(*split_words("put k '' # a comment"), ElementsAre("put", "k", ""));
  EXPECT_THAT(*split_words("put k a#b"), ElementsAre("put", "k", "a#b"));
  EXPECT_THAT(*split_words("# nothing"), ElementsAre());
  EXPECT_EQ(split_words("put 'k").status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(split_words("put \"k").status().code(), absl::StatusCode::kInvalidArgument);
}

class ShellTest : public CliTest {
 protected:
  CliResult shell(const std::string& lines) {
    return run({"--endpoints", node_.address(), "shell"}, lines);
  }

  client::testing::FakeNode node_;
};

TEST_F(ShellTest, TakesOneCommandAfterAnother) {
  const CliResult shell = this->shell("put user:1 \"Ada Lovelace\"\n\nget user:1\n");
  EXPECT_EQ(shell.code, 0) << shell.err;
  EXPECT_THAT(shell.out, HasSubstr("Ada Lovelace"));
  EXPECT_EQ(node_.store().value("user:1"), "Ada Lovelace");
}

TEST_F(ShellTest, SettingsHoldUntilTheyAreSetAnew) {
  const CliResult shell = this->shell(
      "LEVEL all\nBUCKET things\nget k\nBUCKET\nLEVEL nonsense\nLEVEL\nget k --level one\n");
  EXPECT_EQ(node_.last_get().bucket(), "things");
  EXPECT_EQ(node_.last_get().level(), v1::LEVEL_ONE) << "a line has the last word";
  EXPECT_THAT(shell.out, HasSubstr("things\nall\n")) << "what is no level changes nothing";
  EXPECT_THAT(shell.err, HasSubstr("nonsense"));
}

TEST_F(ShellTest, IsNoPlaceForAnother) {
  const CliResult shell = this->shell("shell\nput k v\n");
  EXPECT_THAT(shell.err, HasSubstr("this is a shell already"));
  EXPECT_EQ(node_.store().value("k"), "v");
}

TEST_F(ShellTest, ALineNamesItsOwnCaByEitherFlag) {
  for (const char* line : {"get k --tls-ca none.crt\n", "get k --tls-authority=none.crt\n"})
    EXPECT_THAT(shell(line).err, HasSubstr("none.crt cannot be read")) << line;
}

TEST_F(ShellTest, KnowsItsOwnWords) {
  const CliResult help = shell("HELP\n");
  EXPECT_THAT(help.out, HasSubstr("  incr         Add to a counter\n"));
  EXPECT_EQ(shell("levle all\n").err, "kv: there is no command \"levle\"; do you mean level?\n");
  EXPECT_EQ(shell("delete k\n").err, "kv: there is no command \"delete\"; del KEY deletes a key\n");
  EXPECT_EQ(shell("frobnicate\n").err, "kv: there is no command \"frobnicate\"; HELP lists them\n");
}

TEST_F(ShellTest, ValuesThatGoIntoAPipeAreApart) {
  shell("put k v\n");
  EXPECT_EQ(shell("get k\n").out, "v");
  EXPECT_EQ(shell("get k\nget k\n").out, "v\nv");
}

TEST_F(ShellTest, TakesACommandAsOthersWriteIt) {
  shell("put k v\n");
  EXPECT_EQ(shell("kv get k\n").out, "v");
  EXPECT_EQ(shell("GET k\n").out, "v");
  EXPECT_EQ(shell("SET k w\n").err,
            "kv: there is no command \"SET\"; to store a value: put KEY VALUE\n");
}

TEST_F(ShellTest, GoesOnAfterAFailureAndRemembersIt) {
  const CliResult shell = this->shell("get none\nnonsense\nput 'k\nput k v\nEXIT\nput after v\n");
  EXPECT_EQ(shell.code, 2);
  EXPECT_EQ(node_.store().value("k"), "v");
  EXPECT_FALSE(node_.store().value("after").has_value());
  EXPECT_EQ(this->shell("get none\n").code, 1);
}

}  // namespace
}  // namespace kv::cli::shell_test

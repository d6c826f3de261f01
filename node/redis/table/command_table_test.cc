#include "node/redis/table/command_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

namespace kv::redis::command_table_test {
namespace {

using testing::ElementsAre;

Args args_of(const std::string& line) {
  std::istringstream words(line);
  Args args;
  for (std::string word; words >> word;) args.push_back(word);
  return args;
}

std::vector<std::string> keys_of(const std::string& line) { return keys_in(args_of(line)); }

std::vector<std::string> written_by(const std::string& line) {
  const std::vector<std::string> named = keys_of(line);
  std::vector<std::string> written;
  for (std::size_t i = 0; i < named.size(); ++i)
    if (writes_key(args_of(line), i)) written.push_back(named[i]);
  return written;
}

TEST(KeyPositions, AreThoseOfRedis) {
  EXPECT_THAT(keys_of("GET a"), ElementsAre("a"));
  EXPECT_THAT(keys_of("MSET a 1 b 2"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("BLPOP a b 0"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("LMOVE a b LEFT RIGHT"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("BITOP AND t a b"), ElementsAre("t", "a", "b"));
  EXPECT_THAT(keys_of("SORT a BY w* STORE b"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("SORT a STORE b STORE c"), ElementsAre("a", "c"));
  EXPECT_THAT(keys_of("EVAL source 2 a b c"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("ZUNIONSTORE t 2 a b WEIGHTS 1 2"), ElementsAre("t", "a", "b"));
  EXPECT_THAT(keys_of("ZINTER 2 a b WITHSCORES"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("XREAD COUNT 2 STREAMS a b 0 0"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("XGROUP CREATE a g $"), ElementsAre("a"));
  EXPECT_THAT(keys_of("GEORADIUS a 1 1 1 m STOREDIST b"), ElementsAre("a", "b"));
  EXPECT_THAT(keys_of("PING"), ElementsAre());
}

TEST(KeyPositions, SourcesAreOnlyRead) {
  EXPECT_THAT(written_by("RENAME a b"), ElementsAre("a", "b"));
  EXPECT_THAT(written_by("COPY a b"), ElementsAre("b"));
  EXPECT_THAT(written_by("BITOP AND t a b"), ElementsAre("t"));
  EXPECT_THAT(written_by("SORT a"), ElementsAre());
  EXPECT_THAT(written_by("SORT a STORE b"), ElementsAre("b"));
  EXPECT_THAT(written_by("EVAL source 1 a"), ElementsAre("a"));
  EXPECT_THAT(written_by("EVAL_RO source 1 a"), ElementsAre());
}

TEST(CommandTable, FindsEachRowAndNothingElse) {
  for (const Command& command : all_commands()) EXPECT_EQ(find_command(command.name), &command);
  for (std::size_t i = 0; i < command_names().size(); ++i)
    EXPECT_EQ(find_command(command_names()[i])->number, i);
  for (const char* name : {"", "get", "GE", "GETT", "FdT"})  // the last has the hash of GET
    EXPECT_EQ(find_command(name), nullptr) << name;
}

TEST(CommandTable, NoRowContradictsItself) {
  for (const Command& command : all_commands()) {
    SCOPED_TRACE(command.name);
    EXPECT_FALSE(command.has(kWrite) && command.has(kIdempotent)) << "it would undo later writes";
    if (command.has(kFreesSpace | kNoEvent | kWritesFirstKey | kReadsFirstKey) ||
        !command.event.empty()) {
      EXPECT_TRUE(command.has(kWrite));
    }
    if (command.run != nullptr || command.run_multi_key != nullptr) {
      EXPECT_TRUE(command.has(kWrite | kRead));
    }
    if (command.run != nullptr) {
      EXPECT_EQ(command.keys.first, 1);
    }
    // Or nobody would check its keys; or, without keys, anything at all.
    if (command.number < command_names().size()) {
      const bool names_keys =
          command.keys.first > 0 || command.keys.movable != KeyPositions::Movable::kNone;
      EXPECT_EQ(command.permission.kind == Permission::kKeys, names_keys);
    }
  }
}

TEST(CommandTable, ArgumentsChangeTheFlags) {
  const auto use = [](const std::string& line) {
    return flags_of(args_of(line)) & (kWrite | kIdempotent | kOnPrimary | kUndeclaredKeys);
  };
  EXPECT_EQ(use("SET k v nx"), kWrite);
  EXPECT_EQ(use("SORT k"), kRead);
  EXPECT_EQ(use("SORT k BY w*"), kRead | kUndeclaredKeys);
  EXPECT_EQ(use("SORT k STORE t"), kWrite);
  EXPECT_EQ(use("NONE k"), 0U);
}

}  // namespace
}  // namespace kv::redis::command_table_test

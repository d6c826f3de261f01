// What an import leaves behind when nobody can be told that it ended early.
#include "client/cli/commands/import/unfinished.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"

namespace kv::cli::unfinished_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class UnfinishedImport : public CliTest {
 protected:
  static std::string said(const Unfinished& unfinished) {
    return std::string(unfinished.check().message());
  }

  const InputFile file_{"a\t1\nb\t2\n", ".tsv"};
  const Unfinished carts_{file_.path(), "carts", {"10.0.0.1:7101", "10.0.0.2:7101"}};
  const Unfinished users_{file_.path(), "users", {"10.0.0.1:7101"}};
};

TEST_F(UnfinishedImport, IsOfOneBucket) {
  carts_.note(8601);
  EXPECT_EQ(said(users_), "") << "another bucket is not disturbed";
  users_.note(7);
  EXPECT_THAT(said(carts_),
              AllOf(HasSubstr("into bucket \"carts\" of 10.0.0.1:7101,10.0.0.2:7101 ended early"),
                    HasSubstr("--skip 8601;"), HasSubstr(file_.path() + ".unfinished.carts")));
  EXPECT_THAT(said(users_), AllOf(HasSubstr("\"users\""), HasSubstr("--skip 7;")));
  users_.forget();
  EXPECT_EQ(said(users_), "");
  EXPECT_THAT(said(carts_), HasSubstr("--skip 8601;"));
  carts_.forget();
  EXPECT_EQ(said(carts_), "");
}

// Version 0.2.0 wrote one file for all buckets.
TEST_F(UnfinishedImport, ThatAnOlderVersionLeftStopsEveryBucket) {
  std::ofstream(file_.path() + ".unfinished")
      << "the import of " << file_.path() << " ended early, on 2026-12-01 10:00: all lines up to "
      << "1 are done. To continue: --skip 1; to begin again: --skip 0\n";
  EXPECT_THAT(said(users_), AllOf(HasSubstr("To continue: --skip 1;"),
                                  HasSubstr("it does not say into which bucket: if that was not "
                                            "\"users\", begin with --skip 0")));
  client::testing::FakeNode node;
  set_environment("KV_ENDPOINTS", node.address());
  EXPECT_EQ(run({"import", file_.path()}).code, 2);
  EXPECT_EQ(node.store().writes(), 0U);
  EXPECT_EQ(run({"import", file_.path(), "--skip", "1"}).code, 0);
  EXPECT_EQ(node.store().writes(), 1U);
  EXPECT_EQ(said(users_), "");
}

}  // namespace
}  // namespace kv::cli::unfinished_test

#include "client/cli/commands/import/advice.h"

#include <gtest/gtest.h>

namespace kv::cli::advice_test {
namespace {

constexpr const char* kAdvice = "convert it: iconv -t utf-8 FILE | kv import -";

TEST(Advice, RepeatsTheWholeCommand) {
  EXPECT_EQ(completed(kAdvice, {{"--bucket", "shop", "import", "my prices.csv", "--key", "it's"},
                                "my prices.csv"}),
            "convert it: iconv -t utf-8 'my prices.csv' | kv --bucket shop import - --key "
            "'it'\\''s' --format csv");
  EXPECT_EQ(completed(kAdvice, {{"import", "a.tsv", "--format", "plain-tsv"}, "a.tsv", true}),
            "convert it: iconv -t utf-8 a.tsv | kv import - --format plain-tsv");
  EXPECT_EQ(completed(kAdvice, {{"import", "a"}, "a"}),
            "convert it: iconv -t utf-8 a | kv import -");
}

TEST(Advice, NamesTheFile) {
  EXPECT_EQ(completed("sqlite3 FILE .tables lists them", {{"import", "a.db"}, "a.db"}),
            "sqlite3 a.db .tables lists them");
}

TEST(Advice, StandardInputComesFromWhereItCame) {
  EXPECT_EQ(completed(kAdvice, {{"import", "-"}, "-"}), "convert it: iconv -t utf-8 | kv import -");
  EXPECT_EQ(completed("add --header", {{"import", "-"}, "-"}), "add --header");
}

}  // namespace
}  // namespace kv::cli::advice_test

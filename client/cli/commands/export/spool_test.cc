#include "client/cli/commands/export/spool.h"

#include <gtest/gtest.h>

#include <vector>

namespace kv::cli::spool_test {
namespace {

TEST(ExportSpool, ReturnsWhatWasAddedWhereverItsMemoryEnds) {
  const std::vector<std::string> texts = {"", "a", std::string(30, 'b'), "", "cd"};
  for (std::size_t memory = 0; memory < 90; ++memory) {
    Spool spool(memory);
    for (std::uint64_t use = 0; use < 2; ++use) {
      for (const std::string& text : texts) spool.add_text(text);
      spool.add_number(use);
      for (const std::string& text : texts) ASSERT_EQ(spool.take_text(), text) << memory;
      EXPECT_FALSE(spool.is_empty());
      EXPECT_EQ(spool.take_number(), use);
      EXPECT_TRUE(spool.is_empty());
      spool.clear();
    }
  }
}

}  // namespace
}  // namespace kv::cli::spool_test

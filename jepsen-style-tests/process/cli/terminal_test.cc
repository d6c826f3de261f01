// `kv` on a terminal of 80 columns, which script(1) makes: what it asks, what it takes, and how wide it writes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::terminal_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class Terminal : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<DirectCluster>(ClusterOptions{.nodes = 1, .with_redis = true});
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  static const Node& node() { return cluster_->nodes().front(); }
  static Kv kv() { return cluster_->kv(); }

  // A shell that has this terminal runs `line`; $kv is the program.
  static Command on_terminal(const std::string& line) {
    return {.argv = {"script", "-qec", "stty cols 80; " + line, "/dev/null"},
            .env = {{"kv", kv_binary()}, {"KV_ENDPOINTS", node().client}, {"SHELL", "/bin/sh"}},
            .feeds_input = true};
  }

  // Waits for each text, and then types what belongs to it.
  static std::string typed(const std::string& line,
                           const std::vector<std::pair<std::string, std::string>>& answers) {
    Process process(on_terminal(line));
    for (const auto& answer : answers) {
      const bool has_come =
          eventually([&] { return process.out().find(answer.first) != std::string::npos; });
      EXPECT_TRUE(has_come) << answer.first << " in " << process.out();
      process.feed(answer.second);
    }
    return process.wait().value().out;
  }

 private:
  static std::unique_ptr<DirectCluster> cluster_;
};

std::unique_ptr<DirectCluster> Terminal::cluster_;

TEST_F(Terminal, TopFitsAndEndsWithQ) {
  const std::string out =
      typed("$kv top --interval 100ms; echo code=$?; stty -a", {{"READS/S", "q"}});
  EXPECT_THAT(out, AllOf(HasSubstr("code=0"), HasSubstr(" icanon"), HasSubstr(" echo ")));
  std::istringstream lines(out.substr(0, out.find("code=")));
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80U + 7) << line;
}

TEST_F(Terminal, APersonConfirmsWhatDeletesMuch) {
  ASSERT_EQ(kv()({"bucket", "create", "carts", "--policy", "lww"}).code, 0);
  ASSERT_EQ(kv()({"--bucket", "carts", "put", "a", "1"}).code, 0);
  const std::string drop = "$kv bucket drop carts; echo code=$?";
  EXPECT_THAT(typed(drop, {{"carts with 1 key? [y/N]", "n\n"}}), HasSubstr("code=5"));
  EXPECT_EQ(kv()({"--bucket", "carts", "get", "a"}).code, 0);
  EXPECT_THAT(typed(drop, {{"carts with 1 key? [y/N]", "y\n"}}), HasSubstr("code=0"));
  EXPECT_EQ(kv()({"--bucket", "carts", "get", "a"}).code, 2);
}

TEST_F(Terminal, NamesThePortThatIsNotForIt) {
  const std::string redis = typed("$kv --endpoints " + node().redis + " get a", {});
  EXPECT_THAT(redis, HasSubstr(node().redis + " is the port for Redis clients. kv needs"));
  const std::string peer = typed("$kv --endpoints " + node().peer + " get a", {});
  EXPECT_THAT(peer, HasSubstr("it is a node's port for other nodes"));
  EXPECT_THAT(typed("$kv get a", {}), Not(HasSubstr(" port ")));
}

}  // namespace
}  // namespace kv::e2e::terminal_test

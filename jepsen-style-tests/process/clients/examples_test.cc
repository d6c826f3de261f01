// The clients in other languages (client/examples/): the commands of their pages, as a reader copies them, on a real cluster.
#include <gtest/gtest.h>

#include <cstdlib>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::examples_test {
namespace {

constexpr Duration kInstallLimit = std::chrono::minutes(2);  // npm fetches packages
constexpr const char* kEndpoints = "127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103";  // on the pages

class Examples : public testing::Test {
 protected:
  // In a copy, so that nothing is left among the sources.
  Examples() {
    const std::filesystem::path source = from_environment("KV_SOURCE_DIR");
    for (const char* folder : {"examples/node", "node", "node/tools"}) {
      std::filesystem::create_directories(copy_.path() / "client" / folder);
      std::filesystem::copy(source / "client" / folder, copy_.path() / "client" / folder);
    }
    std::filesystem::copy(source / "client/node/src", copy_.path() / "client/node/src",
                          std::filesystem::copy_options::recursive);
  }

  // The command on the language's page that begins with `program`.
  std::string command_of(const std::string& language, const std::string& program) const {
    std::istringstream page(read_file(copy_.path() / "client/examples" / language / "README.md"));
    for (std::string line; std::getline(page, line);)
      if (line.starts_with("    " + program + " ")) return line.substr(4);
    ADD_FAILURE() << "the page on " << language << " has no command " << program;
    return "false";
  }

  Command in_copy(const std::string& command) const {
    return {.argv = {"/bin/bash", "-c", "cd \"$0\" && exec " + command, copy_.path()}};
  }

  // Every node, after an address where none is.
  std::string endpoints() const {
    std::string all = reserve_address();
    for (const Node& node : cluster_.nodes()) all += " " + node.client;
    return all;
  }

  Result run_example(std::string command) const {
    const std::size_t at = command.find(kEndpoints);
    if (at == std::string::npos) return {.err = "no endpoints in: " + command};
    return run(in_copy(command.replace(at, std::string(kEndpoints).size(), endpoints())));
  }

  // The example on the page, which tells the same story in every language, with a user and a task of its own.
  void expect_example(const std::string& command, const std::string& user,
                      const std::string& task) {
    const Result example = run_example(command);
    EXPECT_EQ(example.code, 0) << example;
    EXPECT_EQ(example.out, user + " is Ada on 2 replicas\n" + user + " exists already\n" + user +
                               " has changed\nmerged 2 values into 1 - buy milk, " + task +
                               "\nvisits: 1\n");
    EXPECT_EQ(cluster_.kv().get(user), "Ada Lovelace");
  }

  // The program connects to n1, prints a line, and adds 1 to a counter when it has read one. By then n1 has stopped answering.
  void expect_counted_once(const std::string& program) {
    Command command =
        in_copy(program + " " + cluster_.node("n1").client + " " + cluster_.node("n2").client);
    command.feeds_input = true;
    Process process(command);
    ASSERT_TRUE(eventually([&] { return process.out() == "connected\n"; })) << process.err();
    cluster_.pause("n1");
    EXPECT_TRUE(process.feed("go\n"));
    process.end_input();
    const auto result = process.wait();
    cluster_.resume("n1");
    ASSERT_TRUE(result.has_value());
    EXPECT_EQ(result->out, "connected\nadded at n2\n") << *result;
    cluster_.await_nothing_owed();
    for (const Node& node : cluster_.nodes())
      EXPECT_EQ(cluster_.at(node.id)({"--bucket", "visits", "get", "once", "--level", "one"}).out,
                "1");
  }

  // Whether Node.js is here. scripts/test says in the environment that it is not, and reports that itself.
  static bool has_node() {
    if (run({.argv = {"/bin/bash", "-c", "command -v node && command -v npm"}}).code == 0)
      return true;
    if (std::getenv("KV_NO_NODEJS") == nullptr)
      ADD_FAILURE() << "node and npm are not here: install Node.js 18 or later, or set "
                       "KV_NO_NODEJS=1 to leave this out";
    return false;
  }

  TempDir copy_;
  DirectCluster cluster_;
};

TEST_F(Examples, InNodeJsReadWriteMergeAndCountOnceWhatWasSentTwice) {
  if (!has_node()) return;
  const Result installed = run(in_copy(command_of("node", "npm")), kInstallLimit);
  ASSERT_EQ(installed.code, 0) << installed;
  expect_example(command_of("node", "node"), "user:2", "call Ada");

  write_file(copy_.path() / "client/examples/node/visit.js", R"(
import { once } from "node:events";
import { Store } from "./dunlin.js";

const store = new Store(process.argv.slice(2));
await store.call("Get", { key: Buffer.from("any") });
console.log("connected");
await once(process.stdin, "data");
const written = await store.call("Update", { bucket: "visits", key: Buffer.from("once"), add: 1 });
console.log("added at", written.coordinator);
store.close();
)");
  expect_counted_once("node client/examples/node/visit.js");
}

}  // namespace
}  // namespace kv::e2e::examples_test

// What decides something is carried out by one node at a time, while clients at all nodes go on and nodes stop and start.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::election_test {
namespace {

using redis::say;
using sim::Cluster;

// Clients at all nodes count and take locks all the time, and note what they are told.
class Election : public testing::Test, public sim::Observer {
 protected:
  explicit Election(const sim::ClusterOptions& options = {}) : cluster_(options, this) {
    cluster_.run_for(3000);
  }

  bool on_reply(const ClientReply& reply) override {
    const auto* command = std::get_if<ClientCommandReply>(&reply);
    if (command == nullptr) return false;
    const auto asked = asked_.extract(command->id);
    if (asked.empty()) return false;
    const std::string answer = say(command->reply);
    if (command->reply.is_error()) {
      ++errors_[answer];
    } else if (answer != "nil") {
      EXPECT_TRUE(given_.insert(asked.mapped() + " " + answer).second)
          << asked.mapped() << " is answered " << answer << " twice";
    }
    return true;
  }

  void ask(std::size_t node, std::vector<std::string> args, std::string what) {
    asked_.emplace(cluster_.clients().command(node, std::move(args)), std::move(what));
  }

  void work_for(int ms) {
    for (int i = 0; i < ms; i += 2, ++lock_) {
      const std::string lock = absl::StrCat("lock", lock_);
      for (std::size_t node = 0; node < cluster_.size(); ++node) {
        if (!cluster_.nodes().is_up(node) || leaving_.contains(node)) continue;
        ask(node, {"INCR", "n"}, "INCR");
        ask(node, {"SET", lock, "mine", "NX"}, lock);
      }
      cluster_.run_for(2);
    }
  }

  // As a process that is told to: its own clients have gone by then.
  void stop(std::size_t node) {
    leaving_.insert(node);
    work_for(5);
    cluster_.clients().control(node, "n", ClientControl::HandOver{});

    work_for(50);
    cluster_.processes().crash(node, sim::Disk::kKept);
  }
  void start(std::size_t node) {
    leaving_.erase(node);
    cluster_.processes().restart(node, true);
  }

  std::size_t errors() const {
    std::size_t all = 0;
    for (const auto& [text, count] : errors_) all += count;
    return all;
  }

  std::map<std::uint64_t, std::string> asked_;  // by request
  std::set<std::string> given_;
  std::map<std::string, std::size_t> errors_;
  int lock_ = 0;
  std::set<std::size_t> leaving_;
  Cluster cluster_;
};

TEST_F(Election, NothingIsGivenTwiceWhileOneNodeAfterTheOtherRestarts) {
  for (std::size_t node = 0; node < 3; ++node) {
    work_for(50);
    stop(node);
    work_for(100);
    start(node);
    work_for(700);
    std::uint64_t primaries = 0;
    for (std::size_t each = 0; each < 3; ++each)
      primaries += cluster_.inspect().status(each).redis_homes;
    EXPECT_GE(primaries, 1U);
    EXPECT_LE(primaries, cluster_.ring().partitions()) << "each has one";
  }
  EXPECT_GT(given_.size(), 3000U);
  EXPECT_EQ(errors(), 0U) << errors_.begin()->first;
}

// One client writes one number after another, and notes the last one that was answered.
class PrimaryThatWasPaused : public testing::Test, public sim::Observer {
 protected:
  PrimaryThatWasPaused() : cluster_({}, this) { cluster_.run_for(3000); }

  bool on_reply(const ClientReply& reply) override {
    const auto* command = std::get_if<ClientCommandReply>(&reply);
    if (command == nullptr || !sent_.contains(command->id)) return false;
    if (!command->reply.is_error()) last_ = std::max(last_, sent_[command->id]);
    return true;
  }
  void write_for(std::size_t node, int ms) {
    for (int i = 0; i < ms; i += 5) {
      const std::size_t number = sent_.size() + 1;
      sent_.emplace(cluster_.clients().command(node, {"GETSET", "k", std::to_string(number)}),
                    number);
      cluster_.run_for(5);
    }
  }
  std::size_t primary() {
    const std::string name =
        cluster_.clients()
            .answer_now(cluster_.clients().control(0, "k", ClientControl::FindPrimary{}))
            .reply.text;
    return static_cast<std::size_t>(name.back() - '1');
  }

  std::map<std::uint64_t, std::size_t> sent_;
  std::size_t last_ = 0;
  Cluster cluster_;
};

TEST_F(PrimaryThatWasPaused, IsNotAnIdleOne) {
  write_for(0, 50);
  const std::size_t other = (primary() + 1) % cluster_.size();
  cluster_.run_for(20'000);
  const std::size_t before = last_;
  write_for(other, 5);
  EXPECT_EQ(last_, before + 1) << "it was answered at once";
}

// The others give it up, and another primary goes on. What lies in its sockets then must not undo that.
TEST_F(PrimaryThatWasPaused, UndoesNothing) {
  write_for(0, 50);
  const std::size_t primary = this->primary();
  const std::size_t other = (primary + 1) % cluster_.size();
  cluster_.nodes().pause(primary, 2000);
  write_for(other, 600);
  cluster_.network().isolate(primary);
  write_for(other, 1300);
  EXPECT_GT(last_, 150U) << "the next primary has taken over";
  cluster_.run_for(200);  // it goes on, and carries out what it finds
  cluster_.network().heal_all();
  cluster_.run_for(3000);
  EXPECT_EQ(say(cluster_.clients().command_now(primary, {"GET", "k"})),
            "\"" + std::to_string(last_) + "\"");
}

// A primary without disk space takes deletes only. So another node takes over while there is one with more.
class PrimaryWithoutSpace : public PrimaryThatWasPaused {
 protected:
  std::string ask(std::size_t node, std::vector<std::string> args) {
    const std::string answer = say(cluster_.clients().command_now(node, std::move(args)));
    cluster_.run_for(50);
    return answer;
  }
};

TEST_F(PrimaryWithoutSpace, LetsAnotherTakeOver) {
  EXPECT_EQ(ask(0, {"INCR", "n"}), "1");
  const std::size_t first = primary();
  cluster_.nodes().set_low_disk(first, "disk full");
  cluster_.run_for(1000);
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    EXPECT_EQ(ask(node, {"INCR", "n"}), std::to_string(2 + node));
  EXPECT_NE(primary(), first);

  const std::size_t last = primary();
  cluster_.nodes().set_low_disk(3 - first - last, "disk full");
  cluster_.run_for(100);
  cluster_.nodes().set_low_disk(last, "disk full");
  cluster_.run_for(1000);
  EXPECT_EQ(primary(), last) << "nobody has more";
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    EXPECT_EQ(ask(node, {"INCR", "n"}), "MISCONF the node could not write: disk full");
    EXPECT_EQ(ask(node, {"DEL", "n"}), node == 0 ? "1" : "0");
  }
  cluster_.nodes().set_low_disk(first, "");
  cluster_.run_for(3000);  // it gets what it had refused meanwhile
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    EXPECT_EQ(ask(node, {"INCR", "n"}), std::to_string(1 + node));
}

}  // namespace
}  // namespace kv::election_test

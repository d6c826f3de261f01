// Real nodes that require logins, and real clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::users_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

constexpr int kDenied = 4;
constexpr int kUnavailable = 5;

// Three nodes with certificates, root, and ada. Each password is "of-" and the name.
class Users : public testing::Test {
 protected:
  void SetUp() override {
    must(
        shell("for what in authority 'node n1 127.0.0.1' 'user ada'; do "
              "\"$KV_SOURCE_DIR/scripts/dunlin-certificates\" $what || exit; done"));
    cluster_.emplace(ClusterOptions{.settings = std::string(kPatient) + "[tls]\ncertificate = \"" +
                                                dir_ / "n1.crt" + "\"\nkey = \"" + dir_ / "n1.key" +
                                                "\"\nauthority = \"" + dir_ / "ca.crt" + "\"\n",
                                    .with_redis = true});
    must(kv("", "n1", "user add root --admin --new-password-file - --level all", "of-root"));
    must(kv("root", "n1", "login required --level all"));
    must(kv("root", "n1",
            "user add ada --write default/a --write default/b --write redis0/ada: "
            "--new-password-file - --level all",
            "of-ada"));
  }

  static Result must(const Result& result) {
    EXPECT_EQ(result.code, 0) << result;
    return result;
  }

  // In the folder of the certificates.
  Result shell(const std::string& command) const {
    return run(
        {.argv = {"/bin/bash", "-c", "cd \"$0\" && " + command, dir_.path()},
         .env = {{"HERE", from_environment("KV_SOURCE_DIR") + "/jepsen-style-tests/process/users"},
                 {"NODE_PATH", "node_modules"}}},
        std::chrono::minutes(2));
  }

  Result kv(const std::string& user, const std::string& id, const std::string& line,
            const std::string& input = "") const {
    Arguments arguments;
    std::istringstream words(line);
    for (std::string word; words >> word;) arguments.push_back(word);
    if (user.empty()) return cluster_->at(id)(arguments, input);
    return cluster_->at(id)(arguments, input, {{"KV_USER", user}, {"KV_PASSWORD", "of-" + user}});
  }

  std::string port(const std::string& id) const {
    const std::string& address = cluster_->node(id).redis;
    return " " + address.substr(address.rfind(':') + 1) + " ";
  }
  std::string cli(const std::string& id, const std::string& line) const {
    return shell("redis-cli -p" + port(id) + line).out;
  }

  // The harness would wait for a status, without a login.
  void restart(const std::string& id) {
    restarted_[id] = std::make_unique<Process>(cluster_->command(id));
    ASSERT_TRUE(eventually([&] { return !cli(id, "PING").empty(); }));
  }

  Json status_of_n1() const {
    return Json::parse(must(kv("root", "n1", "-o json status")).out).at("nodes").at(0);
  }

  TempDir dir_;
  std::optional<DirectCluster> cluster_;
  std::map<std::string, std::unique_ptr<Process>> restarted_;
};

TEST_F(Users, RedisClientsLogInABackupKeepsPasswordsAndTheLogTellsOfIt) {
  EXPECT_THAT(cli("n1", "GET ada:1"), HasSubstr("NOAUTH"));
  EXPECT_EQ(cli("n1", "-3 --user ada --pass of-ada SET ada:1 x"), "OK\n");
  EXPECT_THAT(cli("n1", "--user ada --pass of-ada GET bo:1"), HasSubstr("NOPERM"));
  EXPECT_THAT(cli("n1", "AUTH of-ada ada"), HasSubstr("WRONGPASS"));
  EXPECT_EQ(cli("n1", "--tls --cacert ca.crt --cert ada.crt --key ada.key ACL WHOAMI"), "ada\n");
  must(shell("/usr/bin/python3 \"$HERE/logins.py\"" + port("n1") + port("n2") + port("n3")));
  if (std::getenv("KV_NO_NODEJS") == nullptr)
    must(
        shell("echo {} >package.json && npm install --no-audit --no-fund ioredis@6 && "
              "node \"$HERE/logins.js\"" +
              port("n2") + cluster_->node("n2").client));

  must(kv("root", "n1", "bucket create carts --policy lww"));
  must(kv("root", "n1", "bucket drop carts --yes"));
  must(kv("root", "n1", "cluster plan --replicas 2"));
  const std::string backup = must(kv("root", "n1", "export --all")).out;
  must(kv("root", "n1", "user rm ada"));
  EXPECT_EQ(kv("ada", "n1", "put a 1").code, kDenied);
  must(kv("root", "n1", "user restore -", backup));
  must(kv("ada", "n1", "put a 1"));
  must(kv("root", "n1", "login optional"));
  EXPECT_THAT(
      kv("", "n1", "user restore -", backup).err,
      AllOf(HasSubstr("the cluster is open"), HasSubstr("authenticate as one of the admins")));
  const std::string log = cluster_->log("n1");
  for (const char* line :
       {"open to everybody who reaches",
        "audit: (anonymous) at 127.0.0.1: add user \"root\" (admin) with a new password: done",
        "audit: root at 127.0.0.1: login required: done",
        "audit: ada at 127.0.0.1: authenticated by password",
        "audit: ada at 127.0.0.1: authenticated by certificate",
        "audit: ada at 127.0.0.1: rejected: wrong name or password",
        "audit: ada at 127.0.0.1: rejected: ada may not read the key \"bo:1\"",
        "audit: ada at 127.0.0.1: create bucket \"redis0\"",
        "audit: root at 127.0.0.1: create bucket \"carts\"",
        "audit: root at 127.0.0.1: drop bucket \"carts\": done",
        "audit: root at 127.0.0.1: change members (plan { replicas: 2 }): done",
        "audit: root at 127.0.0.1: remove user \"ada\": done"})
    EXPECT_THAT(log, HasSubstr(line));
  EXPECT_THAT(log, AllOf(Not(HasSubstr("of-ada")), Not(HasSubstr("scrypt"))));
}

// At least two of these nodes forward the script.
TEST_F(Users, ALoopingScriptIsPaidForAtTheNodeThatWasAsked) {
  must(kv("root", "n1", "user add bo --read redis0 --rate 100 --new-password-file - --level all",
          "of-bo"));
  ASSERT_EQ(cli("n1", "--user ada --pass of-ada SET ada:1 x"), "OK\n");
  for (const char* id : {"n1", "n2", "n3"}) {
    const std::string as_bo = "--user bo --pass of-bo ";
    EXPECT_THAT(cli(id, as_bo + "EVAL_RO 'while true do end' 0"), HasSubstr("takes longer")) << id;
    EXPECT_THAT(cli(id, as_bo + "GET ada:1"), HasSubstr("THROTTLED bo is over")) << id;
    EXPECT_EQ(cli(id, "--user ada --pass of-ada GET ada:1"), "x\n") << id;
  }
  const Json status = Json::parse(must(kv("root", "n1", "-o json status")).out);
  int out_of_time = 0;
  for (const Json& node : status.at("nodes")) {
    EXPECT_EQ(node.at("access").at("charged_for_time"), 6000);
    out_of_time += node.at("scripts").at("out_of_time").get<int>();
  }
  EXPECT_EQ(out_of_time, 3);
}

TEST_F(Users, ChannelsAreGivenShownAndRestored) {
  must(kv("root", "n1", "user set ada --channel ada:* --channel all --level all"));
  for (const char* bad :
       {"--channel a --no-channels", "--channel a --default-channels", "--channel a --admin"})
    EXPECT_EQ(kv("root", "n1", std::string("user set ada ") + bad).code, 2) << bad;
  must(kv("root", "n1", "user add bo --read redis1 --no-password"));
  must(kv("root", "n1", "user add cy --write redis1 --no-password --no-channels"));
  const std::string listed = must(kv("root", "n1", "user ls")).out;
  for (const char* line : {"redis0/ada: +ada:\\*, all\n", "read redis1 +all, subscribe only\n",
                           "write redis1 +none\n", "admin +all\n"})
    EXPECT_THAT(listed, testing::ContainsRegex(line));
  EXPECT_THAT(kv("ada", "n2", "whoami").out, HasSubstr("channel ada:*, channel all"));
  EXPECT_EQ(Json::parse(kv("ada", "n2", "-o json whoami").out).at("channels"),
            Json::array({"ada:*", "all"}));
  EXPECT_THAT(kv("", "n1", "completion bash").out, HasSubstr("--channel"));
  // At each node, so that the script is also forwarded.
  for (const Node& node : cluster_->nodes()) {
    const std::string script =
        "--user ada --pass of-ada EVAL \"redis.call('SET','ada:1',1) return "
        "redis.call('PUBLISH',ARGV[1],1)\" 0 ";
    EXPECT_EQ(cli(node.id, script + "ada:1"), "0\n");
    EXPECT_THAT(cli(node.id, script + "bo:1"), HasSubstr("NOPERM"));
  }

  const std::string backup = must(kv("root", "n1", "export --all")).out;
  for (const std::string name : {"ada", "bo", "cy"}) must(kv("root", "n1", "user rm " + name));
  must(kv("root", "n1", "user restore -", backup));
  EXPECT_EQ(kv("root", "n1", "user ls").out, listed);
  must(kv("root", "n1", "user set ada --default-channels"));
  EXPECT_THAT(cli("n1", "--user ada --pass of-ada PUBLISH ada:1 x"), HasSubstr("NOPERM"));
}

TEST_F(Users, PasswordFilesAreTakenAsWindowsSavesThem) {
  const std::string marked = "\xef\xbb\xbfof-bo\r\n";
  must(kv("root", "n1", "user add bo --new-password-file -", marked));
  must(kv("bo", "n1", "whoami"));
  write_file(dir_ / "marked", marked);
  must(kv("", "n1", "--user bo whoami --password-file " + dir_ / "marked"));
  for (const std::string& other :
       {std::string("\xff\xfeo\0k\0", 6), std::string("o\0k\0", 4), std::string("p\xe4ss")}) {
    write_file(dir_ / "other", other);
    const Result refused = kv("root", "n1", "user set bo --new-password-file " + dir_ / "other");
    EXPECT_THAT(refused.err, HasSubstr("save it as UTF-8"));
  }
  must(kv("bo", "n1", "whoami"));
}

// The sides of the split run one after another.
TEST_F(Users, ANodeAloneKnowsThemAnEmptyOneRefusesAndWhatWasTakenStaysGone) {
  cluster_->kill("n2");
  cluster_->wipe("n3");
  must(kv("ada", "n1", "put b 1 --level one"));
  must(kv("root", "n1", "user set ada --write default/a --level one"));
  cluster_->kill("n1");

  restart("n3");
  for (const char* user : {"", "root"}) {
    const Result refused = kv(user, "n3", "put sneaked in --level one --timeout 2s");
    EXPECT_EQ(refused.code, kUnavailable) << refused;
  }
  EXPECT_THAT(cli("n3", "SET sneaked in"), HasSubstr("LOADING this node cannot know the users"));
  for (const char* connects : {"AUTH root of-root", "HELLO 3", "INFO"})
    EXPECT_EQ(cli("n3", connects), "")
        << "libraries keep their commands, as for a node that is down";

  restart("n2");
  EXPECT_EQ(kv("", "n2", "get b --level one").code, kDenied);
  must(kv("root", "n2", "user set ada --write default --level one"));
  EXPECT_TRUE(eventually([&] { return kv("ada", "n3", "put c 1").code == 0; }));
  EXPECT_EQ(kv("", "n3", "get c").code, kDenied);

  restart("n1");
  for (const Node& node : cluster_->nodes()) {
    EXPECT_TRUE(eventually([&] { return kv("ada", node.id, "get b").code == kDenied; }));
    EXPECT_TRUE(eventually([&] { return kv("ada", node.id, "put a 1").code == 0; }));
  }
  EXPECT_THAT(kv("root", "n2", "-o json user ls").out, HasSubstr("conflicting"));
  EXPECT_EQ(kv("root", "n3", "get sneaked").code, 1);
}

TEST_F(Users, WrongPasswordsHoldNobodyUpAndFillNeitherMemoryNorLog) {
  const Json before = status_of_n1();
  const std::size_t logged = cluster_->log("n1").size();
  const Json seen =
      Json::parse(must(shell("/usr/bin/python3 \"$HERE/wrong_passwords.py\"" + port("n1"))).out);
  const Json after = status_of_n1();
  const auto growth = [&](const char* path) {
    const Json::json_pointer number(path);
    return after.at(number).get<std::int64_t>() - before.at(number).get<std::int64_t>();
  };
  std::cout << seen << ", memory grew by " << growth("/memory_bytes") << "\n";
  EXPECT_EQ(growth("/access/logins_refused"), seen.at("answers").at("-WRONGPASS"));
  EXPECT_EQ(growth("/access/logins_refused") + growth("/access/logins_put_off"), 600);
  EXPECT_GT(growth("/access/logins_put_off"), 0);
  // If requests waited behind hashes, there would be one at most for each.
  EXPECT_GT(seen.at("during").at("requests"), 5 * growth("/access/passwords_hashed"));
  EXPECT_LT(growth("/memory_bytes"), 64 << 20);
  EXPECT_LT(cluster_->log("n1").size() - logged, 10'000U);
}

}  // namespace
}  // namespace kv::e2e::users_test

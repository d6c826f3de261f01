// docs/security.md, and every kind of client in the cluster that it makes.
#include <gtest/gtest.h>

#include <cstdlib>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "jepsen-style-tests/process/manuals/reader.h"
#include "kv/async.h"
#include "kv/cache.h"
#include "kv/client.h"

namespace kv::e2e::security_test {
namespace {

class Security : public testing::Test {
 protected:
  static constexpr const char* kPage = "docs/security.md";
  static constexpr Duration kTime{20'000};

  static void SetUpTestSuite() {
    auto reader = std::make_unique<Reader>();
    reader->follow(kPage, "Certificates", "Programs");
    reader_ = std::move(reader);
  }
  static void TearDownTestSuite() {
    if (const auto reader = std::move(reader_)) reader->follow(kPage, "Stop", "On three machines");
  }

  // In the folder of the certificates.
  static Result as_shop(const std::string& line) { return reader_->type("cd ../secure\n" + line); }
  static Result as_nobody(const std::string& line) {
    return as_shop("unset KV_USER KV_PASSWORD_FILE\n" + line);
  }
  static Result as_root(const std::string& line) {
    return as_nobody("export KV_TLS_CERTIFICATE=root.crt KV_TLS_KEY=root.key\n" + line);
  }

  static Result as_saved_on_windows(const std::string& example) {
    write_file(file("windows.password"), "\xef\xbb\xbf" + shop().password + "\r\n");
    return as_shop("KV_PASSWORD_FILE=windows.password " + example + " localhost:7103");
  }

  static std::string file(const std::string& name) { return reader_->path("secure/" + name); }
  static std::string address() { return reader_->with_ports("127.0.0.1:7101"); }
  static client::Credentials shop() {
    return {.authority_file = file("ca.crt"),
            .user = "shop",
            .password = client::read_password(file("shop.password")).value()};
  }

  static inline std::unique_ptr<Reader> reader_;
};

TEST_F(Security, PythonLogsInByPasswordAndByCertificate) {
  reader_->follow_command("client/examples/python/README.md", "/usr/bin/python3");
  reader_->follow(kPage, "Python", "Node.js");
  EXPECT_THAT(as_root("../dunlin/build/venv/bin/python ../dunlin/client/examples/python/secure.py "
                      "localhost:7103"),
              Ends(0, "root has put pears; hello: world"));
  EXPECT_THAT(as_saved_on_windows(
                  "../dunlin/build/venv/bin/python ../dunlin/client/examples/python/secure.py"),
              Ends(0, "shop has put pears"));
}

TEST_F(Security, NodeJsLogsInByPasswordAndByCertificate) {
  if (std::getenv("KV_NO_NODEJS") != nullptr) return;  // scripts/test reports that
  reader_->follow_command("client/examples/node/README.md", "npm");
  reader_->follow(kPage, "Node.js", "C++");
  EXPECT_THAT(as_root("node ../dunlin/client/examples/node/secure.js localhost:7103"),
              Ends(0, "root has put plums; hello: world"));
  EXPECT_THAT(as_saved_on_windows("node ../dunlin/client/examples/node/secure.js"),
              Ends(0, "shop has put plums"));
}

// From one address, so that the other nodes are found, and connected to, in each of the library's ways.
TEST_F(Security, TheLibraryLogsInWithEveryKindOfCall) {
  const auto connected =
      client::Client::connect(address(), {.timeout = kTime, .credentials = shop()});
  ASSERT_TRUE(connected.ok()) << connected.status();
  client::Client& store = **connected;
  const client::ReadOptions read{.bucket = "carts", .timeout = kTime};
  const client::WriteOptions write{.bucket = "carts", .timeout = kTime};
  EXPECT_TRUE(eventually([&] {
    const auto nodes = store.counters().nodes;
    return std::count_if(nodes.begin(), nodes.end(),
                         [](const auto& node) { return node.is_well; }) == 3;
  }));
  const auto put = client::Async(store).put("di", "figs", write).get();
  ASSERT_TRUE(put.ok()) << put.failure().message;
  ASSERT_TRUE(store.get("di", read).ok());
  EXPECT_TRUE(store.wait(put->dot, client::Level::kAll, client::Durability::kOs, kTime)->satisfied);
  const auto cache = client::Cache::make(
                         store, {.bucket = "carts", .timeout = kTime, .ttl = std::chrono::hours(1)})
                         .value();
  EXPECT_EQ(cache->get("di")->value, "figs");
  ASSERT_TRUE(store.put("di", "nuts", write).ok());
  EXPECT_TRUE(eventually([&] { return cache->get("di")->value == "nuts"; })) << "by its watches";

  const client::Failure denied = store.put("hello", "x", {.timeout = kTime}).failure();
  EXPECT_EQ(denied.code, absl::StatusCode::kPermissionDenied);
  EXPECT_EQ(denied.outcome, client::Outcome::kNotApplied);
  client::Credentials wrong = shop();
  wrong.password = "wrong";
  EXPECT_TRUE(absl::IsUnauthenticated(
      client::Client::connect(address(), {.timeout = kTime, .credentials = wrong}).status()));
}

TEST_F(Security, TheLibraryTakesFilesThatWereReplaced) {
  ASSERT_THAT(as_shop("dunlin-certificates --dir old authority"), Ends(0, ""));
  client::Credentials credentials = shop();
  credentials.authority_file = file("old/ca.crt");
  const auto store =
      client::Client::create({.endpoints = {address()}, .credentials = credentials}).value();
  EXPECT_FALSE(store->who_am_i(kTime).ok());
  write_file(file("old/ca.crt"), read_file(file("ca.crt")));
  EXPECT_TRUE(store->who_am_i(kTime).ok());
  write_file(file("old/ca.crt"), "half written");
  for (const client::NodeStatus& node : store->status(kTime)) EXPECT_EQ(node.failure, "");
}

TEST_F(Security, CommandsWorkWithALoginAndEndWith4Without) {
  for (const std::string line :
       {"status", "top --count 1 --interval 100ms", "converged --wait", "explain hello",
        "conflicts list", "cluster status", "cluster safe-to-stop n3", "scan", "export --all",
        "--bucket carts import - <<<$'k\\tv'", "user ls", "login", "whoami",
        "bench mixed --records 10 --callers 3 --seconds 0.2 --warmup 0", "shell <<<'get hello'"}) {
    const std::string command = "kv --endpoints 127.0.0.1:7101 ";
    EXPECT_THAT(as_nobody(command + "\"${root[@]}\" " + line), Ends(0, "")) << line;
    EXPECT_THAT(as_nobody(command + line), Ends(4, "")) << line;
  }
  EXPECT_THAT(as_shop("kv watch hello"), Ends(4, ""));
  EXPECT_THAT(as_shop("kv lock job -- true"), Ends(4, ""));
  EXPECT_THAT(as_nobody("kv --user shop --password-file <(cat shop.password) shell <<<whoami"),
              Ends(0, "shop, by password"));
}

TEST_F(Security, KvSaysWhatIsWrongWithTls) {
  ASSERT_THAT(
      as_shop(
          "dunlin-certificates --dir other authority && dunlin-certificates --dir other user root"),
      Ends(0, ""));
  EXPECT_THAT(as_nobody("kv whoami --tls-authority ''"), Ends(3, "may require it"));
  const Result strange = as_shop("kv whoami --tls-authority other/ca.crt -o json");
  EXPECT_THAT(strange, Ends(3, "not from the CA in other/ca.crt"));
  EXPECT_TRUE(Json::accept(strange.err)) << "gRPC has printed something: " << strange;
  EXPECT_THAT(as_shop("kv whoami --endpoints 127.1:7101"), Ends(3, "is not for 127.1"));
  EXPECT_THAT(as_root("kv whoami --tls-certificate other/root.crt --tls-key other/root.key"),
              Ends(3, "rejects the certificate"));
  EXPECT_THAT(as_root("kv whoami --tls-key n1.key"), Ends(2, "does not belong to root.crt"));
  EXPECT_THAT(as_root("kv whoami --tls-authority none.crt"), Ends(2, "No such file"));
  EXPECT_THAT(as_root("kv whoami --tls-authority ca.key"), Ends(2, "holds no certificate"));
  EXPECT_THAT(as_nobody("kv whoami --user shop"), Ends(2, "needs a password"));
}

TEST_F(Security, UsersAreAddedChangedAndRemoved) {
  const auto user = [](const std::string& line) { return as_root("kv --level all user " + line); };
  const auto as_bo = [](const std::string& line) {
    return as_nobody("KV_PASSWORD='a:b c' kv --user bo " + line);
  };
  EXPECT_THAT(user("add bo --read carts/a --new-password-file - <<<'a:b c'"), Ends(0, ""));
  EXPECT_THAT(user("add bo --no-password"), Ends(8, ""));
  for (const char* bad :
       {"add cy", "set bo", "set bo --write carts/", "set bo --write 'carts/a*'",
        "set bo --admin --no-admin", "rm bo --read carts", "set bo --new-password-file /dev/null"})
    EXPECT_THAT(user(bad), Ends(2, "")) << bad;
  EXPECT_THAT(user("set bo --rate 500"), Ends(0, "bo: read carts/a, 500 requests/s"));
  EXPECT_THAT(as_bo("--bucket carts get ada"), Ends(0, "apples"));
  EXPECT_THAT(as_bo("--bucket carts put ada x"), Ends(4, ""));
  EXPECT_THAT(user("set bo --read '*' --rate 0"), Ends(0, "bo: read *\n"));
  EXPECT_THAT(as_bo("export --all"), Ends(0, "lacks the users"));
  EXPECT_THAT(user("set bo --no-rights"), Ends(0, "no permissions"));
  EXPECT_THAT(user("rm bo"), Ends(0, ""));
  EXPECT_THAT(as_bo("whoami"), Ends(4, ""));
  EXPECT_THAT(user("rm bo"), Ends(1, ""));
  EXPECT_THAT(user("set bo --admin"), Ends(1, ""));
}

TEST_F(Security, PasswordsAreAskedForAndNotShown) {
  const Result seen = on_terminal(
      "$kv --tls-certificate $root.crt --tls-key $root.key --level all user add eve && $kv --user "
      "eve whoami && stty -a",
      {{"KV_ENDPOINTS", address()}, {"KV_TLS_AUTHORITY", file("ca.crt")}, {"root", file("root")}},
      {{"New password of eve", "sesame\n"},
       {"Once more", "sesame\n"},
       {"Password of eve", "sesame\n"}});
  EXPECT_THAT(seen, testing::AllOf(Ends(0, "eve, by password"), Ends(0, " echo "),
                                   testing::Not(Ends(0, "sesame"))));
}

TEST_F(Security, AnImportSlowsDownToTheUsersRate) {
  ASSERT_THAT(as_root("kv user add slow --write carts --rate 100 --level all --new-password-file "
                      "shop.password"),
              Ends(0, ""));
  EXPECT_THAT(as_shop("seq -f $'slow%g\\tv' 300 | kv --user slow --endpoints 127.0.0.1:7102 "
                      "--bucket carts import - --batch 50"),
              Ends(0, ""));
  EXPECT_THAT(as_shop("kv --bucket carts count --prefix slow"), Ends(0, "300"));
  EXPECT_GT(Json::parse(as_shop("kv status -o json").out)["nodes"][1]["access"]["limited"], 0);
}

TEST_F(Security, UsersComeBackFromABackupButNotByImport) {
  ASSERT_THAT(as_root("kv user add boss --admin --new-password-file shop.password && kv export "
                      "--all | gzip > backup.gz"),
              Ends(0, ""));
  const DirectCluster empty({.nodes = 1, .settings = "[tls]\nplain_passwords = true\n"});
  const auto as = [&](const std::string& user, const Arguments& arguments) {
    return empty.kv()(arguments, "", {{"KV_USER", user}, {"KV_PASSWORD", shop().password}});
  };
  EXPECT_THAT(as("", {"status", "--tls-authority", file("ca.crt")}),
              Ends(3, "does not answer in TLS"));
  EXPECT_THAT(as("", {"import", file("backup.gz")}), Ends(0, "kv user restore"));
  const std::string whole = read_file(file("backup.gz"));
  write_file(file("cut.gz"), whole.substr(0, whole.size() - 20));
  EXPECT_THAT(as("", {"user", "restore", file("cut.gz")}), Ends(2, ""));
  ASSERT_THAT(as_shop("zcat backup.gz | head -n -1 > cut.jsonl"), Ends(0, ""));
  EXPECT_THAT(as("", {"user", "restore", file("cut.jsonl")}), Ends(2, "lacks its last line"));
  EXPECT_EQ(as("", {"user", "ls", "-o", "json"}).out, "");

  EXPECT_THAT(as("", {"user", "restore", file("backup.gz")}), Ends(4, "the cluster is open"));
  EXPECT_THAT(as("", {"status"}), Ends(0, "open to everybody"));
  EXPECT_EQ(as("", {"user", "ls"}).out, as_root("kv user ls").out);
  EXPECT_THAT(as("shop", {"--bucket", "carts", "get", "ada"}), Ends(0, "apples"));
  EXPECT_THAT(as("boss", {"user", "set", "shop", "--no-rights", "--no-channels"}), Ends(0, ""));
  EXPECT_THAT(as("boss", {"user", "restore", file("backup.gz")}), Ends(0, ""));
  EXPECT_THAT(as("shop", {"whoami"}), Ends(0, "no permissions"));
  EXPECT_THAT(as("", {"get", "hello"}), Ends(4, ""));
  EXPECT_THAT(as("boss", {"status"}), Ends(0, "anyone who reaches a peer port"));
  EXPECT_THAT(as("boss", {"login", "optional"}), Ends(0, ""));
  EXPECT_THAT(as("", {"get", "hello"}), Ends(0, "world"));
}

}  // namespace
}  // namespace kv::e2e::security_test

// scan, export and status, against fake nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"

namespace kv::cli::scan_commands_test {
namespace {

using client::testing::failure;
using client::testing::FakeNode;
using client::testing::packed;
using client::testing::RefusingPort;

class ScanCommands : public CliTest {
 protected:
  ScanCommands() {
    set_environment("KV_ENDPOINTS", node_.address());
    node_.store().write("a", "1", "");
    node_.store().write("b\t", "two\nlines", "");
    node_.store().write("c", "\xff", "");
  }

  FakeNode node_;
};

TEST_F(ScanCommands, ScanPrintsEscapedLines) {
  const CliResult scan = run({"scan"});
  EXPECT_EQ(scan.code, 0);
  EXPECT_EQ(scan.out, "a\t1\nb\\t\ttwo\\nlines\nc\t\\xff\n");
  EXPECT_EQ(scan.err, "");
  EXPECT_EQ(run({"scan", "--base64", "--prefix", "Yw=="}).out, "Yw==\t/w==\n");
}

TEST_F(ScanCommands, CountAndKeysLeaveOutValues) {
  EXPECT_EQ(run({"scan", "--keys"}).out, "a\nb\\t\nc\n");
  EXPECT_EQ(run({"scan", "--keys", "--prefix", "b", "-o", "json"}).out, "{\"key\":\"b\\t\"}\n");
  EXPECT_EQ(run({"count"}).out, "3\n");
  EXPECT_EQ(run({"count", "--start", "b", "-o", "json"}).out, "{\"count\":2}\n");
}

TEST_F(ScanCommands, ScanAsJson) {
  EXPECT_EQ(run({"scan", "-o", "json"}).out,
            "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\\t\",\"value\":\"two\\nlines\"}\n"
            "{\"key\":\"c\",\"value_base64\":\"/w==\"}\n");
  node_.store().add_sibling("a", "other");
  EXPECT_EQ(run({"scan", "-o", "json", "--limit", "1"}).json().at("values"),
            (nlohmann::json::array({"1", "other"})));
  EXPECT_EQ(run({"scan", "--limit", "1"}).out, "a\t1\na\tother\n");
}

TEST_F(ScanCommands, ScanAsTable) {
  EXPECT_EQ(run({"scan", "-o", "table"}).out,
            "KEY  VALUE\na    1\nb\\t  two\\nlines\nc    \\xff\n");
  EXPECT_EQ(run({"scan", "-o", "table", "--base64", "--start", "Yw=="}).out,
            "KEY   VALUE\nYw==  /w==\n");
  EXPECT_EQ(run({"scan", "-o", "table", "--prefix", "none"}).out, "KEY  VALUE\n");
  node_.store().add_sibling("a", "other");
  EXPECT_EQ(run({"scan", "-o", "table", "--limit", "1"}).out, "KEY  VALUE\na    1\na    other\n");
}

TEST_F(ScanCommands, ScanPassesItsBounds) {
  EXPECT_EQ(
      run({"scan", "--start", "b", "--end", "c", "--prefix", "b", "--limit", "7", "--level", "all"})
          .out,
      "b\\t\ttwo\\nlines\n");
  EXPECT_EQ(node_.last_scan().start(), "b");
  EXPECT_EQ(node_.last_scan().end(), "c");
  EXPECT_EQ(node_.last_scan().prefix(), "b");
  EXPECT_EQ(node_.last_scan().limit(), 7U);
  EXPECT_EQ(node_.last_scan().level(), v1::LEVEL_ALL);
  EXPECT_EQ(run({"scan", "--limit", "-1"}).code, 2);
  EXPECT_EQ(run({"scan", "--limit", "x"}).code, 2);
}

TEST_F(ScanCommands, ScanThatFailsMidwayKeepsWhatItPrinted) {
  node_.set_page_hook([](int) {
    return packed(failure(grpc::StatusCode::UNAVAILABLE, "2 of 3 partitions' replicas are gone"));
  });
  const CliResult scan = run({"scan"});
  EXPECT_EQ(scan.code, 5);
  EXPECT_EQ(scan.out, "a\t1\nb\\t\ttwo\\nlines\n");
  EXPECT_EQ(scan.err, "kv: 2 of 3 partitions' replicas are gone\n");
}

TEST_F(ScanCommands, ExportIsReadBackByImport) {
  std::string every_byte;
  for (int byte = 0; byte < 256; ++byte) every_byte.push_back(static_cast<char>(byte));
  node_.store().write(every_byte, every_byte, "");
  node_.store().write("{\"key\"", "", "");
  const auto all = node_.store().all();
  for (const std::vector<std::string>& flags : std::vector<std::vector<std::string>>{
           {}, {"--base64"}, {"--format", "tsv"}, {"--format", "tsv", "--base64"}}) {
    std::vector<std::string> exporting = {"export"};
    exporting.insert(exporting.end(), flags.begin(), flags.end());
    const CliResult exported = run(exporting);
    EXPECT_EQ(exported.code, 0);
    EXPECT_THAT(exported.err, testing::HasSubstr("\nexported 5 records,"));
    EXPECT_THAT(exported.err, testing::HasSubstr("is not a snapshot"))
        << "the fake node knows none";
    FakeNode other;
    std::vector<std::string> importing = {"--endpoints", other.address(), "import", "-"};
    if (flags.size() == 3) importing.emplace_back("--base64");
    const CliResult imported = run(importing, exported.out);
    EXPECT_EQ(imported.code, 0) << imported.err;
    EXPECT_EQ(other.store().all(), all);
  }
}

TEST_F(ScanCommands, ExportWritesAPrefixForASpreadsheet) {
  ASSERT_EQ(run({"put", "zip:1", "00742"}).code, 0);
  ASSERT_EQ(run({"put", "zip:2", "a\xff"}).code, 0);
  const CliResult sheet = run({"export", "--prefix", "zip:", "--format", "csv"});
  EXPECT_EQ(sheet.out,
            "\xef\xbb\xbfkey,value\r\n"
            "zip:1,\"=\"\"00742\"\"\"\r\n"
            "zip:2,a\\xff\r\n");
  EXPECT_THAT(sheet.err, testing::HasSubstr("1 of the records are not text"));
  EXPECT_EQ(run({"export", "--all", "--prefix", "zip:"}).code, 2);
  EXPECT_EQ(run({"export", "--all", "--format", "csv"}).code, 2);
}

TEST_F(ScanCommands, InvisibleCharactersOfEndpointsAreIgnored) {
  EXPECT_EQ(run({"--endpoints", "\xef\xbb\xbf" + node_.address(), "export"}).code, 0);
}

TEST_F(ScanCommands, ExportWritesALineForEachSibling) {
  node_.store().add_sibling("a", "other");
  const CliResult exported = run({"export"});
  EXPECT_EQ(exported.code, 0) << exported.err;
  EXPECT_EQ(
      exported.out.find("{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"a\",\"value\":\"other\"}\n"),
      0U)
      << exported.out;
}

// The node says that there is no such bucket once the backup has begun.
TEST_F(ScanCommands, ABackupGoesOnWithoutABucketThatIsDroppedMeanwhile) {
  v1::StatusResponse status;
  status.set_id("n1");
  status.set_version("1.2.3");
  node_.set_status(status);
  ASSERT_EQ(run({"bucket", "create", "carts", "--policy", "lww"}).code, 0);
  const auto back_up_while_scan_fails = [&](const grpc::Status& answer) {
    const int scans = node_.calls("Scan");
    node_.set_hook([=, this](const std::string& method, grpc::ServerContext&) {
      const bool is_second = method == "Scan" && node_.calls("Scan") > scans + 1;
      return is_second ? std::optional(answer) : std::nullopt;
    });
    return run({"export", "--all"});
  };
  const CliResult dropped = back_up_while_scan_fails(
      packed(failure(grpc::StatusCode::NOT_FOUND, "there is no bucket \"carts\"")));
  EXPECT_EQ(dropped.code, 0) << dropped.err;
  EXPECT_THAT(dropped.err,
              testing::HasSubstr("kv: bucket \"carts\" was dropped meanwhile: the backup has its "
                                 "definition and 0 of its records\n"));
  EXPECT_THAT(dropped.out, testing::EndsWith("{\"backup\":\"end\",\"records\":3}\n"));
  const CliResult refused = back_up_while_scan_fails(
      packed(failure(grpc::StatusCode::INVALID_ARGUMENT, "no such keys here")));
  EXPECT_EQ(refused.code, 2);
  EXPECT_THAT(refused.err, testing::HasSubstr("this backup is not complete: bucket \"carts\""));
  EXPECT_THAT(refused.out, testing::Not(testing::HasSubstr("\"end\"")));
}

class StatusCommand : public CliTest {
 protected:
  StatusCommand() {
    v1::StatusResponse response;
    response.set_cluster("demo");
    response.set_id("n1");
    response.set_version("1.2.3");
    response.set_commit("1a2b3c4");
    response.set_keys(60123);
    response.set_clock_skew_ms(-2);
    response.set_disk_bytes(4 * 1024 * 1024);
    response.set_memory_bytes(30 * 1024 * 1024);
    response.set_dot_log_entries(12);
    response.set_max_dot_log_entries(16'000'000);
    response.set_markers(1003);
    response.set_queued_bytes(1005);
    response.set_replicas_unfit(3);
    response.set_replicas_discarded(4);
    response.set_partitions(64);
    response.set_partitions_total(64);
    response.set_n(3);
    for (const auto& [id, address] :
         {std::pair{"n1", node_.address()}, std::pair{"n2", dead_.address()}}) {
      v1::StatusResponse::Member* member = response.add_members();
      member->set_id(id);
      member->set_client_address(address);
    }
    v1::StatusResponse::Peer* peer = response.add_peers();
    peer->set_id("n2");
    peer->set_debt_dots(5003);
    peer->set_debt_age_ms(12'400);
    peer->set_transfers_owed(2);
    peer->set_unreachable_ms(240'000);
    response.mutable_anti_entropy()->set_objects_sent(7);
    response.mutable_reads()->set_repairs(8);
    response.mutable_scrub()->set_different(9);
    response.mutable_scrub()->set_mended(6);
    node_.set_status(response);
  }

  FakeNode node_;
  RefusingPort dead_;
};

TEST_F(StatusCommand, WarnsOfACertificateThatEndsAndExportOfUsersThatItCannotGet) {
  v1::StatusResponse secured;
  secured.set_id("n1");
  secured.set_version("9");
  secured.set_users(2);
  secured.set_certificate_expires_ms(1000);
  node_.set_status(secured);
  EXPECT_THAT(run({"--endpoints", node_.address(), "status"}).err,
              testing::HasSubstr("n1 expires within a day"));
  EXPECT_THAT(run({"--endpoints", node_.address(), "export", "--all"}).err,
              testing::HasSubstr("lacks the users"));
}

TEST_F(StatusCommand, AsJson) {
  const CliResult status = run({"--endpoints", node_.address(), "status", "-o", "json"});
  EXPECT_EQ(status.code, 0);
  const nlohmann::json nodes = status.json().at("nodes");
  ASSERT_EQ(nodes.size(), 2U);
  EXPECT_EQ(nodes[0].at("id"), "n1");
  EXPECT_EQ(nodes[0].at("address"), node_.address());
  EXPECT_EQ(nodes[0].at("state"), "alive");
  EXPECT_EQ(nodes[0].at("version"), "1.2.3");
  EXPECT_EQ(nodes[0].at("commit"), "1a2b3c4");
  EXPECT_EQ(nodes[0].at("keys"), 60123);
  EXPECT_EQ(nodes[0].at("clock_skew_ms"), -2);
  EXPECT_EQ(nodes[0].at("disk_bytes"), 4 * 1024 * 1024);
  EXPECT_EQ(nodes[0].at("memory_bytes"), 30 * 1024 * 1024);
  EXPECT_EQ(nodes[0].at("dot_log_entries"), 12);
  EXPECT_EQ(nodes[0].at("max_dot_log_entries"), 16'000'000);
  EXPECT_EQ(nodes[0].at("markers"), 1003);
  EXPECT_EQ(nodes[0].at("queued_bytes"), 1005) << "NodeReport has no member for it";
  EXPECT_EQ(nodes[0].at("replicas_unfit"), 3);
  EXPECT_EQ(nodes[0].at("replicas_discarded"), 4);
  EXPECT_EQ(nodes[0].at("partitions"), 64);
  EXPECT_EQ(nodes[0].at("anti_entropy").at("objects_sent"), 7);
  EXPECT_EQ(nodes[0].at("reads").at("repairs"), 8);
  EXPECT_EQ(nodes[0].at("scrub").at("mended"), 6);
  EXPECT_THAT(
      status.err,
      testing::HasSubstr("scrub has found 9 keys in which replicas differed, and repaired 6 here"));
  EXPECT_EQ(nodes[0].at("peers"), (nlohmann::json::array({{{"id", "n2"},
                                                           {"alive", false},
                                                           {"tls", false},
                                                           {"debt_dots", 5003},
                                                           {"debt_age_ms", 12'400},
                                                           {"transfers_owed", 2},
                                                           {"unreachable_ms", 240'000},
                                                           {"clock_skew_ms", 0}}})));
  EXPECT_EQ(nodes[1].at("id"), "n2");
  EXPECT_EQ(nodes[1].at("state"), "unreachable");
  EXPECT_EQ(nodes[1].at("error"), dead_.address() + ": cannot connect");
}

TEST_F(StatusCommand, AsTable) {
  const CliResult status = run({"--endpoints", dead_.address() + "," + node_.address(), "status"});
  EXPECT_EQ(status.code, 0);
  for (const char* text : {"NODE", "1.2.3 (1a2b3c4)", "60,123", "4.0 MiB", "64/64",
                           "n2 unreachable, lags by 5,003 writes for 12.4 s"}) {
    EXPECT_NE(status.out.find(text), std::string::npos) << status.out;
  }
  EXPECT_EQ(status.out, run({"--endpoints", node_.address(), "status", "-o", "table"}).out);
}

TEST_F(StatusCommand, CountsTheCatalogAsNoPartition) {
  v1::StatusResponse response;
  response.set_id("n1");
  response.set_partitions(64);
  response.set_partitions_total(64);
  response.set_replicas_unfit(65);
  response.set_replicas_filling(65);
  response.add_members()->set_id("n1");
  response.mutable_members(0)->set_client_address(node_.address());
  node_.set_status(response);
  EXPECT_THAT(run({"--endpoints", node_.address(), "status"}).out,
              testing::HasSubstr("64/64 (64 bootstrapping)"));
}

TEST_F(StatusCommand, BeginsWithASentence) {
  v1::StatusResponse response;
  response.set_id("n1");
  response.set_n(3);
  response.set_replicas_filling(1);
  response.set_replicas_unfit(1);
  response.set_partitions_moving(5);
  for (const auto& [id, address] :
       {std::pair{"n1", node_.address()}, std::pair{"n2", dead_.address()}}) {
    response.add_members()->set_id(id);
    response.mutable_members()->rbegin()->set_client_address(address);
  }
  response.add_peers()->set_id("n2");
  response.mutable_peers(0)->set_unreachable_ms(240'000);
  node_.set_status(response);
  v1::ClusterResponse cluster;
  cluster.add_members()->set_id("n1");
  cluster.mutable_members(0)->set_state("member");
  cluster.add_members()->set_id("n2");
  cluster.mutable_members(1)->set_state("leaves");
  node_.set_cluster(cluster);
  const CliResult status = run({"--endpoints", node_.address(), "status"});
  EXPECT_THAT(status.out,
              testing::StartsWith("n2 has been unreachable for 4 min; every key still has 1 copy; "
                                  "reads and writes at QUORUM fail; n2 is leaving; 5 partitions "
                                  "are moving\nNODE"));
}

TEST_F(StatusCommand, FitsANarrowTerminal) {
  out_is_terminal_ = true;
  std::istringstream lines(run({"--endpoints", node_.address(), "status"}).out);
  std::string line;
  std::getline(lines, line);  // the sentence
  while (std::getline(lines, line)) EXPECT_LE(line.size(), 80U) << line;
}

TEST_F(StatusCommand, OfManyPeersThoseInTroubleAreNamed) {
  v1::StatusResponse response;
  response.set_id("n1");
  for (int i = 2; i <= 40; ++i) {
    v1::StatusResponse::Peer* peer = response.add_peers();
    peer->set_id("n" + std::to_string(i));
    peer->set_alive(i != 17);
  }
  node_.set_status(response);
  const std::string out = run({"--endpoints", node_.address(), "status"}).out;
  EXPECT_THAT(out, testing::HasSubstr("n17 unreachable; 38 more ok"));
}

TEST_F(StatusCommand, SaysWhoseClockIsOff) {
  v1::StatusResponse response;
  response.set_id("n1");
  response.set_clock_skew_ms(5003);
  response.set_skewed(true);
  node_.set_status(response);
  const CliResult json = run({"--endpoints", node_.address(), "status", "-o", "json"});
  EXPECT_EQ(json.json().at("nodes")[0].at("state"), "skewed");
  EXPECT_EQ(json.json().at("nodes")[0].at("clock_skew_ms"), 5003);
  const CliResult table = run({"--endpoints", node_.address(), "status", "-o", "table"});
  EXPECT_NE(table.out.find("skewed"), std::string::npos) << table.out;
  EXPECT_NE(table.out.find("5003 ms"), std::string::npos) << table.out;
}

TEST_F(StatusCommand, FailsWhenNobodyAnswers) {
  const CliResult status = run({"--endpoints", dead_.address(), "status"});
  EXPECT_EQ(status.code, 3);
  EXPECT_EQ(status.out, "");
  EXPECT_EQ(run({"--endpoints", dead_.address(), "status", "-o", "json"}).error().at("code"),
            "UNAVAILABLE");
}

}  // namespace
}  // namespace kv::cli::scan_commands_test

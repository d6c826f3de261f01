// The configuration files that are shipped are right, and so are the manual's tables of settings.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/runtime/config/config.h"
#include "node/runtime/config/sample.h"

namespace kv::cluster_configs_test {
namespace {

namespace fs = std::filesystem;

fs::path source_folder() {
  const char* source = std::getenv("KV_SOURCE_DIR");
  return source == nullptr ? "." : source;
}
fs::path configs_folder() { return source_folder() / "cluster-configs"; }

Config shipped(const char* name) {
  auto config = load_config((configs_folder() / name).string());
  EXPECT_TRUE(config.ok()) << config.status().message();
  return config.ok() ? *config : Config{};
}

TEST(ClusterConfigs, EveryFileLoads) {
  std::set<std::string> names;
  for (const auto& entry : fs::directory_iterator(configs_folder())) {
    if (entry.path().extension() != ".toml") continue;
    names.insert(entry.path().filename().string());
    const auto config = load_config(entry.path().string());
    EXPECT_TRUE(config.ok()) << config.status().message();
  }
  EXPECT_EQ(names,
            (std::set<std::string>{"five-nodes-three-zones.toml", "one-node.toml",
                                   "three-nodes.toml", "three-regions.toml", "two-regions.toml"}));
}

TEST(ClusterConfigs, HoldTheNodesThatTheyAreNamedFor) {
  EXPECT_EQ(list_nodes(shipped("one-node.toml")), "n1\t127.0.0.1:7101\t127.0.0.1:7201\t-\n");
  EXPECT_EQ(list_nodes(shipped("three-nodes.toml")),
            "n1\t127.0.0.1:7101\t127.0.0.1:7201\t-\n"
            "n2\t127.0.0.1:7102\t127.0.0.1:7202\t-\n"
            "n3\t127.0.0.1:7103\t127.0.0.1:7203\t-\n");
  const Config five = shipped("five-nodes-three-zones.toml");
  ASSERT_EQ(five.nodes.size(), 5u);
  std::set<std::string> zones;
  for (const ConfigNode& node : five.nodes) zones.insert(node.zone);
  EXPECT_EQ(zones, (std::set<std::string>{"a", "b", "c"}));
}

// `text` with its commented settings switched on: lines that begin with `mark` and a section or a setting.
std::string switched_on(const std::string& text, const std::string& mark) {
  return std::regex_replace(text, std::regex("(^|\n)" + mark + "(?=\\[|[a-z_]+ = )"), "$1");
}

std::string read_source(const char* name) {
  std::ostringstream text;
  text << std::ifstream(source_folder() / name).rdbuf();
  return text.str();
}

TEST(Sample, IsAConfigurationAsItIsAndWithEverySettingSwitchedOn) {
  const std::string sample = sample_config();
  for (const std::string& text : {sample, switched_on(sample, "#")}) {
    const auto config = parse_config(text, "sample.toml");
    ASSERT_TRUE(config.ok()) << config.status().message() << "\n" << text;
    EXPECT_EQ(config->limits.max_watchers, Config().limits.max_watchers);
    EXPECT_EQ(config->storage.change_log_bytes, Config().storage.change_log_bytes);
  }
  EXPECT_NE(parse_config(switched_on(sample, "#"), "sample.toml")->nodes.front().redis, "");
}

TEST(PackagedConfiguration, IsRightAsItIsAndWithItsCommentedSettings) {
  const std::string text = read_source("packaging/etc/dunlin/dunlin.toml");
  for (const std::string& each : {text, switched_on(text, "# ")}) {
    const auto config = parse_config(each, "dunlin.toml");
    EXPECT_TRUE(config.ok()) << config.status().message() << "\n" << each;
  }
}

// Without links and backticks.
std::string plain(const std::string& line) {
  return std::regex_replace(line, std::regex(R"(`|\[(?=[^\]]*\]\()|\]\([^)]*\))"), "");
}

// Each cell of the setting's row in the manual begins with what the list of settings says; more may follow.
std::vector<std::string> expected_cells(const SettingRow& row) {
  const auto code = [](const std::string& text) { return "`" + text + "`"; };
  return {code(row.name), row.absent == row.value ? code(row.absent) : row.absent, row.allowed,
          row.sentence};
}

bool begins_as(const std::string& line, const std::vector<std::string>& expected) {
  const std::vector<std::string> cells = absl::StrSplit(plain(line), " | ");
  return cells.size() == expected.size() && cells.front() == "| " + plain(expected.front()) &&
         std::equal(cells.begin() + 1, cells.end(), expected.begin() + 1,
                    [](const std::string& cell, const std::string& part) {
                      return cell.starts_with(plain(part));
                    });
}

// The lines of each section's table; "" is the part before the first section.
std::map<std::string, std::vector<std::string>> rows_in_manual() {
  std::istringstream page(read_source("docs/configuration.md"));
  std::map<std::string, std::vector<std::string>> rows;
  std::string heading;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("#")) heading = line;
    if (!heading.starts_with("### ") || !line.starts_with("| `")) continue;
    const std::size_t bracket = heading.find(']');  // of "### `[storage]`"
    const std::string section =
        bracket == std::string::npos
            ? ""
            : heading.substr(heading.rfind('[') + 1, bracket - heading.rfind('[') - 1);
    rows[section].push_back(line);
  }
  return rows;
}

TEST(Manual, HasARowForEverySettingThatBeginsAsTheListOfSettingsSays) {
  auto manual = rows_in_manual();
  for (const SettingRow& row : setting_rows()) {
    std::vector<std::string>& rows = manual[row.section];
    const std::vector<std::string> expected = expected_cells(row);
    const auto at = std::find_if(rows.begin(), rows.end(), [&](const std::string& line) {
      return begins_as(line, expected);
    });
    if (at == rows.end()) {
      ADD_FAILURE() << "docs/configuration.md needs this row in the table of [" << row.section
                    << "]; more may follow in each cell:\n| " << absl::StrJoin(expected, " | ")
                    << " |";
    } else {
      rows.erase(at);
    }
  }
  for (const auto& [section, rows] : manual)
    for (const std::string& line : rows)
      ADD_FAILURE() << "no such setting in [" << section << "], or not like this: " << line;
}

}  // namespace
}  // namespace kv::cluster_configs_test

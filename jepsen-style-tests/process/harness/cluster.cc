#include "jepsen-style-tests/process/harness/cluster.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <stdexcept>

namespace kv::e2e {
namespace {

std::string last_lines(const std::string& text, std::size_t count) {
  std::size_t start = text.size();
  for (std::size_t i = 0; i <= count && start != std::string::npos && start > 0; ++i)
    start = text.rfind('\n', start - 1);
  return start == std::string::npos || start == 0 ? text : text.substr(start + 1);
}

bool hears_all(const Json& node) {
  if (node.at("state") != "alive") return false;
  const Json& peers = node.at("peers");
  return std::all_of(peers.begin(), peers.end(),
                     [](const Json& peer) { return peer.at("alive") == true; });
}

bool is_filled(const Json& node) { return node.value("replicas_filling", 0) == 0; }

bool votes(const Json& node) {
  return is_filled(node) && node.value("strict_waiting", 0) == 0 &&
         node.value("membership_waiting", 0) == 0;
}

// The others may not know yet that a node which is being filled has lost its writes.
bool owes_nothing(const Json& node) {
  if (!is_filled(node)) return false;
  const Json& peers = node.at("peers");
  return std::all_of(peers.begin(), peers.end(),
                     [](const Json& peer) { return peer.at("debt_dots") == 0; });
}

}  // namespace

Cluster::Cluster(const ClusterOptions& options) {
  std::string text = "cluster = \"" + options.name + "\"\n" + options.root;
  if (!options.default_level.empty()) text += "default_level = \"" + options.default_level + "\"\n";
  for (std::size_t i = 1; i <= options.nodes; ++i) {
    Node node = {
        .id = "n" + std::to_string(i), .client = reserve_address(), .peer = reserve_address()};
    text += "[[node]]\nid = \"" + node.id + "\"\nclient = \"" + node.client + "\"\npeer = \"" +
            node.peer + "\"\n";
    if (!options.zones.empty()) text += "zone = \"" + options.zones.at(i - 1) + "\"\n";
    if (!options.regions.empty()) {
      node.region = options.regions.at(i - 1);
      text += "region = \"" + node.region + "\"\n";
    }
    if (options.with_metrics) {
      node.metrics = reserve_address();
      text += "metrics = \"" + node.metrics + "\"\n";
    }
    if (options.with_redis) {
      node.redis = reserve_address();
      text += "redis = \"" + node.redis + "\"\n";
    }
    nodes_.push_back(node);
  }
  write_file(config(), text + options.settings);
}

const Node& Cluster::node(const std::string& id) const {
  const auto found =
      std::find_if(nodes_.begin(), nodes_.end(), [&](const Node& node) { return node.id == id; });
  if (found == nodes_.end()) throw std::invalid_argument("no node " + id);
  return *found;
}

Kv Cluster::kv() const {
  std::string endpoints;
  for (const Node& node : nodes_) endpoints += (endpoints.empty() ? "" : ",") + node.client;
  return Kv(endpoints);
}

Kv Cluster::at(const std::string& id) const { return Kv(node(id).client); }

std::string Cluster::redis(const std::string& id, const Arguments& arguments) const {
  const std::string& address = node(id).redis;
  Arguments argv = {"redis-cli", "-p", address.substr(address.rfind(':') + 1)};
  argv.insert(argv.end(), arguments.begin(), arguments.end());
  return run({.argv = argv}).out;
}

std::string Cluster::log(const std::string& id) const { return read_file(folder(id) + "/log"); }

void Cluster::wipe(const std::string& id) {
  stop(id);
  std::filesystem::remove_all(folder(id) + "/data");
}

std::string Cluster::damage_manifest(const std::string& id) {
  stop(id);
  const std::string data = folder(id) + "/data";
  for (const auto& entry : std::filesystem::directory_iterator(data))
    if (entry.path().filename().string().starts_with("MANIFEST"))
      write_file(entry.path(), "no manifest");
  return data;
}

Json Cluster::status_of(const std::string& id) const {
  const Result result = at(id)({"-o", "json", "status", "--timeout", "5s"});
  if (result.code != 0) return nullptr;
  const Json status = Json::parse(result.out);
  for (const Json& node : status.at("nodes"))
    if (node.at("id") == id && node.at("state") != "unreachable") return node;
  return nullptr;
}

void Cluster::await_answer(const std::string& id) const {
  if (!eventually([&] { return status_of(id) != nullptr; }))
    throw std::runtime_error(id + " does not answer; its log ends with\n" +
                             last_lines(log(id), 20));
}

// Until all nodes hear each other and their statuses, taken in one look, are as `holds` wants them.
// The endpoints name every node, so the answer has them all.
void Cluster::await_all(const std::function<bool(const Json&)>& holds,
                        const std::string& otherwise) const {
  Result result;
  const bool came_true = eventually([&] {
    result = kv()({"-o", "json", "status", "--timeout", "5s"});
    if (result.code != 0) return false;
    const Json all = Json::parse(result.out).at("nodes");
    return std::all_of(all.begin(), all.end(), hears_all) && holds(all);
  });
  if (!came_true) throw std::runtime_error(otherwise + ": " + kv()({"status"}).out + result.out);
}

void Cluster::await_connected() const {
  await_all([](const Json&) { return true; }, "the nodes do not all hear each other");
}

void Cluster::await_votes() const {
  await_all(
      [](const Json& all) {
        return std::all_of(all.begin(), all.end(), [&](const Json& node) {
          return votes(node) && node.at("peers").size() + 1 == all.size() &&
                 node.value("cluster_version", 0) == all.front().value("cluster_version", 0);
        });
      },
      "the nodes do not all vote");
}

void Cluster::await_format() const {
  await_all(
      [](const Json& all) {
        return all.size() == 1 || all.front().value("cluster_version", 0) > 1;
      },
      "the new cluster does not vote on its disk format");
}

void Cluster::await_votes(const std::string& id) const {
  const auto is_voting = [&] {
    const Json status = status_of(id);
    return !status.is_null() && votes(status);
  };
  if (!eventually(is_voting))
    throw std::runtime_error(id + " does not vote: " + status_of(id).dump());
}

void Cluster::await_unheard(const std::string& id, const std::string& other) const {
  const auto is_unheard = [&] {
    const Json status = status_of(id);
    if (status == nullptr) return false;
    for (const Json& peer : status.at("peers"))
      if (peer.at("id") == other) return !peer.at("alive").get<bool>();
    return false;
  };
  if (!eventually(is_unheard)) throw std::runtime_error(id + " still hears " + other);
}

void Cluster::await_nothing_owed() const {
  await_all([](const Json& all) { return std::all_of(all.begin(), all.end(), owes_nothing); },
            "the nodes still owe each other");
}

Records Cluster::held_by(const std::string& id) const {
  const Result result = at(id)({"export", "--level", "one"});
  if (result.code != 0) throw std::runtime_error("no export from " + id + ": " + result.err);
  return parse_json_lines(result.out);
}

void Cluster::await_same_everywhere() const {
  await_all([](const Json& all) { return std::all_of(all.begin(), all.end(), is_filled); },
            "the nodes are not all filled");
  std::string different;
  const bool same = eventually([&] {
    const Records first = held_by(nodes_.front().id);
    return std::all_of(nodes_.begin() + 1, nodes_.end(), [&](const Node& node) {
      different = difference(first, held_by(node.id));
      return different.empty();
    });
  });
  if (!same) throw std::runtime_error("the nodes do not hold the same: " + different);
}

void Cluster::show_logs_if_failed() const {
  const testing::TestInfo* test = testing::UnitTest::GetInstance()->current_test_info();
  const bool failed =
      test != nullptr ? test->result()->Failed() : testing::UnitTest::GetInstance()->Failed();
  if (!failed && std::uncaught_exceptions() == 0) return;
  for (const Node& node : nodes_)
    std::cerr << "--- the end of the log of " << node.id << "\n" << last_lines(log(node.id), 20);
}

}  // namespace kv::e2e

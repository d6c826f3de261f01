#include "jepsen-style-tests/process/harness/plans.h"

#include <gtest/gtest.h>

namespace kv::e2e {

Json cluster_seen_by(const Cluster& cluster, const std::string& id) {
  const Result result = cluster.at(id)({"cluster", "status", "-o", "json"});
  return result.code == 0 ? Json::parse(result.out) : Json();
}

std::uint64_t plan(const Cluster& cluster, const std::string& by, Arguments changes) {
  Arguments arguments = {"cluster", "plan", "-o", "json"};
  arguments.insert(arguments.end(), changes.begin(), changes.end());
  const Result planned = cluster.at(by)(arguments);
  EXPECT_EQ(planned.code, 0) << planned;
  return planned.code == 0 ? Json::parse(planned.out)["version"].get<std::uint64_t>() : 0;
}

void commit(const Cluster& cluster, const std::string& by, std::uint64_t version, Arguments more) {
  Arguments arguments = {"cluster", "commit", "--version", std::to_string(version)};
  arguments.insert(arguments.end(), more.begin(), more.end());
  const Result committed = cluster.at(by)(arguments);
  EXPECT_EQ(committed.code, 0) << committed;
}

void await_done(const Cluster& cluster, const std::string& by) {
  EXPECT_TRUE(eventually([&] {
    const Json seen = cluster_seen_by(cluster, by);
    return !seen.is_null() && seen["plan"]["state"] == "done";
  })) << cluster_seen_by(cluster, by);
}

std::string add(const Cluster& cluster, const std::string& id) {
  return id + "=" + cluster.node(id).client;
}

}  // namespace kv::e2e

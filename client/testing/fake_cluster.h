// Several fake nodes as members of one cluster, each of which holds every key.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/testing/fake_node.h"

namespace kv::client::testing {

inline v1::LayoutResponse layout_of(const std::vector<std::string>& addresses) {
  v1::LayoutResponse layout;
  layout.set_cluster("test");
  layout.set_version(1);
  layout.set_partitions(1);
  auto* space = layout.add_spaces();
  space->set_n(static_cast<std::uint32_t>(addresses.size()));
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    auto* member = layout.add_members();
    member->set_id("n" + std::to_string(i + 1));
    member->set_client_address(addresses[i]);
    space->add_replicas(static_cast<std::uint32_t>(i));
  }
  auto* bucket = layout.add_buckets();
  bucket->set_name("default");
  bucket->set_n(space->n());
  return layout;
}

class FakeCluster {
 public:
  explicit FakeCluster(std::size_t size = 3) {
    for (std::size_t i = 0; i < size; ++i) nodes_.push_back(std::make_unique<FakeNode>(store_));
    tell_layout(addresses());
  }

  // One node for each entry.
  explicit FakeCluster(const std::vector<std::string>& regions) : FakeCluster(regions.size()) {
    regions_ = regions;
    for (std::size_t i = 0; i < regions.size(); ++i) nodes_[i]->set_region(regions[i]);
    tell_layout(addresses());
  }

  FakeNode& node(std::size_t i) { return *nodes_[i]; }
  std::vector<std::string> addresses() const {
    std::vector<std::string> addresses;
    addresses.reserve(nodes_.size());
    for (const auto& node : nodes_) addresses.push_back(node->address());
    return addresses;
  }
  // What each node says of where the members are.
  void tell_layout(const std::vector<std::string>& addresses) {
    v1::LayoutResponse layout = layout_of(addresses);
    v1::StatusResponse status;
    for (std::size_t i = 0; i < regions_.size(); ++i) {
      layout.mutable_members(static_cast<int>(i))->set_region(regions_[i]);
      auto* member = status.add_members();
      member->set_id("n" + std::to_string(i + 1));
      member->set_client_address(addresses[i]);
      member->set_region(regions_[i]);
    }
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      layout.set_id("n" + std::to_string(i + 1));
      nodes_[i]->set_layout(layout);
      status.set_id(layout.id());
      if (!regions_.empty()) nodes_[i]->set_status(status);
    }
  }
  FakeStore& store() { return *store_; }

 private:
  std::shared_ptr<FakeStore> store_ = std::make_shared<FakeStore>();
  std::vector<std::unique_ptr<FakeNode>> nodes_;
  std::vector<std::string> regions_;
};

}  // namespace kv::client::testing

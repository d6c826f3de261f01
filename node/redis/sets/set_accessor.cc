#include "node/redis/sets/set_accessor.h"

#include <optional>
#include <utility>

#include "node/redis/key/names.h"

namespace kv::redis {

bool SetAccessor::contains(const std::string& member) {
  return !view_.is_expired() && view_.has_value(view_.leaf_at(member_leaf(member)));
}

std::vector<std::string> SetAccessor::members() {
  const Order& stored = names();
  std::vector<std::string> members;
  members.reserve(stored.size());
  for (Order::Element& each : stored.in({0, stored.size()}))
    members.push_back(elements_.full_name(std::move(each.name)));
  return members;
}

void SetAccessor::add(const std::string& member) {
  const storage::Leaf leaf = member_leaf(member);
  if (is_shortened(leaf.element)) writes_.put_full_name({{leaf.element}, member});
  writes_.put(view_.leaf_at(leaf), "");
}

void SetAccessor::remove(const std::string& member) {
  const storage::Leaf leaf = member_leaf(member);
  writes_.put(view_.leaf_at(leaf), std::nullopt);
  if (is_shortened(leaf.element)) writes_.put(view_.leaf_at(name_leaf(leaf.element)), std::nullopt);
}

}  // namespace kv::redis

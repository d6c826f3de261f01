// A shopping cart, a session and a watch. Usage: example_shop HOST:PORT HOST:PORT
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>

#include "kv/client.h"

using kv::client::Client;
using kv::client::Leaf;
using kv::client::LeafChange;
using kv::client::LeafEntry;
using kv::client::Level;
using kv::client::Session;
using kv::client::WatchUpdate;

namespace {

template <typename T>
T must(kv::client::Result<T> result) {
  if (result.ok()) return std::move(result).value();
  std::cerr << "shop: " << result.failure().message << "\n";
  std::_Exit(1);
}

void shop(Client& here, Client& there) {
  // A cart is a map of counters, so what is added at different nodes adds up.
  const std::string carts = must(here.create_bucket({.name = "cart-items", .policy = "map"})).name;
  const Leaf apples{.path = {"apples"}, .policy = "counter"};
  const auto add = LeafChange::Kind::kAdd;
  must(here.update("flo", apples, {.kind = add, .amount = 2}, {.bucket = carts}));
  must(there.update("flo", apples, {.kind = add, .amount = 1}, {.bucket = carts}));
  std::string count;
  must(here.leaves("flo", {"apples"}, {.bucket = carts}, [&](LeafEntry&& item) {
    count = std::move(item.value);
    return true;
  }));

  // With the session of a write, a read at ONE sees that write at any node.
  Session session;
  const std::chrono::minutes ttl(30);
  must(here.put("login:flo", "Flo", {.level = Level::kOne, .ttl = ttl, .session = &session}));
  const auto login = must(there.get("login:flo", {.level = Level::kOne, .session = &session}));

  // A watch reports what changes after its first update.
  bool has_begun = false;
  must(there.watch({.prefix = "order:flo", .cluster = true}, [&](WatchUpdate&& update) {
    if (!std::exchange(has_begun, true)) must(here.put("order:flo", "paid"));
    if (!update.event.has_value()) return true;
    const std::string& state = update.event->shown.at(0).value;
    std::cout << login.values.at(0) << " has " << state << " for " << count << " apples\n";
    return false;
  }));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "Usage: example_shop HOST:PORT HOST:PORT\n";
    return 2;
  }
  const auto here = Client::create({.endpoints = {argv[1]}});
  const auto there = Client::create({.endpoints = {argv[2]}});
  if (!here.ok() || !there.ok()) {
    std::cerr << "shop: " << (here.ok() ? there : here).status().message() << "\n";
    return 2;
  }
  shop(**here, **there);
}

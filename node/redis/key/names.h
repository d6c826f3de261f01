// Fields and members as they are stored. A storage key holds a name of 1 KiB at most, and no empty one. Of any other name it holds the
// beginning and a digest, and the whole name is a value beside it (node/keyspace/layout/key_layout.h): so it may be as long as a value, and names
// keep their order as far as they differ in what a storage key holds.
//
// What is written in this way is a map like any other to older nodes: they keep it and hand it on, and show it by its stored name.
#pragma once

#include <string>
#include <string_view>

#include "node/base/limits.h"

namespace kv::redis {

// `most`: bytes that are stored as they are.
std::string stored_name(const std::string& name, std::size_t most = kMaxFieldBytes);
bool is_shortened(std::string_view stored);

// The name of a key: only the empty one is stored as another.
std::string stored_key(const std::string& key);
std::string shown_key(const std::string& stored);

}  // namespace kv::redis

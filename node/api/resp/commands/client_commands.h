// The parts of the CLIENT command that HELLO and the server also need.
#pragma once

#include <string>

#include "node/api/resp/access.h"

namespace kv {

// Returns an error if `name` is not a valid client name, and a null reply otherwise.
RedisReply check_client_name(const std::string& name);

// Makes this node answer the queries that CLIENT LIST and CLIENT KILL send from other nodes.
// Must be called once, before the node receives such queries.
void serve_client_queries(RedisAccess& access);

}  // namespace kv

// Settings that the environment has instead of the configuration file, as containers are given them:
//
//   DUNLIN_CLUSTER         cluster
//   DUNLIN_LOG_LEVEL       level, in [log]
//   DUNLIN_NODE_2_CLIENT   client, in the second [[node]]
//
// Pure functions, but for settings_in_environment.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "node/runtime/config/toml_tree.h"

namespace kv {

struct Variable {
  std::string name;
  std::string value;
};

// By name. `others`: variables that mean something else.
std::vector<Variable> settings_in_environment(const std::set<std::string>& others);

// In errors, lines from this one on stand for variables, in their order.
constexpr int kFirstVariable = 1 << 30;

// Puts them into the tree of a file. Its reader then judges them, too, and finds those that it does not know.
void add_variables(const std::vector<Variable>& variables, TomlValue& root);

}  // namespace kv

// The help texts of kv bucket.
#pragma once

#include <string>
#include <vector>

#include "client/cli/commands/command.h"

namespace kv::cli {

std::string bucket_overview();
std::vector<ActionHelp> bucket_actions();

}  // namespace kv::cli

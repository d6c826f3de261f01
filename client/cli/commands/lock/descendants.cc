#include "client/cli/commands/lock/descendants.h"

#include <absl/strings/numbers.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <utility>

namespace kv::cli {
namespace {

// From "7 (any ) name) S 1 ...". 0: it has ended meanwhile.
pid_t parent_in(const std::filesystem::path& stat) {
  std::string text;
  std::getline(std::ifstream(stat), text, '\0');
  char state = 0;
  pid_t parent = 0;
  std::istringstream(text.substr(text.rfind(')') + 1)) >> state >> parent;
  return parent;
}

}  // namespace

std::vector<pid_t> descendants_of(pid_t ancestor) {
  std::map<pid_t, std::vector<pid_t>> children;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error), end; it != end; it.increment(error))
    if (pid_t pid = 0; absl::SimpleAtoi(it->path().filename().string(), &pid))
      children[parent_in(it->path() / "stat")].push_back(pid);
  std::vector<pid_t> all = std::exchange(children[ancestor], {});
  for (std::size_t i = 0; i < all.size(); ++i)
    for (const pid_t child : std::exchange(children[all[i]], {})) all.push_back(child);
  return all;
}

}  // namespace kv::cli

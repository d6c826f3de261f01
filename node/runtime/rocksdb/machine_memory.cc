#include "node/runtime/rocksdb/machine_memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string_view>
#include <vector>

#include "absl/strings/str_split.h"

namespace kv::storage {
namespace {

// The least number in the files `name` of `group` and the groups around it: each of them limits it. A file that is absent or
// says "max" limits nothing.
std::uint64_t least_limit(const std::string& mount, std::string group, const char* name) {
  std::uint64_t least = UINT64_MAX;
  for (;;) {
    std::uint64_t bytes = 0;
    if (std::ifstream(mount + group + "/" + name) >> bytes && bytes > 0)
      least = std::min(least, bytes);
    const std::size_t parent = group.rfind('/');
    if (group.empty() || parent == std::string::npos) return least;
    group.resize(parent);
  }
}

constexpr int kOtherFiles = 64;  // logs, tables being written, a few nodes

int open_files_limit() {
  struct rlimit files = {};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return 1024;
  return static_cast<int>(std::min<rlim_t>(files.rlim_cur, 1 << 30));
}

}  // namespace

std::uint64_t usable_memory_bytes(const std::string& root) {
  std::uint64_t bytes = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                        static_cast<std::uint64_t>(::sysconf(_SC_PAGE_SIZE));
  std::ifstream groups(root + "/proc/self/cgroup");  // "number:controllers:group"
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    const std::string mount = root + "/sys/fs/cgroup";
    if (fields[1].empty())  // version 2
      bytes = std::min(bytes, least_limit(mount, fields[2], "memory.max"));
    else if (fields[1] == "memory")
      bytes = std::min(bytes, least_limit(mount + "/memory", fields[2], "memory.limit_in_bytes"));
  }
  return bytes;
}

int most_open_tables() { return std::clamp(open_files_limit() / 2, 64, 4096); }

int lowest_client_socket() {
  const int limit = open_files_limit();
  return std::min(most_open_tables() + kOtherFiles, limit - limit / 4);
}

}  // namespace kv::storage

#include "node/runtime/rocksdb/machine_memory.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string_view>
#include <vector>

#include "absl/strings/str_split.h"

namespace kv::storage {
namespace {

// The directories of the process's control groups, of both versions, and of the groups around them:
// each of them limits it.
std::vector<std::string> control_groups(const std::string& root, const std::string& controller) {
  std::vector<std::string> directories;
  std::ifstream groups(root + "/proc/self/cgroup");  // "number:controllers:group"
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    const std::vector<std::string> controllers = absl::StrSplit(fields[1], ',');
    const bool is_version_2 = fields[1].empty();
    if (!is_version_2 && std::ranges::count(controllers, controller) == 0) continue;
    directories.push_back(root + "/sys/fs/cgroup/" + (is_version_2 ? "" : controller + "/"));
    for (const absl::string_view name : absl::StrSplit(fields[2], '/', absl::SkipEmpty()))
      directories.push_back(directories.back() + std::string(name) + "/");
  }
  return directories;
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
  // A file that is absent or says "max" limits nothing.
  for (const std::string& group : control_groups(root, "memory"))
    for (const char* name : {"memory.max", "memory.limit_in_bytes"})
      if (std::uint64_t limit = 0; std::ifstream(group + name) >> limit && limit > 0)
        bytes = std::min(bytes, limit);
  return bytes;
}

std::uint32_t usable_cores(const std::string& root) {
  cpu_set_t allowed;
  std::int64_t cores = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0
                           ? CPU_COUNT(&allowed)
                           : ::sysconf(_SC_NPROCESSORS_ONLN);
  for (const std::string& group : control_groups(root, "cpu")) {
    std::int64_t quota = 0;
    std::int64_t period = 0;
    std::ifstream(group + "cpu.max") >> quota >> period;
    std::ifstream(group + "cpu.cfs_quota_us") >> quota;
    std::ifstream(group + "cpu.cfs_period_us") >> period;
    if (quota > 0 && period > 0) cores = std::min(cores, (quota + period - 1) / period);
  }
  return static_cast<std::uint32_t>(cores);
}

int most_open_tables() { return std::clamp(open_files_limit() / 2, 64, 4096); }

int lowest_client_socket() {
  const int limit = open_files_limit();
  return std::min(most_open_tables() + kOtherFiles, limit - limit / 4);
}

}  // namespace kv::storage

#include "client/cli/commands/lock/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <span>
#include <string_view>

namespace kv::cli {
namespace {

struct Process {
  pid_t pid;
  pid_t parent;
};

// Linux has no more. Only the pages that are used take memory.
constexpr std::size_t kMostProcesses = 4 << 20;

pid_t number_at(std::string_view text) {
  pid_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// From "7 (any ) name) S 1 ...". 0: it has ended meanwhile.
pid_t parent_of(int proc, const char* pid) {
  const int folder = ::openat(proc, pid, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return 0;
  const int file = ::openat(folder, "stat", O_RDONLY | O_CLOEXEC);
  ::close(folder);
  if (file < 0) return 0;
  std::array<char, 512> buffer{};
  const ssize_t size = ::read(file, buffer.data(), buffer.size());
  ::close(file);
  const std::string_view text(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  constexpr std::size_t kToParent = std::string_view(") S ").size();
  const std::size_t name_end = text.rfind(')');
  if (name_end == std::string_view::npos || name_end + kToParent >= text.size()) return 0;
  return number_at(text.substr(name_end + kToParent));
}

// Returns the part of `table` that it has filled.
std::span<Process> list_processes(std::span<Process> table) {
  const int proc = ::open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (proc < 0) return {};
  std::size_t count = 0;
  std::array<dirent64, 32> buffer{};
  const auto* const bytes = reinterpret_cast<const char*>(buffer.data());
  for (ssize_t size = 0; (size = ::getdents64(proc, buffer.data(), sizeof buffer)) > 0;) {
    for (ssize_t at = 0; at < size && count < table.size();) {
      const auto* const entry = reinterpret_cast<const dirent64*>(bytes + at);
      if (const pid_t pid = number_at(entry->d_name); pid > 0)
        table[count++] = {pid, parent_of(proc, entry->d_name)};
      at += entry->d_reclen;
    }
  }
  ::close(proc);
  return table.first(count);
}

}  // namespace

bool signal_descendants(pid_t ancestor, int number) {
  constexpr std::size_t kBytes = kMostProcesses * sizeof(Process);
  void* const memory = ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE,
                              MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) return false;
  const std::span<Process> all = list_processes({static_cast<Process*>(memory), kMostProcesses});
  // Descendants move to the front, generation by generation.
  auto others = all.begin();
  const auto add_children_of = [&](pid_t parent) {
    others = std::partition(others, all.end(),
                            [parent](const Process& each) { return each.parent == parent; });
  };
  add_children_of(ancestor);
  for (auto next = all.begin(); next != others; ++next) add_children_of(next->pid);
  for (auto next = all.begin(); next != others; ++next) ::kill(next->pid, number);
  const bool has_any = others != all.begin();
  ::munmap(memory, kBytes);
  return has_any;
}

}  // namespace kv::cli

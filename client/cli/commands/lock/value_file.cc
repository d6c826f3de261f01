#include "client/cli/commands/lock/value_file.h"

#include <absl/strings/str_cat.h>

#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <utility>

#include "client/cli/commands/io/output.h"

namespace kv::cli {

absl::StatusOr<std::string> read_value_file(const std::string& path) {
  std::error_code unused;
  std::ifstream file;
  // A pipe would block, and cannot be read twice.
  if (std::filesystem::is_regular_file(path, unused)) file.open(path, std::ios::binary);
  std::string value(client::kMaxLockValueBytes + 1, '\0');
  file.read(value.data(), std::ssize(value));
  if (!file.is_open() || file.bad())
    return absl::InvalidArgumentError(
        absl::StrCat("--value-file needs a readable regular file, and ", path, " is none"));
  value.resize(static_cast<std::size_t>(file.gcount()));
  if (value.size() <= client::kMaxLockValueBytes) return value;
  return absl::InvalidArgumentError(absl::StrCat(path, " is too large to publish; the limit is ",
                                                 client::kMaxLockValueBytes, " bytes"));
}

std::jthread follow_value_file(const std::string& path, const std::string& published,
                               client::Lock& lock, OutputFormat output, Console& console) {
  return std::jthread([=, &lock, &console](const std::stop_token& stop) {
    constexpr std::chrono::milliseconds kReadEvery{100};
    std::mutex mutex;
    std::unique_lock held(mutex);
    std::condition_variable_any timer;
    absl::StatusOr<std::string> handled = published;
    absl::StatusOr<std::string> before = published;
    while (!timer.wait_for(held, stop, kReadEvery, [&] { return stop.stop_requested(); })) {
      const absl::StatusOr<std::string> value = read_value_file(path);
      // Only what two reads agree on: the shell's > empties the file before it writes.
      if (std::exchange(before, value) != value || value == handled) continue;
      if (!value.ok())
        console.err << remark_line(
            absl::StrCat("the published value stays: ", value.status().message()), output);
      // After a failure, the next renewal carries the value.
      if (value.ok()) lock.publish(*value);
      handled = value;
    }
  });
}

}  // namespace kv::cli

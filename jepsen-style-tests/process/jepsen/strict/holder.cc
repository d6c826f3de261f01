#include "jepsen-style-tests/process/jepsen/strict/holder.h"

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_format.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <stdexcept>

#include "jepsen-style-tests/process/harness/process.h"
#include "kv/lock.h"

namespace kv::jepsen {
namespace {

// The resource: it takes a line unless its last one has a greater fence. flock() makes that one step, and lasts no longer.
void write_fenced(const std::filesystem::path& path, history::Operation& op) {
  const auto expect = [&path](bool done) {
    if (!done) throw std::runtime_error("cannot write " + path.string());
  };
  const int file = open(path.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  expect(file >= 0);
  const absl::Cleanup closer = [file] { close(file); };
  expect(flock(file, LOCK_EX) == 0);
  const std::string line = absl::StrFormat("%20d client %4d\n", op.fence, op.client);
  const auto length = static_cast<off_t>(line.size());
  const off_t size = lseek(file, 0, SEEK_END);
  std::string last = line;
  expect(size == 0 || pread(file, last.data(), last.size(), size - length) == length);
  if (std::stoull(last) > op.fence) return;
  expect(write(file, line.data(), line.size()) == length);
  op.lines.push_back(static_cast<std::uint64_t>(size / length) + 1);
}

}  // namespace

std::optional<client::Failure> hold_lock(client::Client& client, history::Operation& op,
                                         const std::filesystem::path& file,
                                         std::chrono::milliseconds timeout, const Recorder& clock) {
  op.timeout_us = 0;  // it takes several requests
  op.start_us = clock.now_us();
  const auto taken = client::Lock::take(client, op.key, client::kMinLockTtl,
                                        {.bucket = op.bucket, .timeout = timeout});
  op.end_us = clock.now_us();
  if (!taken.ok()) return taken.failure();
  const client::Lock& lock = **taken;
  op.fence = lock.fence();
  write_fenced(file, op);
  e2e::eventually([&] {
    const std::int64_t now_us = clock.now_us();
    if (lock.is_held()) op.held_until_us = now_us;
    return now_us >= op.end_us + op.amount * 1000;
  });
  write_fenced(file, op);
  return std::nullopt;
}

}  // namespace kv::jepsen

#include "node/runtime/lua51/script_log.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kv::scripts {

ScriptLog& ScriptLog::of_node() {
  static ScriptLog* const all = new ScriptLog;  // threads may outlive main()
  return *all;
}

void ScriptLog::write(log::Level level, std::string_view text, std::size_t bytes,
                      Clock::time_point now) {
  tick(now);
  {
    const MutexLock lock(mutex_);
    if (written_.lines >= kLinesAMinute || written_.bytes >= kBytesAMinute) {
      ++all_left_out_;
      ++left_out_.lines;
      left_out_.bytes += bytes;
      return;
    }
    ++written_.lines;
    written_.bytes += text.size();
  }
  std::string line = "script: " + std::string(text);
  if (bytes > text.size()) absl::StrAppend(&line, "... (", bytes - text.size(), " more bytes)");
  if (level == log::Level::kDebug) return log::debug(line);
  level == log::Level::kInfo ? log::info(line) : log::warn(line);
}

void ScriptLog::tick(Clock::time_point now) {
  MutexLock lock(mutex_);
  if (now < until_) return;
  until_ = now + std::chrono::minutes(1);
  written_ = {};
  const Amount left_out = std::exchange(left_out_, {});
  lock.unlock();
  if (left_out.lines > 0)
    log::warn(absl::StrCat("left out ", left_out.lines, " lines of redis.log (", left_out.bytes,
                           " bytes) in the last minute: scripts may log ", kLinesAMinute,
                           " lines or ", kBytesAMinute / 1024, " KiB per minute"));
}

std::uint64_t ScriptLog::lines_left_out() const {
  const MutexLock lock(mutex_);
  return all_left_out_;
}

}  // namespace kv::scripts

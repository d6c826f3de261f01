#include "node/runtime/log/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "node/base/mutex.h"
#include "node/runtime/log/crashes.h"

namespace kv::log {
namespace {

std::string_view level_name(Level level) {
  switch (level) {
    case Level::kDebug:
      return "debug";
    case Level::kInfo:
      return "info";
    case Level::kWarn:
      return "warn";
    case Level::kError:
      return "error";
  }
  return "info";
}

// Tabs stay, and so do bytes from 0x80: they are UTF-8, or a terminal shows that they are not. But
// 0xc2 before 0x80 to 0x9f is the UTF-8 of a control character, too.
std::string without_control_characters(std::string_view message) {
  std::string line;
  line.reserve(message.size());
  for (std::size_t i = 0; i < message.size(); ++i) {
    const auto byte = static_cast<unsigned char>(message[i]);
    const auto next = static_cast<unsigned char>(i + 1 < message.size() ? message[i + 1] : 0);
    if (byte == '\n') {
      line += "\\n";
    } else if (byte == '\r') {
      line += "\\r";
    } else if ((byte < 0x20 && byte != '\t') || byte == 0x7f ||
               (byte == 0xc2 && next >= 0x80 && next < 0xa0)) {
      absl::StrAppendFormat(&line, "\\x%02x", byte);
    } else {
      line += message[i];
    }
  }
  return line;
}

std::string human_line(std::string_view time, std::string_view level, std::string_view node,
                       std::string_view message) {
  std::string name(level);
  for (char& c : name) c = static_cast<char>(c - 'a' + 'A');
  return absl::StrFormat("%s %-5s %s%s%s\n", time, name, node, node.empty() ? "" : " ",
                         without_control_characters(message));
}

std::string json_line(std::string_view time, std::string_view level, std::string_view node,
                      std::string_view message) {
  nlohmann::ordered_json record;
  record["time"] = time;
  record["level"] = level;
  record["node"] = node;
  record["message"] = message;
  return record.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

absl::Status cannot_write(const std::string& file, int error) {
  return absl::ErrnoToStatus(error, absl::StrCat("cannot write the log to ", file));
}

class File {
 public:
  explicit File(int open) : descriptor_(open) {}
  File(File&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  File& operator=(File&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    return *this;
  }
  ~File() {
    if (descriptor_ > STDERR_FILENO) ::close(descriptor_);
  }

  // Returns errno, or 0.
  int write(std::string_view text) const {
    while (!text.empty()) {
      const ssize_t written = ::write(descriptor_, text.data(), text.size());
      if (written < 0 && errno != EINTR) return errno;
      text.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
    }
    return 0;
  }

 private:
  int descriptor_;
};

// By the umask that the process was started with: the node narrows it later, for its data.
mode_t mode_of_new_log() {
  static const mode_t kMode = [] {
    const mode_t mask = ::umask(S_IRWXG | S_IRWXO);
    ::umask(mask);
    return 0644 & ~mask;
  }();
  return kMode;
}

absl::StatusOr<File> open_log(const std::string& path) {
  if (path.empty()) return File(STDERR_FILENO);
  std::error_code ignored;  // opening the file says what is wrong
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
  constexpr int kFlags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC;
  const mode_t mode = mode_of_new_log();
  int file = ::open(path.c_str(), kFlags | O_EXCL, mode);
  if (file >= 0)
    ::fchmod(file, mode);
  else
    file = ::open(path.c_str(), kFlags, mode);
  if (file < 0) return cannot_write(path, errno);
  return File(file);
}

class Logger {
 public:
  Logger(Options options, File file) : options_(std::move(options)), file_(std::move(file)) {}
  ~Logger() { write_held(); }

  const Options& options() const { return options_; }

  void write(Level level, std::string_view message) {
    if (level < options_.level) return;
    const std::string time =
        absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::Now(), absl::UTCTimeZone());
    const std::string line = options_.format == Format::kJson
                                 ? json_line(time, level_name(level), options_.node, message)
                                 : human_line(time, level_name(level), options_.node, message);
    const MutexLock lock(mutex_);
    held_ += line;
    if (level > Level::kDebug || held_.size() > kMostHeld) write_held();
  }

  void replace(File file) {
    const MutexLock lock(mutex_);
    write_held();
    file_ = std::move(file);
  }

 private:
  static constexpr std::size_t kMostHeld = 4096;

  void write_held() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const int error = file_.write(held_);
    held_.clear();
    const absl::Time now = absl::Now();
    if (error == 0 || options_.file.empty() || now < quiet_until_) return;
    quiet_until_ = now + absl::Seconds(1);
    const std::string complaint(cannot_write(options_.file, error).message());
    std::fprintf(stderr, "%s\n", complaint.c_str());
  }

  const Options options_;
  Mutex mutex_;
  File file_ ABSL_GUARDED_BY(mutex_);
  std::string held_ ABSL_GUARDED_BY(mutex_);
  absl::Time quiet_until_ ABSL_GUARDED_BY(mutex_);
};

// Never destroyed: what other static objects log while the process ends still arrives.
std::unique_ptr<Logger>& logger() {
  static auto* const instance =
      new std::unique_ptr<Logger>(std::make_unique<Logger>(Options(), File(STDERR_FILENO)));
  return *instance;
}

}  // namespace

absl::Status init(const Options& options) {
  absl::StatusOr<File> file = open_log(options.file);
  if (!file.ok()) return file.status();
  logger() = std::make_unique<Logger>(options, *std::move(file));
  write_crashes_to(options);
  return absl::OkStatus();
}

absl::Status reopen() {
  const Options& options = logger()->options();
  if (options.file.empty()) return absl::OkStatus();
  absl::StatusOr<File> file = open_log(options.file);
  if (!file.ok()) return file.status();
  logger()->replace(*std::move(file));
  write_crashes_to(options);
  return absl::OkStatus();
}

void debug(std::string_view message) { logger()->write(Level::kDebug, message); }
void info(std::string_view message) { logger()->write(Level::kInfo, message); }
void warn(std::string_view message) { logger()->write(Level::kWarn, message); }
void error(std::string_view message) { logger()->write(Level::kError, message); }

bool enabled(Level level) { return level >= logger()->options().level; }

}  // namespace kv::log

#include "node/runtime/log/log.h"

#include <fcntl.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/base_sink.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "node/runtime/log/crashes.h"

namespace kv::log {
namespace {

spdlog::level::level_enum spdlog_level(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarn:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

std::string_view level_name(spdlog::level::level_enum level) {
  if (level == spdlog::level::warn) return "warn";  // spdlog calls it "warning"
  const spdlog::string_view_t name = spdlog::level::to_string_view(level);
  return {name.data(), name.size()};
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

// Writes the two formats of log.h. The name of spdlog's logger is the name of the node.
class LineFormatter final : public spdlog::formatter {
 public:
  explicit LineFormatter(Format chosen) : format_(chosen) {}

  void format(const spdlog::details::log_msg& record, spdlog::memory_buf_t& out) override {
    const std::string time = absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromChrono(record.time),
                                              absl::UTCTimeZone());
    const auto make_line = format_ == Format::kJson ? json_line : human_line;
    const std::string line = make_line(time, level_name(record.level),
                                       {record.logger_name.data(), record.logger_name.size()},
                                       {record.payload.data(), record.payload.size()});
    out.append(line.data(), line.data() + line.size());
  }

  std::unique_ptr<spdlog::formatter> clone() const override {
    return std::make_unique<LineFormatter>(format_);
  }

 private:
  const Format format_;
};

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

// The sink for a file or stderr. spdlog's own file sinks close the old file before they open the new one, so a failed rotation
// would end the log. Their buffer may also write half a line.
class ReopenableSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  ReopenableSink(const Options& options, File file)
      : base_sink(std::make_unique<LineFormatter>(options.format)),
        path_(options.file),
        file_(std::move(file)) {}

  void replace(File file) {
    const std::lock_guard<std::mutex> lock(mutex_);
    flush_();
    file_ = std::move(file);
  }

 private:
  static constexpr std::size_t kMostHeld = 4096;

  // spdlog calls both of these with mutex_ locked.
  void sink_it_(const spdlog::details::log_msg& record) override {
    formatter_->format(record, held_);
    if (held_.size() > kMostHeld) flush_();
  }

  void flush_() override {
    const int error = file_.write({held_.data(), held_.size()});
    held_.clear();
    const absl::Time now = absl::Now();
    if (error == 0 || path_.empty() || now < quiet_until_) return;
    quiet_until_ = now + absl::Seconds(1);
    const std::string complaint(cannot_write(path_, error).message());
    std::fprintf(stderr, "%s\n", complaint.c_str());
  }

  const std::string path_;
  File file_;
  spdlog::memory_buf_t held_;
  absl::Time quiet_until_;
};

class Logger {
 public:
  Logger(Options options, File file)
      : options_(std::move(options)),
        sink_(std::make_shared<ReopenableSink>(options_, std::move(file))),
        logger_(options_.node, sink_) {
    logger_.set_level(spdlog_level(options_.level));
    logger_.flush_on(spdlog::level::info);
  }
  ~Logger() { logger_.flush(); }

  const Options& options() const { return options_; }
  bool enabled(Level level) const { return logger_.should_log(spdlog_level(level)); }
  void replace(File file) { sink_->replace(std::move(file)); }

  // This overload of log() does not read the message as a format string.
  void write(Level level, std::string_view message) {
    logger_.log(spdlog_level(level), spdlog::string_view_t(message.data(), message.size()));
  }

 private:
  const Options options_;
  const std::shared_ptr<ReopenableSink> sink_;
  spdlog::logger logger_;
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

bool enabled(Level level) { return logger()->enabled(level); }

}  // namespace kv::log

#include "client/cli/commands/import/import_log.h"

#include <absl/strings/str_cat.h>

#include "client/cli/commands/io/output.h"
#include "client/cli/text/human.h"
#include "client/cli/text/progress.h"

namespace kv::cli {
namespace {

constexpr std::uint64_t kNamedLines = 10;
constexpr std::size_t kMaxReasons = 20;

}  // namespace

void ImportLog::stored(std::uint64_t records, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  records_ += records;
  bytes_ += bytes;
}

void ImportLog::expired() {
  const std::lock_guard lock(mutex_);
  ++expired_;
}

void ImportLog::refused(std::uint64_t line, const client::Failure& failure) {
  const bool json = options_.output == OutputFormat::kJson;
  {
    const std::lock_guard lock(mutex_);
    code_ = worse(code_, exit_code_of(failure));
    if (++refused_ > kNamedLines && !json) {
      const bool is_new = !left_out_.contains(failure.message);
      ++left_out_[is_new && left_out_.size() >= kMaxReasons ? "other reasons" : failure.message];
      return;
    }
  }
  if (json) {
    Json object = {{"line", line}};
    object.update(failure_json(failure, true));
    screen_.message(to_line(object));
  } else {
    screen_.message(absl::StrCat("line ", line, ": ", failure_text(failure), "\n"));
  }
}

void ImportLog::failed(const client::Failure& failure) {
  {
    const std::lock_guard lock(mutex_);
    code_ = worse(code_, exit_code_of(failure));
  }
  if (options_.output == OutputFormat::kJson) {
    screen_.message(to_line(failure_json(failure, true)));
  } else {
    screen_.message(absl::StrCat("kv: ", failure.message, "\n"));
  }
}

void ImportLog::warned(std::uint64_t line, const std::string& what) {
  if (options_.output == OutputFormat::kJson) {
    screen_.message(to_line({{"line", line}, {"warning", what}}));
  } else {
    screen_.message(absl::StrCat("line ", line, ": warning: ", what, "\n"));
  }
}

void ImportLog::remarked(const std::string& what) {
  screen_.message(remark_line(what, options_.output));
}

void ImportLog::retrying(const client::Failure& failure) {
  {
    const std::lock_guard lock(mutex_);
    if (retry_reasons_.size() >= kMaxReasons || !retry_reasons_.insert(failure.message).second)
      return;
  }
  if (options_.output == OutputFormat::kJson) {
    screen_.message(to_line({{"retrying", failure.message}}));
  } else {
    screen_.message(absl::StrCat("kv: retrying: ", failure.message, "\n"));
  }
}

void ImportLog::stopped(std::uint64_t last_sent, std::uint64_t done) {
  if (options_.output == OutputFormat::kJson) {
    screen_.message(
        to_line({{"error", "stopped early"}, {"last_line_sent", last_sent}, {"skip", done}}));
  } else {
    screen_.message(last_sent == 0
                        ? "kv: stopped: nothing was sent\n"
                        : absl::StrCat("kv: stopped: nothing after line ", last_sent,
                                       " was sent. To continue later: --skip ", done, "\n"));
  }
}

void ImportLog::interrupted(std::uint64_t done) {
  if (options_.output == OutputFormat::kJson) {
    screen_.message(to_line({{"error", "interrupted"}, {"skip", done}}));
  } else {
    screen_.message(absl::StrCat("kv: interrupted: all lines up to ", done,
                                 " are done. To continue later: --skip ", done, "\n"));
  }
}

void ImportLog::show_progress(std::uint64_t bytes_read, std::optional<std::uint64_t> total_bytes) {
  if (!screen_.wants_progress()) return;
  Progress progress{.bytes = bytes_read, .total_bytes = total_bytes, .elapsed = elapsed()};
  {
    const std::lock_guard lock(mutex_);
    progress.records = records_;
  }
  screen_.progress(format_progress(progress, console_.width - 1));
}

std::string ImportLog::left_out_lines() const {
  if (left_out_.empty()) return "";
  std::string text = absl::StrCat(with_commas(refused_ - kNamedLines), " more lines:\n");
  for (const auto& [reason, lines] : left_out_)
    absl::StrAppend(&text, "  ", with_commas(lines), " times: ", reason, "\n");
  return text;
}

ExitCode ImportLog::finish() {
  screen_.clear();
  const std::chrono::milliseconds time = elapsed();
  const std::lock_guard lock(mutex_);
  if (options_.output == OutputFormat::kJson) {
    screen_.message(to_line({{"records", records_},
                             {"bytes", bytes_},
                             {"seconds", static_cast<double>(time.count()) / 1000},
                             {"rate", rate(records_, time)},
                             {"refused", refused_},
                             {"expired", expired_}}));
    return of_several(code_, records_ > 0);
  }
  std::string text = left_out_lines();
  if (expired_ > 0)
    absl::StrAppend(&text, with_commas(expired_), " records have expired and are not stored\n");
  screen_.message(absl::StrCat(text, "imported ", with_commas(records_), " records, ",
                               human_bytes(bytes_), " in ", human_duration(time), " (",
                               with_commas(rate(records_, time)), "/s), ", with_commas(refused_),
                               " rejected\n"));
  return of_several(code_, records_ > 0);
}

std::chrono::milliseconds ImportLog::elapsed() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() -
                                                               started_);
}

}  // namespace kv::cli

// Lines of a stream, one at a time, in bounded memory. They end with a newline. If the stream has none where its first line
// must have ended, or if somebody has found that out, they end with a carriage return, as old Macs and some spreadsheets write them.
// Not thread-safe. Does not own the stream. Waits for no more input than the next line needs.
#pragma once

#include <absl/strings/string_view.h>

#include <cstddef>
#include <cstdint>
#include <istream>
#include <string>

namespace kv::cli {

struct Line {
  std::uint64_t number = 0;  // from 1
  absl::string_view text;    // without its end; valid until the next call; empty when too long
  bool too_long = false;
};

class LineReader {
 public:
  // A line longer than this is reported as too long and skipped. It has room for any record in any
  // spelling. The longest is a Redis hash field whose name and value are 4 MiB of escapes each.
  static constexpr std::size_t kMaxLine = 64 * 1024 * 1024;

  explicit LineReader(std::istream& in, std::size_t max_line = kMaxLine)
      : in_(in), max_line_(max_line) {}

  // False at the end of the stream, or when it cannot be read any further: failed() tells which. A
  // last line needs no newline.
  bool next(Line* line);

  // The last line again, and what follows it: whole lines, `lines` of them unless the stream ends before or they are long. The last
  // line is then the next, and must not have been too long.
  absl::string_view look_ahead(std::size_t lines);
  // What has been read of the lines after the last one, without waiting for more.
  absl::string_view buffered() const { return absl::string_view(buffer_).substr(start_); }
  char line_end() const { return line_end_; }
  void set_line_end(char line_end) { line_end_ = line_end; }

  // Whether reading broke off with an error.
  bool failed() const { return failed_; }
  const std::string& problem() const { return problem_; }  // empty: not known

  std::uint64_t bytes_read() const { return bytes_read_; }
  std::uint64_t lines_read() const { return number_; }

 private:
  // Whether the lines end with a carriage return from now on. Asked where a line has no newline.
  bool has_returns_alone();
  bool take(Line* line, std::size_t size, std::size_t newline);
  bool fill();

  std::istream& in_;
  const std::size_t max_line_;
  char line_end_ = '\n';
  std::string buffer_;
  std::size_t last_ = 0;     // where the last line begins in buffer_
  std::size_t start_ = 0;    // of the next line
  std::size_t scanned_ = 0;  // up to here buffer_ has no newline
  bool skipping_ = false;    // inside a line that is too long
  bool ended_ = false;
  bool failed_ = false;
  std::string problem_;
  std::uint64_t number_ = 0;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace kv::cli

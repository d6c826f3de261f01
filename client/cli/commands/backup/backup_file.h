// The file of a backup: the lines of `kv export --all` as gzip, followed by a seal.
//
// The seal is an empty gzip member, so zcat and `kv import` skip it. Its comment has three lines:
// the number of records in each bucket as JSON, the rest of the summary as JSON, and the SHA-256 of
// all bytes before, in hex. The CRC of gzip alone would miss changes of headers and padding.
// Earlier versions leave the first line empty, and do not read it.
//
// Not thread-safe.
#pragma once

#include <absl/functional/function_ref.h>
#include <absl/status/statusor.h>
#include <absl/strings/string_view.h>
#include <absl/time/time.h>

#include <cstdint>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/cli/records/json_lines.h"
#include "client/cli/records/text_source.h"

namespace kv::cli {

// The number of records in each bucket that has any, by its name.
using BucketCounts = std::map<std::string, std::uint64_t>;

struct BackupSummary {
  std::string cluster{};
  absl::Time began{};  // by the clock of the machine that made it
  std::uint64_t records = 0;
  std::optional<BucketCounts> buckets{};  // The seals of earlier versions lack them.
  std::uint64_t partitions = 0;           // Of the cluster, or 0 in the seals of earlier versions.
};

class BackupWriter : public std::streambuf {
 public:
  using Sink = std::function<absl::Status(absl::string_view bytes)>;

  explicit BackupWriter(Sink sink);
  ~BackupWriter() override;

  // The sink's first error. Nothing is written after it.
  const absl::Status& status() const { return status_; }
  absl::Status seal(const BackupSummary& summary);

 private:
  struct State;

  int_type overflow(int_type next) override;
  void compress_pending(bool is_last);
  void emit(absl::string_view bytes);

  const Sink sink_;
  const std::unique_ptr<State> state_;
  absl::Status status_;
};

// The file stays open, so it may be removed meanwhile. Errors name it.
class BackupFile {
 public:
  // Reads only the seal.
  static absl::StatusOr<BackupFile> open(const std::string& path);

  const BackupSummary& summary() const { return summary_; }
  std::uint64_t bytes() const { return bytes_; }

  absl::Status verify_checksum();
  absl::Status verify();                         // also parses and counts the records
  absl::StatusOr<BucketCounts> count_records();  // Reads the whole file.

  // Each starts at the first line. `visit` returns false to stop.
  absl::Status read(absl::FunctionRef<bool(JsonLine&)> visit);
  absl::StatusOr<TextSource> text();

 private:
  absl::Status corrupt(absl::string_view why) const;

  std::string path_;
  std::ifstream in_;
  std::uint64_t bytes_ = 0;
  BackupSummary summary_;
  std::string checksum_;
};

}  // namespace kv::cli

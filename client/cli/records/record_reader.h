// Records of a text in any format, with the number of the line that each stands on.
// Not thread-safe. Does not own the stream.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/records/columns.h"
#include "client/cli/records/json_lines.h"
#include "client/cli/records/line_reader.h"
#include "client/cli/records/record.h"
#include "client/cli/records/suspicions.h"
#include "client/cli/records/table_shape.h"

namespace kv::cli {

struct ReaderOptions {
  std::optional<RecordFormat> format{};  // that somebody has named
  std::optional<RecordFormat> likely{};  // otherwise; without this one the first line decides
  // Export has not written it, so that TSV is plain unless `format` says otherwise.
  bool is_foreign = false;
  bool base64 = false;     // the columns of TSV are base64. JSON lines say so themselves
  bool header = false;     // the first line of the table has the names of its columns
  bool no_header = false;  // it has not, whatever it looks like
  char separator = 0;      // of CSV; 0: the first lines show it
  std::string key{};       // the column or member that has the keys; see columns.h and parse_row()
  std::uint64_t skip = 0;  // lines that are passed over; the header is read all the same
};

struct NumberedRecord {
  std::uint64_t line = 0;       // on which it begins
  std::uint64_t last_line = 0;  // on which it ends
  // kInvalidArgument: this line is refused, and why; later ones may be fine.
  absl::StatusOr<JsonLine> content{};
  // Of something that looks wrong and is taken as it stands; each kind comes once.
  std::string warning{};

  absl::StatusOr<Record> record() const;  // precondition: it is one, or refused
};

class RecordReader {
 public:
  RecordReader(std::istream& in, ReaderOptions options);
  RecordReader(std::istream& in, std::optional<RecordFormat> format, bool base64)
      : RecordReader(in, ReaderOptions{.format = format, .base64 = base64}) {}

  // Skips blank lines. Checks the service's limits. Nothing at the end, which refusal() and failed()
  // explain.
  std::optional<NumberedRecord> next();

  // Why nothing can be made of the whole file; found before its first record is given out.
  const absl::Status& refusal() const { return refusal_; }

  // Whether reading broke off, and why if that is known.
  bool failed() const { return lines_.failed(); }
  const std::string& problem() const { return lines_.problem(); }

  std::uint64_t bytes_read() const { return lines_.bytes_read(); }
  std::uint64_t lines_read() const { return lines_.lines_read(); }

 private:
  bool is_sheet() const;     // a table as spreadsheets write it
  bool has_columns() const;  // any table whose rows need not be a key and a value
  bool is_tsv_pair() const;  // TSV whose rows are a key and a value, since nothing says otherwise
  bool may_be_header(const Line& line) const;
  void make_plain();
  std::optional<NumberedRecord> begin(const Line& line);
  std::optional<NumberedRecord> begin_lines(const Line& line);
  std::optional<NumberedRecord> begin_table(const Line& line);
  std::nullopt_t refuse(std::uint64_t line, absl::string_view why);
  bool choose_format(absl::string_view line);
  void find_shape(const Line& first);
  void find_tsv_shape(const Line& first);
  std::string suspicion_of(const Line& line);
  std::optional<NumberedRecord> read(const Line& line);
  absl::StatusOr<JsonLine> parse(absl::string_view line) const;
  absl::StatusOr<std::vector<std::string>> cells_of(const Line& line);

  LineReader lines_;
  const ReaderOptions options_;
  std::optional<RecordFormat> format_;
  absl::Status refusal_;
  bool begun_ = false;               // the format is known, and so are the columns
  char separator_ = 0;               // that somebody has named, or the file's first line
  std::optional<TableShape> shape_;  // of any table, except TSV that export may have written
  bool has_header_ = false;
  Columns columns_;
  std::uint64_t last_line_ = 0;
  Suspicions suspicions_;
  std::string remark_;  // about the table, for the warning of its first record
};

RecordFormat detect_format(absl::string_view first_line);

// What the end of a file's name says, in any case: ".tsv", ".csv", ".json", ".jsonl" or ".ndjson", perhaps
// followed by the end of a packed file's name, such as ".gz".
std::optional<RecordFormat> format_of_name(absl::string_view path);

}  // namespace kv::cli

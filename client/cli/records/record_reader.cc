#include "client/cli/records/record_reader.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <utility>

#include "client/cli/records/csv.h"
#include "client/cli/records/sheet.h"
#include "client/cli/records/tsv.h"
#include "client/cli/text/utf8.h"
#include "kv/codec.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

constexpr std::size_t kShapeLines = 50;  // the first ones, which show what a table is like

bool is_blank(const Line& line) {
  return !line.too_long && line.text.find_first_not_of(" \r") == absl::string_view::npos;
}

// The same, if it keeps to the service's limits.
absl::StatusOr<JsonLine> checked(absl::StatusOr<JsonLine> line) {
  if (!line.ok() || !std::holds_alternative<Record>(*line)) return line;
  const Record& record = std::get<Record>(*line);
  if (absl::Status status = client::check_write(record.key, record.value, ""); !status.ok())
    return status;
  const std::size_t element = record.leaf.has_value() ? record.leaf->element.size() : 0;
  // A member of a Redis set, whose line has a path and no policy, may be as long as a value.
  const bool is_member = element > 0 && !record.leaf->path.empty() && record.leaf->policy.empty();
  const std::size_t limit = is_member ? client::kMaxValueBytes : client::kMaxKeyBytes;
  if (element <= limit) return line;
  return absl::InvalidArgumentError(
      absl::StrCat("element has ", element, " bytes; the limit is ", limit));
}

bool is_empty(const TableRow& row) {
  return std::all_of(row.begin(), row.end(), [](const std::string& cell) { return cell.empty(); });
}

// Says how to read a line of another program that has what these formats do not know.
template <typename T>
absl::StatusOr<T> with_advice(absl::StatusOr<T> read, absl::string_view line) {
  const absl::string_view why = read.status().message();
  if (absl::StrContains(why, "a backslash") || absl::StrContains(why, "unknown escape"))
    return absl::InvalidArgumentError(
        absl::StrCat(why, ". To read backslashes as they are: --format plain-tsv"));
  if (absl::StrContains(why, "not JSON") && absl::StrContains(line, "NaN"))
    return absl::InvalidArgumentError(
        absl::StrCat(why, ". JSON has no NaN: sed 's/: *NaN/:null/g' FILE | kv import -"));
  return read;
}

// Why a line without a tab is no record, and what the lines after it show.
std::string why_no_tab(absl::string_view line, absl::string_view more, std::uint64_t number) {
  const std::string lines = absl::StrCat(line, "\n", more);
  const std::size_t tab = lines.find('\t');
  if (tab != std::string::npos) {
    const auto above =
        std::count(lines.begin(), lines.begin() + static_cast<std::ptrdiff_t>(tab), '\n');
    const std::uint64_t skip = number - 1 + static_cast<std::uint64_t>(above);
    return absl::StrCat("it has no tab between a key and a value; line ", skip + 1,
                        " has. To begin there: --skip ", skip);
  }
  if (shape_of(lines, 0, 0).columns > 0)
    return "it has no tab, and is not a JSON object. It looks like CSV: --format csv";
  return "it has no tab between a key and a value, and is not a JSON object";
}

std::string above_the_table(const TableShape& shape, const ReaderOptions& options) {
  const bool needs_header = !options.header && !options.no_header &&
                            !is_obvious_header(shape.first_row) &&
                            (shape.has_names || shape.columns > 2);
  return absl::StrCat("it stands above the table, which begins on line ", shape.first_line,
                      " with ", names_of(shape.first_row), ". To begin there: --skip ",
                      shape.first_line - 1, needs_header ? " --header" : "");
}

// Empty if nothing but one character can separate the cells.
std::string rival_of(const TableShape& shape) {
  if (shape.rival == 0) return "";
  const std::string name = name_of_separator(shape.rival);
  return absl::StrCat("its cells are separated by ", name_of_separator(shape.separator),
                      "s, and the rows have as many ", name,
                      "s. If those separate them: --separator ", name);
}

}  // namespace

RecordFormat detect_format(absl::string_view first_line) {
  absl::ConsumePrefix(&first_line, "\xef\xbb\xbf");
  const std::size_t start = first_line.find_first_not_of(' ');
  const bool json = start != absl::string_view::npos && first_line[start] == '{';
  return json ? RecordFormat::kJson : RecordFormat::kTsv;
}

std::optional<RecordFormat> format_of_name(absl::string_view path) {
  for (const absl::string_view packed : {".gz", ".xz", ".bz2", ".zst"})
    if (absl::EndsWithIgnoreCase(path, packed)) path.remove_suffix(packed.size());
  if (absl::EndsWithIgnoreCase(path, ".tsv")) return RecordFormat::kTsv;
  if (absl::EndsWithIgnoreCase(path, ".csv")) return RecordFormat::kCsv;
  for (const absl::string_view end : {".json", ".jsonl", ".ndjson"})
    if (absl::EndsWithIgnoreCase(path, end)) return RecordFormat::kJson;
  return std::nullopt;
}

absl::StatusOr<Record> NumberedRecord::record() const {
  if (!content.ok()) return content.status();
  return std::get<Record>(*content);
}

RecordReader::RecordReader(std::istream& in, ReaderOptions options)
    : lines_(in),
      options_(std::move(options)),
      format_(options_.format.has_value() ? options_.format : options_.likely),
      separator_(options_.separator),
      columns_(options_.key) {
  make_plain();
}

void RecordReader::make_plain() {
  if (options_.is_foreign && !options_.format.has_value() && format_ == RecordFormat::kTsv)
    format_ = RecordFormat::kPlainTsv;
}

bool RecordReader::is_sheet() const {
  return format_ == RecordFormat::kCsv || format_ == RecordFormat::kPlainTsv;
}

bool RecordReader::has_columns() const {
  return is_sheet() || (format_ == RecordFormat::kTsv &&
                        (shape_.has_value() || options_.header || !options_.key.empty()));
}

bool RecordReader::is_tsv_pair() const {
  return format_ == RecordFormat::kTsv && !has_header_ && !options_.header && options_.key.empty();
}

bool RecordReader::may_be_header(const Line& line) const {
  if (begun_) return false;
  if (options_.header || has_columns()) return true;
  return format_.value_or(detect_format(line.text)) == RecordFormat::kTsv &&
         absl::StrContains(line.text, '\t');
}

std::optional<NumberedRecord> RecordReader::next() {
  Line line;
  while (refusal_.ok() && lines_.next(&line)) {
    if (is_blank(line)) continue;
    if (line.number <= options_.skip && !may_be_header(line)) continue;
    std::optional<NumberedRecord> record = begun_ ? read(line) : begin(line);
    if (record.has_value()) return record;
  }
  return std::nullopt;
}

std::nullopt_t RecordReader::refuse(std::uint64_t line, absl::string_view why) {
  refusal_ =
      absl::InvalidArgumentError(absl::StrCat("nothing is imported: line ", line, ": ", why));
  return std::nullopt;
}

// Decides by the first lines what the file is. Returns nothing if the line holds no record, or if nothing can be made of the file.
std::optional<NumberedRecord> RecordReader::begin(const Line& line) {
  const bool skipped = line.number <= options_.skip;
  if (!choose_format(line.text))
    return skipped ? std::nullopt
                   : refuse(line.number, why_no_tab(line.text, lines_.buffered(), line.number));
  if (format_ == RecordFormat::kTsv && !shape_.has_value()) find_tsv_shape(line);
  if (!has_columns()) return begin_lines(line);
  if (!is_sheet()) return begin_table(line);
  if (format_ == RecordFormat::kCsv && names_separator(line.text)) {
    separator_ = line.text[4];
    return std::nullopt;
  }
  if (shape_.has_value()) return begin_table(line);
  if (line.too_long) return refuse(line.number, "it is longer than any record");
  find_shape(line);
  return std::nullopt;
}

// JSON, or what export writes.
std::optional<NumberedRecord> RecordReader::begin_lines(const Line& line) {
  if (format_ == RecordFormat::kJson && options_.header)
    return refuse(line.number, "it is JSON, and --header is for tables");
  begun_ = true;
  if (line.number <= options_.skip) return std::nullopt;
  const std::string text(line.text);
  std::optional<NumberedRecord> record = read(line);
  if (format_ == RecordFormat::kTsv) {
    const TableRow row = absl::StrSplit(text, '\t');
    if (record->warning.empty() && !options_.no_header && is_obvious_header(row))
      record->warning = if_names(row);
    return record;
  }
  const std::string lines = absl::StrCat(text, "\n", lines_.buffered());
  // The others may have one.
  const absl::string_view key = options_.key.empty() ? "key" : absl::string_view(options_.key);
  if (record->content.ok() || absl::StrContains(lines, absl::StrCat("\"", key))) return record;
  return refuse(line.number, record->content.status().message());
}

void RecordReader::find_shape(const Line& first) {
  const std::uint64_t before = first.number - 1;
  shape_ =
      shape_of(lines_.look_ahead(kShapeLines), format_ == RecordFormat::kCsv ? separator_ : '\t',
               std::max(options_.skip, before) - before);
  shape_->first_line += before;
  lines_.set_line_end(shape_->line_end);
}

// By the lines that have arrived: TSV often comes through a pipe, and its records must not wait for later ones.
void RecordReader::find_tsv_shape(const Line& first) {
  if (first.too_long || options_.base64) return;
  std::string text = absl::StrCat(first.text, "\n");
  absl::string_view more = lines_.buffered();
  for (std::size_t lines = 1; lines < kShapeLines; ++lines) {
    const std::size_t end = more.find(lines_.line_end());
    if (end == absl::string_view::npos) break;
    absl::StrAppend(&text, more.substr(0, end), "\n");
    more.remove_prefix(end + 1);
  }
  if (is_tsv_pair() && may_be_export(text)) return;
  const std::uint64_t before = first.number - 1;
  shape_ = shape_of_tsv(text, std::max(options_.skip, before) - before);
  shape_->first_line += before;
}

std::string RecordReader::suspicion_of(const Line& line) {
  std::string what = suspicions_.of(line.text, *format_, options_.format.has_value());
  const bool is_foreign_tsv = format_ == RecordFormat::kTsv && shape_.has_value();
  return what.empty() && is_foreign_tsv ? suspicions_.of_quotes(line.text) : what;
}

std::optional<NumberedRecord> RecordReader::begin_table(const Line& line) {
  const bool skipped = line.number <= options_.skip;
  if (shape_.has_value() && line.number < shape_->first_line)
    return skipped ? std::nullopt : refuse(line.number, above_the_table(*shape_, options_));
  const bool is_first = !shape_.has_value() || line.number == shape_->first_line;
  absl::StatusOr<TableRow> row = cells_of(line);
  if (!row.ok() && is_tsv_pair()) {  // a wrong escape spoils this line alone
    if (skipped) return std::nullopt;
    return read(line);
  }
  if (!row.ok()) return refuse(line.number, row.status().message());
  const bool may_have_names = is_first && shape_.has_value() && !options_.no_header;
  const bool is_header =
      (is_first && options_.header) || (may_have_names && is_obvious_header(*row));
  if (skipped && !is_header) return std::nullopt;
  const std::size_t columns =
      shape_.has_value() && shape_->columns > 0 ? shape_->columns : row->size();
  const bool is_pair = may_have_names && !is_header && columns == 2;
  if (is_pair && shape_->has_names)
    return refuse(line.number, absl::StrCat("are ", names_of(*row),
                                            " the names of the columns? Then add --header. If they "
                                            "are a record: --no-header"));
  if (absl::Status status = columns_.begin(*row, is_header, columns); !status.ok())
    return skipped && !shape_.has_value() ? std::nullopt : refuse(line.number, status.message());
  begun_ = true;
  remark_ = shape_.has_value() ? rival_of(*shape_) : "";
  has_header_ = is_header;
  if (is_header) return std::nullopt;
  std::string warning = suspicion_of(line);
  if (warning.empty()) warning = std::exchange(remark_, "");
  if (warning.empty() && is_pair && may_be_names(*row)) warning = if_names(*row);
  absl::StatusOr<JsonLine> content = checked(columns_.record_of(*std::move(row)));
  if (content.ok()) {
    std::string of_key = suspicions_.of_key(std::get<Record>(*content).key, line.number);
    if (!of_key.empty()) (warning.empty() ? warning : remark_) = std::move(of_key);
  }
  return NumberedRecord{.line = line.number,
                        .last_line = last_line_,
                        .content = std::move(content),
                        .warning = std::move(warning)};
}

// False if the line can be no record in any.
bool RecordReader::choose_format(absl::string_view line) {
  if (!format_.has_value()) format_ = detect_format(line);
  make_plain();
  return options_.format.has_value() || format_ != RecordFormat::kTsv ||
         absl::StrContains(line, '\t');
}

// Nothing for a row without any text, which spreadsheets write below a table.
std::optional<NumberedRecord> RecordReader::read(const Line& line) {
  NumberedRecord record{.line = line.number};
  last_line_ = line.number;
  if (line.too_long) {
    record.content = absl::InvalidArgumentError(
        absl::StrCat("line is longer than ", LineReader::kMaxLine, " bytes"));
  } else {
    record.warning = suspicion_of(line);
    if (record.warning.empty()) record.warning = std::exchange(remark_, "");
    if (has_columns()) {
      absl::StatusOr<TableRow> row = cells_of(line);
      if (row.ok() && is_empty(*row)) return std::nullopt;
      record.content = row.ok() ? checked(columns_.record_of(*std::move(row))) : row.status();
      if (!record.content.ok() && is_tsv_pair())  // its reasons speak of tabs
        record.content = checked(parse(line.text));
    } else {
      record.content = checked(parse(line.text));
    }
    const bool has_chosen_key = shape_.has_value() || !options_.key.empty();
    if (record.warning.empty() && has_chosen_key && record.content.ok())
      record.warning = suspicions_.of_key(std::get<Record>(*record.content).key, line.number);
  }
  record.last_line = last_line_;
  return record;
}

absl::StatusOr<JsonLine> RecordReader::parse(absl::string_view line) const {
  if (format_ == RecordFormat::kJson) {
    if (!is_utf8(line))
      return absl::InvalidArgumentError(absl::StrCat("not UTF-8, which JSON is. ", kConvert));
    return with_advice(options_.key.empty() ? parse_line(line) : parse_row(line, options_.key),
                       line);
  }
  return with_advice(parse_tsv(line, options_.base64), line);
}

absl::StatusOr<TableRow> RecordReader::cells_of(const Line& line) {
  last_line_ = line.number;
  if (format_ == RecordFormat::kTsv) {
    absl::string_view text = line.text;
    absl::ConsumeSuffix(&text, "\r");
    TableRow cells;
    for (const absl::string_view cell : absl::StrSplit(text, '\t')) {
      absl::StatusOr<std::string> bytes =
          options_.base64 ? client::decode_base64(cell) : unescape(cell);
      if (!bytes.ok()) return with_advice(bytes, text).status();
      cells.push_back(*std::move(bytes));
    }
    return cells;
  }
  CsvRow row(shape_->separator, shape_->is_spaced);
  absl::Status status = row.add(line.text);
  Line more;
  while (status.ok() && row.is_open()) {
    if (!lines_.next(&more) || more.too_long || row.bytes() > LineReader::kMaxLine)
      return absl::InvalidArgumentError(
          "a quote is opened here and never closed, so this line and all after it are not stored");
    last_line_ = more.number;
    status = row.add(more.text);
  }
  if (!status.ok()) return status;
  if (format_ == RecordFormat::kCsv)
    for (std::string& cell : row.cells()) cell = unguarded(std::move(cell));
  return std::move(row.cells());
}

}  // namespace kv::cli

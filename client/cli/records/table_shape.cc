#include "client/cli/records/table_shape.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/cli/records/columns.h"
#include "client/cli/records/csv.h"

namespace kv::cli {
namespace {

constexpr absl::string_view kSeparators = ",;\t|";
constexpr char kQuoted = '\1';

bool is_digit(char c) { return absl::ascii_isdigit(static_cast<unsigned char>(c)); }

// The text with kQuoted for each character in quotes, so that what is left separates cells and rows.
std::string without_quoted(absl::string_view text) {
  std::string plain(text);
  bool quoted = false;
  bool may_open = true;  // at the beginning of a cell, and behind a quote that has closed
  for (char& c : plain) {
    if (c == '"' && (quoted || may_open)) {
      quoted = !quoted;
      may_open = !quoted;
      c = kQuoted;
    } else if (quoted) {
      c = kQuoted;
    } else {
      may_open = c == '\n' || c == '\r' || (c == ' ' && may_open) ||
                 kSeparators.find(c) != absl::string_view::npos;
    }
  }
  return plain;
}

char line_end_of(absl::string_view plain) {
  std::size_t newlines = 0;
  std::size_t returns = 0;  // without a newline behind them
  for (std::size_t i = 0; i < plain.size(); ++i) {
    newlines += plain[i] == '\n' ? 1 : 0;
    returns += plain[i] == '\r' && i + 1 < plain.size() && plain[i + 1] != '\n' ? 1 : 0;
  }
  return returns > newlines ? '\r' : '\n';
}

// How a character stands in the rows.
struct Use {
  char separator = ',';
  std::size_t rows = 0;     // that have it equally often
  bool is_in_text = false;  // it always stands as in "Thank you, Ada" or "1,5"
  std::size_t first = 0;    // place in the first row that has it

  bool is_like(const Use& other) const {
    return rows == other.rows && is_in_text == other.is_in_text;
  }
  bool operator<(const Use& other) const {
    if (rows != other.rows) return rows < other.rows;
    if (is_in_text != other.is_in_text) return is_in_text;
    return first > other.first;
  }
};

Use use_of(char separator, const std::vector<absl::string_view>& rows) {
  Use use{.separator = separator, .is_in_text = true};
  std::map<std::size_t, std::size_t> rows_with;  // by how often they have it
  for (const absl::string_view row : rows) {
    std::size_t count = 0;
    for (std::size_t at = row.find(separator); at != absl::string_view::npos;
         at = row.find(separator, at + 1)) {
      if (use.rows == 0 && count == 0) use.first = at;
      ++count;
      const char next = at + 1 < row.size() ? row[at + 1] : '\0';
      const bool in_number = separator == ',' && at > 0 && is_digit(row[at - 1]) && is_digit(next);
      use.is_in_text &= next == ' ' || in_number;
    }
    if (count > 0) use.rows = std::max(use.rows, ++rows_with[count]);
  }
  return use;
}

void find_separator(const std::vector<absl::string_view>& rows, TableShape& shape) {
  std::vector<Use> uses;
  for (const char separator : kSeparators) uses.push_back(use_of(separator, rows));
  std::stable_sort(uses.begin(), uses.end(), [](const Use& a, const Use& b) { return b < a; });
  if (uses[0].rows == 0) return;
  shape.separator = uses[0].separator;
  if (uses[1].is_like(uses[0])) shape.rival = uses[1].separator;
}

// Whether each separator has a space behind it, unless a quote or nothing follows.
bool is_spaced(char separator, const std::vector<absl::string_view>& rows) {
  bool any = false;
  for (const absl::string_view row : rows)
    for (std::size_t i = 0; i + 1 < row.size(); ++i) {
      if (row[i] != separator) continue;
      const char next = row[i + 1];
      if (next != ' ' && next != kQuoted && next != separator && next != '\r') return false;
      any |= next == ' ';
    }
  return any;
}

struct NumberedRow {
  std::uint64_t line = 0;
  TableRow cells{};

  bool is_empty() const { return width() == 0; }
  std::size_t width() const {  // without empty cells at the end
    std::size_t width = cells.size();
    while (width > 0 && cells[width - 1].empty()) --width;
    return width;
  }
};

using Rows = std::vector<NumberedRow>;

// Without one that the text breaks off.
Rows rows_of(absl::string_view text, const TableShape& shape) {
  Rows rows;
  std::uint64_t line = 0;
  NumberedRow next{.line = 1};
  CsvRow row(shape.separator, shape.is_spaced);
  for (const absl::string_view part : absl::StrSplit(text, shape.line_end)) {
    ++line;
    if (row.add(part).ok() && row.is_open()) continue;
    next.cells = std::move(row.cells());
    rows.push_back(std::exchange(next, {.line = line + 1}));
    row = CsvRow(shape.separator, shape.is_spaced);
  }
  return rows;
}

// How many cells most rows have.
std::size_t usual_size(const Rows& rows) {
  std::map<std::size_t, std::size_t> rows_with;
  std::size_t usual = 0;
  for (const NumberedRow& row : rows)
    if (!row.is_empty() && row.cells.size() > 1 && ++rows_with[row.cells.size()] > rows_with[usual])
      usual = row.cells.size();
  return usual;
}

bool has_names_at(const Rows& rows, std::size_t first) {
  if (is_obvious_header(rows[first].cells)) return true;
  std::vector<TableRow> table;
  for (std::size_t i = first; i < rows.size(); ++i)
    if (!rows[i].is_empty() && rows[i].cells.size() == rows[first].cells.size())
      table.push_back(rows[i].cells);
  table.front().resize(rows[first].width());
  return begins_with_names(table);
}

// Which of the rows is the table's first. Above it there may be a title, a date and empty rows. `size`: the cells of most rows.
std::size_t first_of(const Rows& rows, std::size_t size, std::size_t columns,
                     std::uint64_t skipped) {
  const auto is_title = [&](std::size_t i) {
    if (rows[i].is_empty()) return true;
    if (rows[i].cells.size() != size && rows[i].width() != columns)
      return rows[i].width() == 1 || !may_be_names(rows[i].cells);
    if (rows[i].width() > 1 || i + 1 == rows.size()) return false;
    return columns > 2 || rows[i + 1].is_empty() || has_names_at(rows, i + 1);
  };
  std::size_t first = 0;
  while (first < rows.size() && is_title(first)) ++first;
  if (first == rows.size()) {
    const auto any =
        std::find_if(rows.begin(), rows.end(), [](const auto& row) { return !row.is_empty(); });
    return static_cast<std::size_t>(any - rows.begin());
  }
  if (has_names_at(rows, first)) return first;
  for (std::size_t i = first + 1; i < rows.size(); ++i)
    if ((rows[i - 1].is_empty() || rows[i].line == skipped + 1) && !rows[i].is_empty() &&
        has_names_at(rows, i))
      return i;
  return first;
}

// Adds where the table begins, and what its columns are.
TableShape with_table(const Rows& rows, std::uint64_t skipped, TableShape shape) {
  if (rows.empty()) return shape;
  const std::size_t size = usual_size(rows);
  if (size == 0) return shape;
  for (const NumberedRow& row : rows)
    if (row.cells.size() == size) shape.columns = std::max(shape.columns, row.width());
  shape.columns = std::max<std::size_t>(shape.columns, 2);
  const std::size_t first = first_of(rows, size, shape.columns, skipped);
  shape.first_line = rows[first].line;
  shape.first_row = rows[first].cells;
  shape.has_names = has_names_at(rows, first);
  return shape;
}

}  // namespace

TableShape shape_of(absl::string_view text, char separator, std::uint64_t skipped) {
  const std::string plain = without_quoted(text);
  TableShape shape{.line_end = line_end_of(plain)};
  const std::vector<absl::string_view> lines = absl::StrSplit(plain, shape.line_end);
  find_separator(lines, shape);
  if (separator != 0) {
    shape.separator = separator;
    shape.rival = 0;
  }
  shape.is_spaced = is_spaced(shape.separator, lines);
  return with_table(rows_of(text, shape), skipped, shape);
}

TableShape shape_of_tsv(absl::string_view text, std::uint64_t skipped) {
  Rows rows;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    absl::ConsumeSuffix(&line, "\r");
    rows.push_back({rows.size() + 1, absl::StrSplit(line, '\t')});
  }
  return with_table(rows, skipped, {.separator = '\t'});
}

bool may_be_names(const TableRow& row) {
  const auto is_name = [](const std::string& cell) {
    const auto first = static_cast<unsigned char>(cell.empty() ? '0' : cell.front());
    return (absl::ascii_isalpha(first) || first == '_' || first >= 0x80) &&
           cell.find_first_of("@:=\\{}[]<>\"") == std::string::npos;
  };
  return std::all_of(row.begin(), row.end(), is_name) &&
         std::set<std::string>(row.begin(), row.end()).size() == row.size();
}

bool begins_with_names(const std::vector<TableRow>& rows) {
  const auto is_word = [](const std::string& cell) {
    return std::none_of(cell.begin(), cell.end(), [](char c) { return is_digit(c) || c == '@'; });
  };
  // Also a price and a telephone number.
  const auto is_number = [&is_word](const std::string& cell) {
    return !is_word(cell) && std::none_of(cell.begin(), cell.end(), [](char c) {
      return absl::ascii_isalpha(static_cast<unsigned char>(c));
    });
  };
  if (rows.size() < 2 || !may_be_names(rows.front())) return false;
  const TableRow& names = rows.front();
  const auto all_others = [&rows](std::size_t column, const auto& is_so) {
    return std::all_of(rows.begin() + 1, rows.end(), [column, &is_so](const TableRow& row) {
      return column < row.size() && is_so(row[column]);
    });
  };
  const auto is_no_word = [&is_word](const std::string& cell) { return !is_word(cell); };
  for (std::size_t column = 0; column < names.size(); ++column)
    if (is_word(names[column]) && ((column == 0 && all_others(column, is_no_word)) ||
                                   (rows.size() > 2 && all_others(column, is_number))))
      return true;
  return false;
}

}  // namespace kv::cli

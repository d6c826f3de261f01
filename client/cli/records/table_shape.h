// What the first lines of a table show that no single line does: what stands between the cells, where the table begins, and
// whether its first row holds names. Pure.
#pragma once

#include <absl/strings/string_view.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace kv::cli {

using TableRow = std::vector<std::string>;

// Of a table as spreadsheets write it; see csv.h.
struct TableShape {
  char separator = ',';
  char rival = 0;          // stands in the rows just as regularly; 0: none does
  bool is_spaced = false;  // a space behind a separator belongs to it
  char line_end = '\n';    // or a carriage return, as old Macs write it
  std::uint64_t first_line = 1;
  TableRow first_row{};
  std::size_t columns = 0;  // without those at the end that are empty
  bool has_names = false;   // the first row looks like the names of the columns
};

// `text`: the first lines, of which the last may be cut off. `separator`: that somebody has named, or 0. `skipped`: as many lines may
// stand above the table.
TableShape shape_of(absl::string_view text, char separator, std::uint64_t skipped);

// Likewise of TSV with escapes, in which quotes mean nothing. `text`: whole lines.
TableShape shape_of_tsv(absl::string_view text, std::uint64_t skipped);

// Whether each cell is different, and begins as a name does.
bool may_be_names(const TableRow& row);

// Whether the first row may be names, and differs from the others: a column has digits in
// each row but this one.
bool begins_with_names(const std::vector<TableRow>& rows);

}  // namespace kv::cli

// Records as CSV for a spreadsheet. Pure.
//
// A spreadsheet makes a number of 00742, a date of MAR1 and a formula of =1+1, also in quotes. So such text is *guarded*: it is written as a
// formula that yields exactly that text, ="00742". kv import takes the guard off.
#pragma once

#include <string>

#include "client/cli/records/record.h"

namespace kv::cli {

// The byte order mark tells Excel that the file is UTF-8.
inline constexpr const char* kSheetHeader = "\xef\xbb\xbfkey,value";

// Whether a cell can hold these bytes: UTF-8 whose only control characters are tabs and line ends.
bool fits_in_cell(const std::string& bytes);

// Without the line's end. What does not fit in a cell is written with the escapes of TSV. `base64`: both columns are base64.
std::string format_sheet_row(const Record& record, bool base64);

// The text that a guarded cell stands for; any other cell as it is.
std::string unguarded(std::string cell);

}  // namespace kv::cli

#include "client/cli/records/suspicions.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>
#include <vector>

#include "client/cli/records/columns.h"
#include "client/cli/records/tsv.h"
#include "client/cli/text/utf8.h"

namespace kv::cli {
namespace {

using Cells = std::vector<absl::string_view>;

constexpr const char* kQuotesStay =
    "its quotes are stored, too. To read them as a spreadsheet writes them: --format plain-tsv";

// `C:\new` and `\\server\table`, of which export would write each backslash twice.
bool is_like_path(absl::string_view cell) {
  const auto is_name = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.';
  };
  if (cell.size() < 4) return false;
  if (cell.substr(1, 2) == ":\\")
    return absl::ascii_isalpha(static_cast<unsigned char>(cell[0])) && cell[3] != '\\';
  if (!absl::ConsumePrefix(&cell, "\\\\")) return false;
  const auto server = std::find_if_not(cell.begin(), cell.end(), is_name) - cell.begin();
  cell.remove_prefix(static_cast<std::size_t>(server));
  return server > 1 && cell.size() > 1 && cell[0] == '\\' && is_name(cell[1]);
}

// Whether a backslash stands for a tab or the end of a line.
bool has_escaped_space(absl::string_view cell) {
  for (std::size_t i = 0; i + 1 < cell.size(); ++i)
    if (cell[i] == '\\' && absl::StrContains("ntr", cell[++i])) return true;
  return false;
}

// JSON whose own escapes would be taken for those of the table.
bool is_json_as_typed(absl::string_view cell) {
  const bool is_like_json = absl::StartsWith(cell, "{") || absl::StartsWith(cell, "[");
  if (!is_like_json || !has_escaped_space(cell)) return false;
  if (!nlohmann::json::accept(cell.begin(), cell.end())) return false;
  const absl::StatusOr<std::string> read = unescape(cell);
  return read.ok() && !nlohmann::json::accept(*read);
}

bool is_in_quotes(absl::string_view cell) {
  return cell.size() >= 2 && cell.front() == '"' && cell.back() == '"';
}

// `"a ""b"""`, as spreadsheets write a cell that has quotes.
bool has_doubled_quotes(absl::string_view cell) {
  return is_in_quotes(cell) && cell.size() > 4 &&
         absl::StrContains(cell.substr(1, cell.size() - 2), "\"\"");
}

// "4.00638E+12" instead of the 13 digits of a barcode.
bool is_shortened(absl::string_view cell) {
  const std::size_t exponent = cell.find("E+");
  return exponent != absl::string_view::npos && exponent > 2 &&
         (cell[1] == '.' || cell[1] == ',') &&
         cell.find_first_not_of("0123456789.,E+") == absl::string_view::npos;
}

bool has_escapes(absl::string_view cell) {
  return has_escaped_space(cell) || absl::StrContains(cell, "\\\\");
}

Cells cells_of(absl::string_view line) {
  absl::ConsumeSuffix(&line, "\r");
  return absl::StrSplit(line, '\t');
}

}  // namespace

std::string Suspicions::once(const std::string& what) {
  return known_.insert(what).second ? what : "";
}

std::string Suspicions::of(absl::string_view line, RecordFormat format, bool is_sure) {
  if (format == RecordFormat::kJson) return "";
  if (!is_utf8(line)) {
    std::string what =
        once(absl::StrCat("it is not UTF-8, and its bytes are stored as they are. ", kConvert));
    if (!what.empty()) return what;
  }
  if (format == RecordFormat::kCsv) return "";
  const Cells cells = cells_of(line);
  const auto any = [&cells](const auto& is_so) {
    return std::any_of(cells.begin(), cells.end(), is_so);
  };
  const bool has_path = any(is_like_path);
  if (format == RecordFormat::kPlainTsv)
    return is_sure || has_path || !any(has_escapes)
               ? ""
               : once(
                     "its backslashes are stored as they are. If kv export has written them: "
                     "--format tsv");
  if (has_path)
    return once(
        "it looks like a Windows path, and \\n, \\t, \\r and \\x in it are read as escapes. To "
        "read backslashes as they are: --format plain-tsv");
  if (any(is_json_as_typed))
    return once(
        "its JSON has escapes, which are read as those of the table, so that it is no longer JSON. "
        "To read backslashes as they are: --format plain-tsv");
  if (any(has_doubled_quotes) || std::all_of(cells.begin(), cells.end(), is_in_quotes))
    return once(kQuotesStay);
  return "";
}

std::string Suspicions::of_key(const std::string& key, std::uint64_t line) {
  if (is_shortened(key))
    return once(
        "its key is a number that a spreadsheet has shortened. Give the column the format of text, "
        "and save the file again");
  if (key.front() == ' ' || key.back() == ' ')
    return once("its key begins or ends with a space, which is stored, too");
  constexpr std::size_t kMostKeys = 100'000;
  if (is_repeated_ || lines_.size() >= kMostKeys) return "";
  const auto [before, is_new] = lines_.emplace(std::hash<std::string>()(key), line);
  if (is_new) return "";
  is_repeated_ = true;
  return absl::StrCat("it has the same key as line ", before->second,
                      ", and in most buckets it replaces that record. If another column has the "
                      "keys, name it with --key");
}

std::string Suspicions::of_quotes(absl::string_view line) {
  const Cells cells = cells_of(line);
  return std::any_of(cells.begin(), cells.end(), is_in_quotes) ? once(kQuotesStay) : "";
}

std::string if_names(const TableRow& row) {
  return absl::StrCat("it is stored as a record. If ", names_of(row),
                      " are the names of the columns: --header");
}

}  // namespace kv::cli

#include "client/cli/records/sheet.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <vector>

#include "client/cli/records/tsv.h"
#include "client/cli/text/utf8.h"
#include "kv/codec.h"

namespace kv::cli {
namespace {

// Spreadsheets disagree on how these stand in the text of a formula, so they are written as CHAR(34).
constexpr absl::string_view kSpelledOut = "\"\\\n\r\t";
constexpr std::size_t kMostLiteralBytes = 250;  // Excel takes 255 characters

bool begins_like_date(absl::string_view text) {
  for (const char* name : {"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct",
                           "nov", "dec", "mon", "tue", "wed", "thu", "fri", "sat", "sun"})
    if (absl::StartsWithIgnoreCase(text, name)) return true;
  return false;
}

// Returns true for an integer that a spreadsheet shows and saves unchanged. It would drop leading
// zeros, and Excel writes 12 digits or more with an exponent.
bool is_plain_integer(absl::string_view text) {
  constexpr std::size_t kMaxPlainDigits = 11;
  if (text == "0") return true;
  absl::ConsumePrefix(&text, "-");
  return !text.empty() && text.size() <= kMaxPlainDigits && text.front() != '0' &&
         text.find_first_not_of("0123456789") == absl::string_view::npos;
}

bool needs_guard(absl::string_view text) {
  if (is_plain_integer(text)) return false;
  if (text.empty() || absl::StrContains("{[\\_", text.front())) return false;
  const auto first = static_cast<unsigned char>(text.front());
  const bool has_digit = text.find_first_of("0123456789") != absl::string_view::npos;
  if (first >= 0x80) return has_digit;  // perhaps an amount of money
  if (!absl::ascii_isalpha(first)) return true;
  const absl::string_view word = absl::StripAsciiWhitespace(text);
  return absl::EqualsIgnoreCase(word, "true") || absl::EqualsIgnoreCase(word, "false") ||
         (has_digit && begins_like_date(text));
}

std::string guarded(absl::string_view text) {
  std::vector<std::string> parts;
  do {
    std::size_t size =
        std::min({text.size(), text.substr(0, kMostLiteralBytes).find_first_of(kSpelledOut),
                  kMostLiteralBytes});
    while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
    if (size > 0 || parts.empty()) parts.push_back(absl::StrCat("\"", text.substr(0, size), "\""));
    text.remove_prefix(size);
    if (text.empty() || !absl::StrContains(kSpelledOut, text.front())) continue;
    parts.push_back(absl::StrCat("CHAR(", static_cast<int>(text.front()), ")"));
    text.remove_prefix(1);
  } while (!text.empty());
  return "=" + absl::StrJoin(parts, "&");
}

std::string sheet_cell(const std::string& bytes, bool base64) {
  std::string text = base64                ? client::encode_base64(bytes)
                     : fits_in_cell(bytes) ? bytes
                                           : escape(bytes);
  if (needs_guard(text)) text = guarded(text);
  if (text.find_first_of(",;|\t\"\r\n") == std::string::npos) return text;
  return absl::StrCat("\"", absl::StrReplaceAll(text, {{"\"", "\"\""}}), "\"");
}

// Moves one part of a guarded cell to `text`.
bool take_part(absl::string_view& rest, std::string& text) {
  for (const char c : kSpelledOut) {
    if (!absl::ConsumePrefix(&rest, absl::StrCat("CHAR(", static_cast<int>(c), ")"))) continue;
    text += c;
    return true;
  }
  const std::size_t end = rest.find('"', 1);
  if (!absl::StartsWith(rest, "\"") || end == absl::string_view::npos) return false;
  absl::StrAppend(&text, rest.substr(1, end - 1));
  rest.remove_prefix(end + 1);
  return true;
}

}  // namespace

bool fits_in_cell(const std::string& bytes) {
  const auto is_control = [](char c) {
    return absl::ascii_iscntrl(static_cast<unsigned char>(c)) && !absl::StrContains("\t\n\r", c);
  };
  return is_utf8(bytes) && std::none_of(bytes.begin(), bytes.end(), is_control);
}

std::string format_sheet_row(const Record& record, bool base64) {
  return absl::StrCat(sheet_cell(record.key, base64), ",", sheet_cell(record.value, base64));
}

std::string unguarded(std::string cell) {
  if (!absl::StartsWith(cell, "=\"")) return cell;
  absl::string_view rest = absl::string_view(cell).substr(1);
  std::string text;
  while (take_part(rest, text)) {
    if (rest.empty()) return text;
    if (!absl::ConsumePrefix(&rest, "&")) break;
  }
  return cell;
}

}  // namespace kv::cli

// The password in a file, as editors save it. Nodes and clients read it alike.
#pragma once

#include <string_view>

namespace kv {

// With its mark, or with the zero of a first letter.
constexpr bool is_utf16(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") || text.find('\0') < 2;
}

// Without the mark of UTF-8 and without its end. A carriage return within it stays, or a shorter password would do.
constexpr std::string_view first_line_of(std::string_view text) {
  if (constexpr std::string_view kMark = "\xef\xbb\xbf"; text.starts_with(kMark))
    text.remove_prefix(kMark.size());
  text = text.substr(0, text.find('\n'));
  while (text.ends_with('\r')) text.remove_suffix(1);
  return text;
}

}  // namespace kv

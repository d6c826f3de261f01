// What in a line looks as if it was not meant as it is read: text for a person, who may want to begin again. Each kind comes once.
// Not thread-safe.
#pragma once

#include <absl/strings/string_view.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>

#include "client/cli/records/record.h"
#include "client/cli/records/table_shape.h"

namespace kv::cli {

// What to do about text that is not UTF-8.
inline constexpr const char* kConvert =
    "If it is in cp1252, the code page of Western Europe: "
    "iconv -f cp1252 -t utf-8 FILE | kv import -";

class Suspicions {
 public:
  // `is_sure`: somebody has named the format. Empty: nothing new.
  std::string of(absl::string_view line, RecordFormat format, bool is_sure);

  // Of the key that a row has in the column that was chosen for it.
  std::string of_key(const std::string& key, std::uint64_t line);

  // Of a line of TSV that export has not written.
  std::string of_quotes(absl::string_view line);

 private:
  std::string once(const std::string& what);

  std::set<std::string> known_;
  std::unordered_map<std::size_t, std::uint64_t> lines_;  // by the hash of their key
  bool is_repeated_ = false;
};

// For a row that may have names, and may be a record.
std::string if_names(const TableRow& row);

}  // namespace kv::cli

// Prints keys with their values, one to a line, in the output format that the user has chosen.
#pragma once

#include <cstddef>
#include <string>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "client/cli/text/human.h"
#include "kv/types.h"

namespace kv::cli {

class ScanPrinter {
 public:
  ScanPrinter(const Options& options, Console& console) : options_(options), console_(console) {}

  // Returns false when standard output takes no more.
  bool print(const client::ScanEntry& entry);
  // Prints the last rows of a table.
  void finish();

 private:
  // Prints an element, or the path of a field and its value.
  void print_leaf(const client::ScanEntry& entry, const std::string& value);
  void add_row(const std::string& key, const std::string& value);

  const Options& options_;
  Console& console_;
  Table table_{{"KEY", "VALUE"}};
  std::size_t rows_ = 0;
};

}  // namespace kv::cli

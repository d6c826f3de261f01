#include "client/cli/commands/keys/scan_printer.h"

#include <algorithm>

#include "client/cli/commands/io/output.h"
#include "client/cli/records/tsv.h"

namespace kv::cli {

bool ScanPrinter::print(const client::ScanEntry& entry) {
  if (options_.output == OutputFormat::kJson) {
    console_.out << to_line(scan_json(entry, options_.base64));
    return console_.out.good();
  }
  for (const std::string& value : entry.values) {
    if (entry.leaf.has_value()) {
      print_leaf(entry, value);
    } else if (options_.output == OutputFormat::kRaw) {
      console_.out << format_tsv({.key = entry.key, .value = value}, options_.base64) << "\n";
    } else {
      add_row(shown(entry.key, options_.base64), shown(value, options_.base64));
    }
  }
  return console_.out.good();
}

void ScanPrinter::finish() {
  if (options_.output == OutputFormat::kTable) console_.out << table_.take();
}

void ScanPrinter::print_leaf(const client::ScanEntry& entry, const std::string& value) {
  const std::string key = shown(entry.key, options_.base64);
  std::string content = leaf_line(*entry.leaf, options_.base64);
  if (entry.leaf->element.empty()) content += "\t" + shown(value, options_.base64);
  if (options_.output == OutputFormat::kRaw) {
    console_.out << key << "\t" << content << "\n";
    return;
  }
  std::replace(content.begin(), content.end(), '\t', ' ');
  add_row(key, content);
}

void ScanPrinter::add_row(const std::string& key, const std::string& value) {
  constexpr std::size_t kRowsAlignedTogether = 500;
  table_.add({key, value});
  if (++rows_ % kRowsAlignedTogether == 0) console_.out << table_.take();
}

}  // namespace kv::cli

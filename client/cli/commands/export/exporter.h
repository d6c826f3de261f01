// Writes the records of a bucket, or the lines of a backup, to the console's output.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "client/cli/records/record.h"

namespace kv::cli {

struct ExportSettings {
  bool all = false;  // every bucket with its definition, and the users
  std::string prefix{};
  RecordFormat format = RecordFormat::kJson;
  bool prints_summary = true;
  // With `all`, this is called after each bucket, with the number of its records.
  std::function<void(const std::string& bucket, std::uint64_t records)> on_bucket{};
};

// Returns how many records there are. It ends early if the output fails: the caller checks that.
client::Result<std::uint64_t> export_records(const ExportSettings& settings, const Options& options,
                                             client::Client& client, Console& console);

const char* table_name(RecordFormat format);

}  // namespace kv::cli

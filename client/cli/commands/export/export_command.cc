#include <absl/strings/str_cat.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/export/exporter.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

class Export : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.on("--all", all_, "Every bucket with its definition: a backup");
    flags.bytes("--prefix", "PREFIX", prefix_, "Only keys that begin with this");
    flags.format(format_, "json");
    flags.base64("Print keys and values as base64, also where they are text");
  }

  absl::Status check(const Options&) override {
    if (all_ && format() != RecordFormat::kJson)
      return absl::InvalidArgumentError(absl::StrCat(
          "--all needs --format json: ", table_name(format()), " has no room for buckets"));
    if (all_ && !prefix_.empty())
      return absl::InvalidArgumentError(
          "--all saves every key; --prefix is for one bucket: kv --bucket NAME export --prefix "
          "PREFIX");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto records = export_records({all_, prefix_, format()}, options, client, console);
    const ExitCode code =
        records.ok() ? kOk : report(records.failure(), false, options.output, console);
    return finish_output(code, options.output, console);
  }

 private:
  RecordFormat format() const { return format_.value_or(RecordFormat::kJson); }

  bool all_ = false;
  std::string prefix_;
  std::optional<RecordFormat> format_;
};

}  // namespace

CommandEntry export_command() {
  constexpr const char* kHelp = R"help(
Prints every key and value of the bucket, in ascending byte order. kv import
reads the output back to exactly the same records, whatever bytes they hold.
Siblings have a line each, and so have the elements of a set, the fields of a
map, and what the keys of Redis clients hold. A value that expires has the time
of its end with it, in JSON lines only. docs/import.md shows how to edit an
export.

--format csv is for spreadsheets. Text that they would turn into a number, a
date or a formula is written as ="00742", which they show as 00742. kv import
reads that back, but not bytes that are not text.

--all prints a backup: the definitions of all buckets, their records, and the
users with the hashes of their passwords (see kv user restore). The last line
marks it as complete. If only one node is left, --level one saves what it has.
kv backup writes the same to a compressed file with a checksum.

Clients may keep writing: each partition is exported from a snapshot. If a node
that holds one fails meanwhile, the export fails; start it again.

Examples
  kv export --all | kv --endpoints other:7101 import -
  kv --bucket carts export > carts.jsonl
  kv export --prefix user: --format csv > users.csv
)help";
  return {"export", "Print every record, for import", kHelp, make_command<Export>};
}

}  // namespace kv::cli

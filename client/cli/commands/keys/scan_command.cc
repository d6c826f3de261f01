#include <limits>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "client/cli/commands/keys/keys.h"
#include "client/cli/commands/keys/scan_printer.h"

namespace kv::cli {
namespace {

class Scan : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.bytes("--prefix", "PREFIX", scan_.prefix, "Only keys that begin with this");
    flags.bytes("--start", "KEY", scan_.start, "First key, inclusive");
    flags.bytes("--end", "KEY", scan_.end, "Last key, exclusive");
    flags.number("--limit", scan_.limit, 0, std::numeric_limits<std::uint64_t>::max(),
                 "At most this many keys; 0: all [0]");
    flags.on("--reverse", scan_.reverse, "The same range in descending order");
    flags.session(session_file_);
    flags.on("--keys", keys_only_, "Print only keys, as kv del - reads them");
    flags.base64("Keys are given, and keys and values printed, as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    scan_.bucket = options.bucket;
    scan_.level = options.level;
    scan_.timeout = options.timeout;
    SessionFile file(session_file_);
    if (absl::Status loaded = file.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    client::ScanOptions range = scan_;
    range.session = file.session();
    return file.save(keys_only_ ? print_keys(range, options, client, console)
                                : print_entries(range, options, client, console),
                     options, console);
  }

 private:
  static ExitCode print_entries(const client::ScanOptions& range, const Options& options,
                                client::Client& client, Console& console) {
    ScanPrinter printer(options, console);
    const client::Result<std::uint64_t> count =
        client.scan(range, [&](client::ScanEntry&& entry) { return printer.print(entry); });
    printer.finish();
    const ExitCode code =
        count.ok() ? kOk : report(count.failure(), false, options.output, console);
    return finish_output(code, options.output, console);
  }

  client::ScanOptions scan_;
  std::string session_file_;
  bool keys_only_ = false;
};

}  // namespace

CommandEntry scan_command() {
  constexpr const char* kHelp = R"help(
Prints keys in ascending byte order with their values. --timeout limits the time
from one key to the next, not the whole scan.

Prints a line for each: key, TAB, value. \t \n \r \\ and \xNN stand for bytes that
would break a line or are not text; with --base64 both are in base64. With
-o json: {"key":...,"value":...}, or "values" if a key has several.

In a bucket of sets or maps each element or field has a line, and --limit counts
them: key, TAB, element; or key, path and value with tabs between. With -o json
they have the members "path", "policy" and "element" of kv map get.

--reverse begins with the greatest key. --start is still the lower bound, and
--end the upper one. A Redis database cannot be scanned in reverse.

A scan asks every partition, unless its range lies within one key group (kv
bucket create --help), as with a prefix that includes the separator. --session
has an effect only within a key group.

--keys prints a key a line, with the same escapes; with -o json: {"key":...}.
kv del - reads both, whatever the bytes.

Examples
  kv scan --prefix user: --limit 10
  kv --bucket events scan --prefix ada/ --reverse --limit 10
  kv scan --start a --end b -o json
  kv scan --keys --prefix user: | kv del -
)help";
  return {"scan", "List keys with their values", kHelp, make_command<Scan>};
}

}  // namespace kv::cli

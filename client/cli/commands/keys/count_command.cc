#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/keys.h"

namespace kv::cli {
namespace {

class Count : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.bytes("--prefix", "PREFIX", range_.prefix, "Only keys that begin with this");
    flags.bytes("--start", "KEY", range_.start, "First key, inclusive");
    flags.bytes("--end", "KEY", range_.end, "Last key, exclusive");
    flags.base64("Keys are given as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    range_.bucket = options.bucket;
    range_.level = options.level;
    range_.timeout = options.timeout;
    const auto kind = holds(options.bucket, options, client);
    if (!kind.ok()) return report(kind.failure(), false, options.output, console);
    const auto count = visit_keys(range_, *kind, client, [](const std::string&) { return true; });
    if (!count.ok()) return report(count.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line({{"count", *count}});
    else
      console.out << *count << "\n";
    return finish_output(kOk, options.output, console);
  }

 private:
  client::ScanOptions range_;
};

}  // namespace

CommandEntry count_command() {
  constexpr const char* kHelp = R"help(
Prints how many keys of the bucket have a value; with -o json: count. It reads
them all, so it takes as long as kv scan. kv status shows at once how many keys
each node holds, of all buckets together.

Examples
  kv count
  kv --bucket carts count --prefix ada:
)help";
  return {"count", "Count keys", kHelp, make_command<Count>};
}

}  // namespace kv::cli

#include <absl/strings/str_cat.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

class Converged : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.on("--wait", wait_, "Until they are, or --timeout has passed");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto result = client.converged(options.timeout, wait_);
    if (!result.ok()) return report(result.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson) {
      Json json;
      json["converged"] = result->converged;
      json["partitions_behind"] = result->partitions_behind;
      json["unreachable"] = result->unreachable;
      console.out << to_line(json);
    } else if (result->converged) {
      console.err << "converged: all replicas are equal\n";
    } else {
      console.err << "kv: not converged; partitions whose replicas differ or did not answer: "
                  << result->partitions_behind.size()
                  << (result->unreachable.empty()
                          ? ""
                          : absl::StrCat("; no answer from ", joined(result->unreachable)))
                  << "\n";
    }
    return finish_output(result->converged ? kOk : kTimedOut, options.output, console);
  }

 private:
  bool wait_ = false;
};

}  // namespace

CommandEntry converged_command() {
  constexpr const char* kHelp = R"help(
Compares the clocks of all replicas of every partition. They are equal exactly
when all replicas have processed the same writes. Exit code 0 if they are equal;
9 if not, or if a node does not answer. With -o json: converged,
partitions_behind[], unreachable[].

Examples
  kv converged
  kv converged --wait --timeout 30s && echo all equal
)help";
  return {"converged", "Tell whether all replicas are equal", kHelp, make_command<Converged>};
}

}  // namespace kv::cli

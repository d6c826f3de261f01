#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "kv/codec.h"

namespace kv::cli {
namespace {

Json receipt_json(const client::Dot& dot, const client::Receipt& receipt) {
  Json json;
  json["dot"] = client::format_dot(dot);
  json["satisfied"] = receipt.satisfied;
  if (receipt.known) json["partition"] = receipt.partition;
  json["replicas"] = Json::array();
  for (const auto& replica : receipt.replicas)
    json["replicas"].push_back(
        {{"id", replica.id}, {"applied", replica.applied}, {"durable", replica.durable}});
  json["unreachable"] = receipt.unreachable;
  return json;
}

std::string receipt_text(const client::Receipt& receipt) {
  if (!receipt.known)
    return absl::StrCat("no node that answers has it",
                        receipt.unreachable.empty()
                            ? ""
                            : absl::StrCat("; no answer from ", joined(receipt.unreachable)));
  std::vector<std::string> texts;
  texts.reserve(receipt.replicas.size());
  for (const auto& replica : receipt.replicas)
    texts.push_back(absl::StrCat(replica.id, replica.durable   ? " on disk"
                                             : replica.applied ? " has it"
                                             : replica.reached ? " lacks it"
                                                               : " did not answer"));
  return absl::StrJoin(texts, ", ");
}

class Wait : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    const auto set_dot = [this](const std::string& text) {
      const absl::StatusOr<client::Dot> dot = client::parse_dot(text);
      if (dot.ok()) dot_ = *dot;
      return dot.status();
    };
    flags.parsed("DOT", "", set_dot, "ACTORHEX:COUNTER, as a write prints it").required();
    flags.durability(durability_, "What counts: that a replica has it, or that its disk has [os]");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const client::Level level = level_or(options, client::Level::kAll);
    const auto receipt = client.wait(dot_, level, durability_, options.timeout);
    if (!receipt.ok()) return report(receipt.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line(receipt_json(dot_, *receipt));
    else
      console.err << (receipt->satisfied ? "ok: " : "kv: timed out: ") << receipt_text(*receipt)
                  << "\n";
    return finish_output(receipt->satisfied ? kOk : kTimedOut, options.output, console);
  }

 private:
  client::Dot dot_;
  client::Durability durability_ = client::Durability::kOs;
};

}  // namespace

CommandEntry wait_command() {
  constexpr const char* kHelp = R"help(
Asks every node until enough of the key's replicas have the write: as many as
--level says, or all if it is not given. With --durability disk a replica counts
once its disk has the write. Exit code 9 after --timeout, also if no node knows
the dot. With -o json: dot, satisfied, replicas[], each with id, applied,
durable; unreachable[], the nodes that did not answer.

Examples
  dot=$(kv put user:1 Ada -o json | jq -r .dot)
  kv wait "$dot" --timeout 10s
  kv wait "$dot" --level quorum --durability disk
)help";
  return {"wait", "Wait until replicas have a write", kHelp, make_command<Wait>};
}

}  // namespace kv::cli

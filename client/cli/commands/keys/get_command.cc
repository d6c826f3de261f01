#include "client/cli/commands/advice.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "client/cli/text/human.h"
#include "kv/codec.h"

namespace kv::cli {
namespace {

class Get : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    flags.on("--token-only", token_only_, "Print the causal token instead of the value");
    flags.session(session_file_);
    flags.base64("The key is given, and the value printed, as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    SessionFile session(session_file_);
    if (absl::Status loaded = session.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    const client::Result<client::GetResult> result =
        client.get(key_, read_options(options, session.session()));
    if (!result.ok()) return report(result.failure(), false, options.output, console);
    const ExitCode code = finish_output(print(options, *result, console), options.output, console);
    return session.save(code, options, console);
  }

 private:
  ExitCode print(const Options& options, const client::GetResult& result, Console& console) const {
    if (token_only_) return print_token(options, result, console);
    if (options.output == OutputFormat::kRaw) return print_value(options, result, console);
    if (options.output == OutputFormat::kJson) {
      console.out << to_line(get_json(key_, result, options.base64));
      return result.values.empty() ? kNotFound : kOk;
    }
    if (result.values.empty()) return not_found(options, console);
    Table table({"KEY", "REPLICAS", "AGREED", "VALUE"});
    for (const std::string& value : result.values)
      table.add({shown(key_, options.base64), joined(result.replicas), result.agreed ? "yes" : "no",
                 shown(value, options.base64)});
    console.out << table.take();
    return kOk;
  }

  ExitCode print_token(const Options& options, const client::GetResult& result,
                       Console& console) const {
    const std::string token = client::encode_token(result.token);
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      json["token"] = token;
      console.out << to_line(json);
    } else {
      print_exactly(token, console);
    }
    return result.values.empty() ? kNotFound : kOk;
  }

  ExitCode print_value(const Options& options, const client::GetResult& result,
                       Console& console) const {
    if (!result.agreed && result.replicas.size() > 1) {
      console.err << "kv: the replicas asked (" << joined(result.replicas)
                  << ") did not hold the same versions; this is the newest\n";
    }
    if (result.values.empty()) return not_found(options, console);
    if (result.values.size() > 1) {
      console.err << "kv: the key has " << result.values.size()
                  << " siblings; see them with -o json\n";
      return kSiblings;
    }
    const std::string& value = result.values.front();
    print_exactly(options.base64 ? client::encode_base64(value) : value, console);
    return kOk;
  }

  ExitCode not_found(const Options& options, Console& console) const {
    console.err << "kv: not found" << (options.base64 ? "" : pattern_advice(key_, "scan")) << "\n";
    return kNotFound;
  }

  std::string key_;
  std::string session_file_;
  bool token_only_ = false;
};

}  // namespace

CommandEntry get_command() {
  constexpr const char* kHelp = R"help(
Prints the value exactly as stored. Exit code 1: the key has no value; 7: it has
several, which -o json shows.

With -o json: key, values, token, replicas, agreed. "agreed" is false when the
replicas asked did not hold the same versions; the value is then the newest. If
a value is not UTF-8, "values_base64" replaces "values".

For a strict key it is the latest value, and "fence" is the fencing token of its
write, as a string. --level one also works without a majority, and may show any
other value.

--session FILE makes this request part of a session, whatever the consistency
levels and nodes of its requests:
  a get sees what earlier puts, dels and incrs of the session have written
  a get never returns an older state of a key than earlier gets
  a write is ordered after everything that the session has seen
FILE need not exist, is replaced after each request, and serves one command at a
time. If the nodes that can be asked do not have what the session has seen yet,
the get waits for them until --timeout and is then rejected (exit code 5,
"stale"). If no node has it any more, because a disk was lost, the get is
rejected at once: remove FILE to begin a new session.

Examples
  kv get photo > photo.jpg
  kv put user:1 Ada --level one --session s
  kv get user:1 --level one --session s
  kv get user:1 -o json --level all
)help";
  return {"get", "Print the value of a key", kHelp, make_command<Get>};
}

}  // namespace kv::cli

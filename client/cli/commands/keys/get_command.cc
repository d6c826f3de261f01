#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>

#include "client/cli/commands/advice.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "client/cli/commands/keys/scan_printer.h"
#include "client/cli/text/human.h"
#include "kv/codec.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

class Get : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.list("KEY", keys_, "1 byte to 4 KiB each").required();
    default_given_ =
        flags.bytes("--default", "VALUE", default_, "Print this for a key that has no value");
    flags.on("--token-only", token_only_, "Print the causal token instead of the value");
    flags.session(session_file_);
    flags.base64("Keys and values are given and printed as base64");
  }

  absl::Status check(const Options& options) override {
    const auto comment = std::find_if(keys_.begin() + 1, keys_.end(),
                                      [](const std::string& key) { return key.starts_with('#'); });
    if (comment != keys_.end() && !options.base64 &&
        std::ranges::count(options.arguments, "--") == 0)
      return absl::InvalidArgumentError(
          absl::StrCat("unexpected: ", absl::StrJoin(comment, keys_.end(), " "), kCommentAdvice,
                       ". If it is a key, write -- before the keys"));
    if (token_only_ && (keys_.size() > 1 || default_given_.given()))
      return absl::InvalidArgumentError("--token-only takes one KEY, and no --default");
    absl::Status status;
    for (const std::string& key : keys_) status.Update(client::check_key(key));
    return status;
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    SessionFile session(session_file_);
    if (absl::Status loaded = session.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    const client::ReadOptions reading = read_options(options, session.session());
    if (keys_.size() > 1)
      return session.save(get_several(options, reading, client, console), options, console);
    const client::Result<client::GetResult> result = read(keys_.front(), reading, client);
    if (!result.ok()) return report(result.failure(), false, options.output, console);
    const ExitCode code = finish_output(print(options, *result, console), options.output, console);
    return session.save(code, options, console);
  }

 private:
  client::Result<client::GetResult> read(const std::string& key, const client::ReadOptions& reading,
                                         client::Client& client) const {
    client::Result<client::GetResult> result = client.get(key, reading);
    if (result.ok() && result->values.empty() && default_given_.given())
      result->values.push_back(default_);
    return result;
  }

  // Uses single gets, because a batch takes no session and limits the size of its values.
  ExitCode get_several(const Options& options, const client::ReadOptions& reading,
                       client::Client& client, Console& console) const {
    ScanPrinter printer(options, console);
    ExitCode code = kOk;
    for (const std::string& key : keys_) {
      const client::Result<client::GetResult> result = read(key, reading, client);
      if (!result.ok()) {
        code = report(result.failure(), false, options.output, console);
        break;
      }
      if (result->values.empty()) code = kNotFound;
      if (options.output == OutputFormat::kJson)
        console.out << to_line(get_json(key, *result, options.base64));
      else if (result->values.empty())
        console.err << "kv: not found: " << shown(key, options.base64) << "\n";
      else
        printer.print({.key = key, .values = result->values});
      if (!console.out.good()) break;
    }
    printer.finish();
    return finish_output(code, options.output, console);
  }

  ExitCode print(const Options& options, const client::GetResult& result, Console& console) const {
    if (token_only_) return print_token(options, result, console);
    if (options.output == OutputFormat::kRaw) return print_value(options, result, console);
    if (options.output == OutputFormat::kJson) {
      console.out << to_line(get_json(keys_.front(), result, options.base64));
      return result.values.empty() ? kNotFound : kOk;
    }
    if (result.values.empty()) return not_found(options, console);
    Table table({"KEY", "REPLICAS", "AGREED", "VALUE"});
    for (const std::string& value : result.values)
      table.add({shown(keys_.front(), options.base64), joined(result.replicas),
                 result.agreed ? "yes" : "no", shown(value, options.base64)});
    console.out << table.take();
    return kOk;
  }

  ExitCode print_token(const Options& options, const client::GetResult& result,
                       Console& console) const {
    const std::string token = client::encode_token(result.token);
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", keys_.front(), options.base64);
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
    console.err << "kv: not found" << (options.base64 ? "" : pattern_advice(keys_.front(), "scan"))
                << "\n";
    return kNotFound;
  }

  std::vector<std::string> keys_;
  std::string default_;
  Flag default_given_;
  std::string session_file_;
  bool token_only_ = false;
};

}  // namespace

CommandEntry get_command() {
  constexpr const char* kHelp = R"help(
Prints the value exactly as stored. Exit code 1: the key has no value; 7: it has
several, which -o json shows.

Several keys are read one after another, and printed as by kv scan, with a line
for each sibling. The exit code is 1 if a key has no value, and never 7. With
--default, such a key counts as having that value. In scripts, write -- before
the keys, and use -o json, which has the same form for one key and for several.

With -o json, each key has an object: key, values, token, replicas, agreed.
"agreed" is false when the replicas asked did not hold the same versions; the
value is then the newest. If a value is not UTF-8, "values_base64" replaces
"values".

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
  kv get user:1 user:2
  kv get new-checkout --default off
  kv put user:1 Ada --level one --session s
  kv get user:1 --level one --session s
  kv get user:1 -o json --level all
)help";
  return {"get", "Print the values of keys", kHelp, make_command<Get>};
}

}  // namespace kv::cli

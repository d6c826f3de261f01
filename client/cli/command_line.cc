#include "client/cli/command_line.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/cli/help_format.h"
#include "client/cli/shell/shell_command.h"
#include "client/cli/text/endpoints.h"
#include "cmake/version.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

constexpr const char* kFooter = R"help(
Flags may come before or after the command. Arguments after "--" are taken
literally. In scripts, write "--" before keys and values that may be anything:
  kv put -- "$key" "$value"

Flags that are not given are taken from the environment: KV_ENDPOINTS,
KV_REGION, KV_BUCKET, KV_LEVEL, KV_TIMEOUT, KV_OUTPUT, KV_TLS_AUTHORITY,
KV_TLS_CERTIFICATE, KV_TLS_KEY, KV_USER, KV_PASSWORD_FILE and KV_PLAIN_PASSWORD.

Levels. "local" is a majority of the replicas in the region of the node that is
asked. Without --level, plain reads and writes take the cluster's default_level.
Conditions, fww buckets, exports and benchmarks take quorum.

Output. Values go to standard output exactly as stored, with a newline added
only on a terminal. Everything else goes to standard error. -o json prints one
object for each result and each error. JSON has keys and values that are not
UTF-8 as base64, under "key_base64", "value_base64" or, for all values of a get,
"values_base64".

Exit codes
  0  ok
  1  not found
  2  usage or bad input
  3  no node could be reached; nothing was applied
  4  not allowed: authentication failed, or the user lacks a permission
  5  rejected: a write that was certainly not applied (too few replicas, clock
     skew, overload); or a read that too few replicas answered, or for which no
     replica has what its --session has seen
  6  outcome unknown: the write may have been stored; its dot is printed if it
     is known
  7  several siblings where one value was asked for
  8  condition not met: it exists already, or has changed; or a watch's token is
     too old
  9  timed out: what the command waited for has not happened
  10 kv lock has lost its lock

kv help COMMAND explains a command.

Examples
  kv put user:1 Ada                      store a value
  kv get user:1                          print it
  kv put photo --file photo.jpg          store a file
  kv scan --prefix user: -o json         list keys and values
  kv import users.jsonl --level quorum   load many records
  kv backup backups --keep 14            save everything
  kv bench put                           benchmark the cluster
  kv shell                               an interactive shell
  kv --endpoints 10.0.0.1:7101,10.0.0.2:7101 status
  source <(kv completion bash)           complete with the Tab key
)help";

// CLI11 reads "++" as the end of a command and "[a,b]" as two values. A zero byte, which no argument
// that comes from outside holds, hides them from it; Flags takes it off again. The same tells a "-" after "--", which is a dash,
// from one before, which may ask for standard input.
std::string hide(std::string argument, bool is_after_dashes) {
  const bool list = argument.size() > 1 && argument.front() == '[' && argument.back() == ']';
  if (argument == "++" || list || (argument == "-" && is_after_dashes)) argument.push_back('\0');
  return argument;
}

}  // namespace

CommandLine::CommandLine()
    : app_("The command line of Dunlin, a distributed key-value store.", "kv"),
      global_(app_, options_) {
  app_.formatter(std::make_shared<HelpFormat>());
  app_.set_version_flag("--version", version_line("kv"),
                        "Print the version and the commit, and exit");
  app_.require_subcommand(1);
  app_.footer(kFooter);
  declare_global_flags();
  declare_credentials();
  for (const CommandEntry& entry : all_commands()) declare(entry);
  declare(shell_command());
}

void CommandLine::declare_global_flags() {
  const Choices<client::Level> levels(kLevelNames.begin(), kLevelNames.end());
  const Choices<OutputFormat> outputs = {
      {"raw", OutputFormat::kRaw}, {"json", OutputFormat::kJson}, {"table", OutputFormat::kTable}};
  endpoints_given_ =
      global_.text("--endpoints", "HOST:PORT,...", endpoints_,
                   absl::StrCat("Nodes to talk to, tried in this order [", endpoints_, "]"));
  endpoints_given_.environment("KV_ENDPOINTS");
  global_
      .text("--region", "REGION", options_.region,
            "Prefer its nodes [that of the first node that answers]")
      .environment("KV_REGION");
  global_.text("--bucket", "BUCKET", options_.bucket, "Bucket of the keys [default]")
      .environment("KV_BUCKET");
  global_
      .choice("--level", options_.level, levels,
              "Consistency level [quorum, or as the cluster sets]")
      .environment("KV_LEVEL");
  timeout_given_ =
      global_.duration("--timeout", options_.timeout, "Timeout of each request, at most 60s [2s]")
          .environment("KV_TIMEOUT");
  global_.choice("-o,--output", options_.output, outputs, "Output format [raw]")
      .environment("KV_OUTPUT");
}

void CommandLine::declare_credentials() {
  client::Credentials& given = options_.credentials;
  global_
      .text("--tls-ca,--tls-authority", "FILE", given.authority_file,
            "Use TLS, and trust the nodes that this CA has signed")
      .environment("KV_TLS_AUTHORITY");
  global_
      .text("--tls-certificate", "FILE", given.certificate_file,
            "Authenticate with this certificate")
      .environment("KV_TLS_CERTIFICATE");
  global_.text("--tls-key", "FILE", given.key_file, "The key of that certificate")
      .environment("KV_TLS_KEY");
  global_.text("--user", "NAME", given.user, "Authenticate with a password").environment("KV_USER");
  global_
      .text("--password-file", "FILE", options_.password_file,
            "Its first line is that password [KV_PASSWORD, or ask]")
      .environment("KV_PASSWORD_FILE");
  global_
      .on("--plaintext-password,--plain-password", given.plain_password,
          "Send passwords to other machines without TLS")
      .environment("KV_PLAIN_PASSWORD");
}

void CommandLine::declare(const CommandEntry& entry) {
  CLI::App* app = app_.add_subcommand(entry.name, entry.summary);
  // Global flags may follow the command.
  app->fallthrough();
  app->footer(absl::StrCat(kGlobalFlagsHint, entry.help));
  if (!entry.actions.empty()) app->formatter(std::make_shared<HelpFormat>(entry.actions));
  Declared& declared = commands_[entry.name];
  declared.command = entry.make();
  declared.flags = std::make_unique<Flags>(*app, options_);
  declared.command->declare(*declared.flags);
}

void CommandLine::parse(int argc, const char* const* argv) {
  options_.arguments.assign(argv + 1, argv + argc);
  std::vector<std::string> arguments;
  bool is_after_dashes = false;
  for (int i = 1; i < argc; ++i) {
    arguments.push_back(hide(argv[i], is_after_dashes));
    // CLI11 would take the next argument as the value. Other flags get no empty value in this way,
    // because an unset variable in "kv del --prefix=$name" must not select every key.
    if (!is_after_dashes && arguments.back() == "--default=") arguments.emplace_back();
    is_after_dashes |= arguments.back() == "--";
  }
  std::reverse(arguments.begin(), arguments.end());  // as CLI11 wants them
  app_.parse(std::move(arguments));
}

CommandLine::Declared& CommandLine::chosen() {
  return commands_.at(app_.get_subcommands().front()->get_name());
}

absl::Status CommandLine::finish() {
  absl::StatusOr<std::vector<std::string>> endpoints = parse_endpoints(endpoints_);
  if (!endpoints.ok()) return endpoints.status();
  options_.endpoints = *std::move(endpoints);
  options_.are_default_endpoints = !endpoints_given_.given();
  options_.bucket = std::string(absl::StripAsciiWhitespace(options_.bucket));
  options_.region = std::string(absl::StripAsciiWhitespace(options_.region));
  if (!timeout_given_.given())
    options_.timeout = std::max(options_.timeout, chosen().command->default_timeout());
  if (absl::Status status = client::check_timeout(options_.timeout); !status.ok()) return status;
  if (absl::Status status = chosen().flags->finish(); !status.ok()) return status;
  return chosen().command->check(options_);
}

}  // namespace kv::cli

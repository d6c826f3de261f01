#include <absl/strings/str_cat.h>

#include <string>
#include <utility>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "kv/codec.h"

namespace kv::cli {
namespace {

class WatchPrinter {
 public:
  WatchPrinter(const Options& options, Console& console, bool is_cluster_wide)
      : options_(options), console_(console), is_cluster_wide_(is_cluster_wide) {}

  // False when standard output takes no more.
  bool print(const client::WatchUpdate& update) {
    if (!std::exchange(begun_, true)) explain_scope(update);
    if (options_.output == OutputFormat::kJson) {
      print_json(update);
    } else if (update.event.has_value()) {
      print_lines(*update.event);
    }
    token_ = update.token;
    console_.out.flush();
    return console_.out.good();
  }

  const std::string& token() const { return token_; }

 private:
  void explain_scope(const client::WatchUpdate& first) {
    if (first.partitions < first.partitions_total)
      console_.err
          << "kv: this node holds " << first.partitions << " of " << first.partitions_total
          << " partitions, and tells of changes of their keys only; --cluster covers all\n";
    else if (!is_cluster_wide_ && console_.err_is_terminal &&
             options_.output != OutputFormat::kJson)
      console_.err << "kv: this shows the changes at one node only; --cluster watches all nodes\n";
  }

  // The tokens of a cluster-wide watch are long, and most of its events bring no new one.
  void print_json(const client::WatchUpdate& update) {
    Json json = watch_json(update, options_.base64);
    if (update.token == token_) json.erase("token");
    if (!json.empty()) console_.out << to_line(json);
  }

  void print_lines(const client::WatchEvent& event) {
    std::string name = shown(event.key, options_.base64);
    if (event.leaf.has_value())
      absl::StrAppend(&name, "\t", leaf_line(*event.leaf, options_.base64));
    if (event.shown.empty()) console_.out << name << "\n";
    for (const auto& version : event.shown)
      console_.out << name << "\t" << shown(version.value, options_.base64) << "\n";
  }

  const Options& options_;
  Console& console_;
  const bool is_cluster_wide_;
  bool begun_ = false;
  std::string token_;
};

class Watch : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    key_given_ = flags.bytes("KEY", "", key_, "1 byte to 4 KiB");
    prefix_given_ =
        flags.bytes("--prefix", "PREFIX", watch_.prefix, "All keys that begin with this");
    flags.on("--cluster", watch_.cluster, "Watch the whole cluster, and fail over to other nodes");
    flags.token("--from", watch_.token,
                "Continue after this token of an earlier watch [from now on]");
    flags.base64("The key or prefix is given, and keys and values printed, as base64");
  }

  absl::Status check(const Options&) override {
    return prefix_given_.given() == key_given_.given()
               ? absl::InvalidArgumentError("watch takes exactly one of KEY and --prefix PREFIX")
               : absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    watch_.bucket = options.bucket;
    watch_.timeout = options.timeout;
    if (key_given_.given()) watch_.key = key_;
    WatchPrinter printer(options, console, watch_.cluster);
    const client::Result<std::uint64_t> seen = client.watch(
        watch_, [&](const client::WatchUpdate& update) { return printer.print(update); });
    if (seen.ok()) return finish_output(kOk, options.output, console);
    const ExitCode code = report(seen.failure(), false, options.output, console);
    if (seen.failure().code == absl::StatusCode::kOutOfRange) return kCondition;
    if (options.output != OutputFormat::kJson && !printer.token().empty())
      console.err << "to continue: --from " << client::encode_token(printer.token()) << "\n";
    return code;
  }

 private:
  std::string key_;
  client::WatchOptions watch_;
  Flag key_given_;
  Flag prefix_given_;
};

}  // namespace

CommandEntry watch_command() {
  constexpr const char* kHelp = R"help(
Prints each change of a key, or of all keys that begin with a prefix (--prefix ''
for the whole bucket), as it becomes visible at one node. Deletes are included,
and it does not matter which node took the write. Each change is printed exactly
once. The watch lasts until you interrupt it. It is served by the first endpoint
that accepts it, and covers the keys of which that node holds a replica.

Prints a line for each value: key, TAB, value, escaped as by kv scan; for sets
and maps: key, path or element, value. A line with only the key means that the
key has no value any more. With -o json: key, dots[] (the writes that the node
processed with this change), values[], deleted, token, and expires_ms[] for
values with a TTL (their expiry is not reported as a change); for sets and maps
also path, policy, element. An object that has only a token comes first, and
then every few seconds if only other keys have changed.

--from TOKEN continues after the object with that token, at the same node and
with the same KEY or PREFIX, also after a restart. Exit code 8: the token is too
old. The node keeps a bounded log of changes (change_log_bytes), which does not
survive a loss of power or of the disk. In that case start a new watch, then
read the current state: in this order you miss nothing. If the node is down for
more than a minute, the watch ends with exit code 3.

--cluster covers all keys, and goes on at another endpoint if its node fails. It
prints the latest state of each key that changes or expires, at least once, and
may skip states in between. Its tokens are valid at every node. With -o json,
dots[] is empty, and only an object that brings a new token has one.

Examples
  kv watch user:1
  kv watch --cluster --prefix user:
  kv watch --prefix user: -o json | while read -r line; do ...; done
  kv watch --prefix user: -o json --from "$token"
)help";
  return {"watch", "Print changes at a node, or in the whole cluster", kHelp, make_command<Watch>};
}

}  // namespace kv::cli

#include <absl/strings/str_cat.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/input.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

class Put : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    value_given_ =
        flags.text_or_input("VALUE", value_, from_input_, "The value, or - for standard input");
    file_given_ = flags.text("--file", "FILE", file_, "Take the value from a file");
    flags.token("--token", write_.token, "Causal token from a get of this key");
    flags.session(write_.session_file);
    flags.request_id(write_.request_id);
    flags.first_attempt(write_);
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    ttl_given_ = flags.duration("--ttl", write_.ttl, "The value's TTL [the bucket's]");
    flags.on("--if-absent", if_absent_, "Only if the key has no value");
    flags.on("--if-current", if_current_, "Only if the key has not changed since --token was read");
    flags.base64("Key and value are given as base64");
  }

  absl::Status check(const Options& options) override {
    if (ttl_given_.given() && write_.ttl.count() == 0)
      return absl::InvalidArgumentError("--ttl must be longer than 0");
    if (value_given_.given() == file_given_.given())
      return absl::InvalidArgumentError(
          "put takes one value: VALUE, - for standard input, or --file FILE");
    if (if_absent_ && if_current_)
      return absl::InvalidArgumentError("either --if-absent or --if-current, not both");
    if (if_current_ && write_.token.empty())
      return absl::InvalidArgumentError("--if-current needs --token");
    if (if_absent_) write_.condition = client::Condition::kIfAbsent;
    if (if_current_) write_.condition = client::Condition::kIfCurrent;
    if (from_input_) file_ = "-";
    return file_.empty() && options.base64 ? decode("VALUE", value_) : absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (!file_.empty()) {
      absl::StatusOr<std::string> read = read_value(file_, options.base64, console);
      if (!read.ok()) return report_usage(read.status(), options.output, console);
      value_ = *std::move(read);
    }
    return write_one(options, write_, key_, console, [&](const client::WriteOptions& write) {
      return client.put(key_, value_, write);
    });
  }

 private:
  std::string key_;
  std::string value_;
  std::string file_;  // "-": standard input
  WriteFlags write_;
  bool from_input_ = false;
  bool if_absent_ = false;
  bool if_current_ = false;
  Flag value_given_;
  Flag file_given_;
  Flag ttl_given_;
};

}  // namespace

CommandEntry put_command() {
  constexpr const char* kHelp = R"help(
The value is VALUE, the content of a file (--file F), or standard input (-); up
to 4 MiB of any bytes. After "--" a dash is a dash. Scripts should write
  kv put -- "$key" "$value"
so that no value reads their input.

Without --token the bucket's policy decides what the write replaces (kv bucket
--help); in the default bucket, that is what the node that coordinates the write
holds. With the token of a get of the same key, the write replaces exactly what
that get returned.

--if-absent rejects the write (exit code 8) if the key has a value;
--if-current, if it has changed since the token was read. One node decides this
for all writes of the key, so of several at the same time one wins. During a
network partition, or while a node fails or returns, there may be two winners;
the bucket's policy then resolves the conflict. Only in a bucket of policy
strict is there never more than one; see kv lock.

--ttl 30s (ms, s, m, h or d): after that time the key is as if deleted. Expiry
uses the nodes' clocks. An expired value never reveals an older one, and is
removed from disk once every replica has it. Only in buckets of policy
)help";
  constexpr const char* kMore = R"help(

--session FILE: see kv get --help.

--request-id ID, also of del, incr, set and map, names this write of this key,
so that you can retry it at any node. For 10 minutes all attempts count as one
write, and each gets the answer of the first, also with --if-absent. A script
can thus retry after exit code 6, 5 or 3 with the same ID. Use a new ID for each
new write: the same ID for a different write is rejected (2). "Certainly not
applied" (5) refers to the latest attempt only. If two nodes that cannot reach
each other both apply the request, the result is as if you had sent it twice: a
put may replace what others wrote in between. A counter counts it once. Details:
docs/design/request-ids.md.

Prints "ok dot=... acks=..." on standard error; with -o json: key, dot, token,
acks, coordinator. For a strict key it also prints "fence", the fencing token: a
number that grows with each write, and a string in JSON.

Examples
  kv put user:1 Ada --level all --durability disk
  tar c photos | kv put backup -
  kv put user:1 Bo --token "$(kv get user:1 --token-only)"
  kv put session:9f2 Ada --ttl 30m
  kv put user:1 Ada --request-id "$(uuidgen)"
)help";
  return {"put", "Store a value under a key",
          absl::StrCat(kHelp, enumerated(policies_that(&PolicyEntry::values_expire)), ".", kMore),
          make_command<Put>};
}

}  // namespace kv::cli

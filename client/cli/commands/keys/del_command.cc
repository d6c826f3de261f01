// del: one key as a request of its own, several through the pipeline that import uses.
#include <absl/strings/str_cat.h>

#include <utility>
#include <vector>

#include "client/cli/commands/advice.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "client/cli/commands/keys/deletion.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

// Whether a delete was refused because its bucket holds sets or maps. That is not asked for before, because other buckets need
// no second request.
bool are_collections(const client::Failure& refusal, const Options& options,
                     client::Client& client) {
  if (refusal.code != absl::StatusCode::kInvalidArgument) return false;
  const auto kind = holds(options.bucket, options, client);
  return kind.ok() && *kind == Holds::kCollections;
}

// Before anything is sent, so that a mistake changes nothing.
absl::Status check_keys(const std::vector<std::string>& keys) {
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const absl::Status status = client::check_key(keys[i]);
    if (status.ok()) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("KEY ", i + 1, ": ", status.message(), "; nothing was deleted"));
  }
  return absl::OkStatus();
}

class Del : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.list_or_input("KEY", keys_, from_input_,
                        "1 byte to 4 KiB; one or more, or - to read them from standard input");
    prefix_given_ =
        flags.bytes("--prefix", "PREFIX", prefix_, "Delete all keys that begin with this");
    flags.on("--yes", is_sure_, "With --prefix: do not ask, also on a terminal");
    flags.token("--token", write_.token, "Causal token from a get of this key");
    flags.session(write_.session_file);
    flags.request_id(write_.request_id);
    flags.first_attempt(write_);
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    flags.on("--if-current", if_current_, "Only if the key has not changed since --token was read");
    flags.on("--if-exists", if_exists_, "Exit with code 8 if the key has no value");
    flags.base64("Keys are given as base64");
  }

  absl::Status check(const Options&) override {
    const bool has_keys = from_input_ || !keys_.empty();
    if (has_keys == prefix_given_.given())
      return absl::InvalidArgumentError("del takes either KEY, - or --prefix PREFIX");
    // As an unset variable of a script is.
    if (prefix_given_.given() && prefix_.empty())
      return absl::InvalidArgumentError(
          "--prefix is empty, which would delete every key; nothing was deleted. To delete every "
          "key: kv scan --keys | kv del -");
    const bool is_one = keys_.size() == 1;
    if (!is_one && !write_.token.empty())
      return absl::InvalidArgumentError(
          "--token belongs to one key; del takes it with one KEY only");
    if (!is_one && !write_.session_file.empty())
      return absl::InvalidArgumentError(
          "--session is for sequential requests; del takes it with one KEY only");
    if (if_exists_ && !is_one)
      return absl::InvalidArgumentError(
          "--if-exists answers for one key; del takes it with one KEY only");
    if (if_exists_ && (if_current_ || !write_.token.empty()))
      return absl::InvalidArgumentError(
          "--if-exists deletes whatever value the key has; give it without --token and "
          "--if-current");
    if (if_current_ && write_.token.empty())
      return absl::InvalidArgumentError("--if-current needs --token");
    if (if_current_) write_.condition = client::Condition::kIfCurrent;
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (prefix_given_.given()) return delete_prefix(options, client, console);
    if (from_input_) {
      absl::StatusOr<std::vector<std::string>> keys = read_keys(console.in, options.base64);
      if (!keys.ok())
        return report_usage(absl::InvalidArgumentError(
                                absl::StrCat(keys.status().message(), "; nothing was deleted")),
                            options.output, console);
      keys_ = *std::move(keys);
      return delete_several(options, client, console);
    }
    if (keys_.size() == 1) return delete_one(options, client, console);
    if (absl::Status status = check_keys(keys_); !status.ok())
      return report_usage(status, options.output, console);
    return delete_several(options, client, console);
  }

 private:
  ExitCode delete_one(const Options& options, client::Client& client, Console& console) {
    const std::string& key = keys_.front();
    SessionFile session(write_.session_file);
    if (absl::Status loaded = session.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    if (has_person(console) && !options.base64 && key.find('*') != std::string::npos) {
      const auto present = client.get(key, read_options(options, session.session()));
      if (present.ok() && present->values.empty())
        console.err << "kv: there is no " << key << pattern_advice(key, "del") << "\n";
    }
    const client::WriteOptions write = write_options(options, write_, session.session());
    if (if_exists_)
      return session.save(delete_existing(write, options, client, console), options, console);
    const auto result = client.del(key, write);
    const bool has_condition = !write_.token.empty();  // which sets and maps know nothing of
    if (!result.ok() && !has_condition && are_collections(result.failure(), options, client))
      return session.save(print_all({delete_collection(key, write, client)}, options, console),
                          options, console);
    return session.save(print_write(options, key, result, console), options, console);
  }

  ExitCode delete_existing(const client::WriteOptions& write, const Options& options,
                           client::Client& client, Console& console) const {
    const std::string& key = keys_.front();
    auto result = client.delete_if_exists(key, write);
    if (!result.ok() && result.failure().code == absl::StatusCode::kInvalidArgument) {
      // Not in a Redis database, where remove() also finds keys that have expired.
      const auto policy = policy_of(options.bucket, options, client);
      if (policy.ok() && (*policy == "set" || *policy == "map")) {
        const auto removed = client.remove(key, {}, write);
        if (!removed.ok()) return report(removed.failure(), true, options.output, console);
        result = removed->value_or(client::WriteResult{.absent = true});
      }
    }
    if (result.ok() && result->absent) return print_absent(options, key, kCondition, console);
    return print_write(options, key, result, console);
  }

  ExitCode delete_several(const Options& options, client::Client& client, Console& console) const {
    auto results = delete_keys(keys_, Holds::kValues, options, write_, client);
    const bool is_refused =
        !results.empty() && results.front().has_value() && !results.front()->ok();
    if (is_refused && are_collections(results.front()->failure(), options, client))
      results = delete_keys(keys_, Holds::kCollections, options, write_, client);
    return print_all(results, options, console);
  }

  ExitCode print_all(const std::vector<DeleteResult>& results, const Options& options,
                     Console& console) const {
    DeletePrinter printer(options, console);
    for (std::size_t i = 0; i < results.size(); ++i) printer.print(keys_[i], results[i]);
    return printer.finish();
  }

  ExitCode delete_prefix(const Options& options, client::Client& client, Console& console) const {
    const auto kind = holds(options.bucket, options, client);
    if (!kind.ok()) return report(kind.failure(), true, options.output, console);
    const client::ScanOptions range{.bucket = options.bucket,
                                    .level = options.level,
                                    .timeout = options.timeout,
                                    .prefix = prefix_,
                                    .include_expired = true};
    if (!is_sure_) {
      const std::string what =
          absl::StrCat("what begins with \"", shown(prefix_, options.base64), "\"");
      const ExitCode sure = confirm_deletion(what, range, *kind, client, options, console);
      if (sure != kOk) return sure;
    }
    DeletePrinter printer(options, console);
    const ExitCode read = delete_range(range, *kind, options, write_, client, printer, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line({{"deleted", printer.deleted()}});
    else
      console.err << "deleted " << with_commas(printer.deleted()) << " keys\n";
    return worse(read, printer.finish());
  }

  std::vector<std::string> keys_;
  std::string prefix_;
  WriteFlags write_;
  bool from_input_ = false;
  bool if_current_ = false;
  bool if_exists_ = false;
  bool is_sure_ = false;
  Flag prefix_given_;
};

}  // namespace

CommandEntry del_command() {
  constexpr const char* kHelp = R"help(
Deleting a key that has no value is a write like any other, and succeeds. With
-o json: key, dot, token, acks, coordinator. Of a set or map, del removes
everything that it holds, and spares what is added after it began.

--if-exists exits with code 8 if there was nothing to delete; with -o json it
then prints key and "absent":true. Only in a strict bucket is it certain that no
more than one of several concurrent deletes succeeds.

--if-current rejects the delete (exit code 8) if the node that coordinates it
holds a version that the token has not seen. Outside strict buckets, two writes
with the same token can both succeed while a node fails or returns, and during
a network partition.

Several keys are deleted in batches, many at once. Results are printed one by
one in the order of the keys, and each key that fails is named on standard
error. There is no atomicity across keys. A token belongs to one key, so --token
goes with one KEY only. The exit code is the worst result, in this order: 6, 5,
3, 4, 2. It is 5 if some keys were deleted and no node could be reached for the
others.

With - the keys come from standard input, a line each, as kv scan --keys prints
them. A line that holds no key stops the command before anything is deleted. To
delete a key that is a dash: kv del -- -

On a terminal --prefix says how many keys there are, and asks first. Then it
prints how many keys were deleted, and names those that failed. See
which ones they are before: kv scan --keys --prefix PREFIX

Examples
  kv del user:1
  kv del user:1 user:2 user:3
  kv del reset-code:4711 --if-exists
  kv del --prefix session:
  kv scan --keys --start a --end b | kv del -
  xargs -d '\n' kv del -- < keys
)help";
  return {"del", "Delete keys", kHelp, make_command<Del>};
}

}  // namespace kv::cli

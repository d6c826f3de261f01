#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"
#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

// The node says only that the bucket holds no counters.
client::Failure explained(client::Failure failure, const Options& options, client::Client& client) {
  if (failure.code != absl::StatusCode::kInvalidArgument) return failure;
  const auto buckets = client.buckets(options.timeout, client::Level::kOne);
  if (!buckets.ok()) return failure;
  const bool has_counters =
      std::any_of(buckets->begin(), buckets->end(), [&](const client::Bucket& each) {
        return each.name == options.bucket &&
               (policy_named(each.policy).adds || each.policy == "strict");
      });
  if (!has_counters)
    absl::StrAppend(&failure.message,
                    ". Counters have a bucket of their own: kv bucket create counters --policy "
                    "counter, then kv --bucket counters incr KEY");
  return failure;
}

class Incr : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    const auto set_amount = [this](const std::string& text) {
      return absl::SimpleAtoi(text, &amount_) ? absl::OkStatus()
                                              : absl::InvalidArgumentError(absl::StrCat(
                                                    "\"", text, "\" is not a 64-bit integer"));
    };
    flags.parsed("BY", "", set_amount, "How much; may be negative [1]");
    flags.duration("--ttl", write_.ttl,
                   "The length of the window, if this addition begins one [the bucket's TTL]");
    flags.session(write_.session_file);
    flags.request_id(write_.request_id);
    flags.first_attempt(write_);
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    flags.base64("The key is given as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    SessionFile file(write_.session_file);
    if (absl::Status loaded = file.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    // So that the number includes this addition, whatever the level.
    client::Session own;
    client::Session* const session = file.session() == nullptr ? &own : file.session();
    const auto added =
        client.update(key_, {}, {.kind = client::LeafChange::Kind::kAdd, .amount = amount_},
                      write_options(options, write_, session));
    if (!added.ok())
      return file.save(
          report(explained(added.failure(), options, client), true, options.output, console),
          options, console);
    // Of a strict key or a window it is this addition's own; a get could show that of a later one.
    const client::Result<client::GetResult> sum =
        added->sum.has_value() ? client::GetResult{.values = {absl::StrCat(*added->sum)}}
                               : client.get(key_, read_options(options, session));
    return file.save(print(*added, sum, options, console), options, console);
  }

 private:
  // The addition has succeeded, and the exit code says so, also if the number could not be read.
  ExitCode print(const client::WriteResult& added, const client::Result<client::GetResult>& sum,
                 const Options& options, Console& console) const {
    const std::string number = sum.ok() && !sum->values.empty() ? sum->values.front() : "";
    switch (options.output) {
      case OutputFormat::kRaw:
        console.err << write_line(added);
        if (!number.empty()) console.out << number << "\n";
        break;
      case OutputFormat::kJson: {
        Json json = write_json(key_, added, options.base64);
        std::int64_t value = 0;
        if (absl::SimpleAtoi(number, &value)) json["value"] = value;
        console.out << to_line(json);
        break;
      }
      case OutputFormat::kTable: {
        Table table({"KEY", "DOT", "ACKS", "COORDINATOR", "VALUE"});
        std::vector<std::string> row = write_row(key_, added, options.base64);
        row.push_back(number.empty() ? "-" : number);
        table.add(std::move(row));
        console.out << table.take();
        break;
      }
    }
    if (number.empty())
      console.err << "kv: it was added, but the new number could not be read"
                  << (sum.ok() ? "" : ": " + sum.failure().message) << "\n";
    return finish_output(kOk, options.output, console);
  }

  std::string key_;
  std::int64_t amount_ = 1;
  WriteFlags write_;
};

}  // namespace

CommandEntry incr_command() {
  constexpr const char* kHelp = R"help(
Prints the new number on standard output; with -o json: key, dot, token, acks,
coordinator, value. It includes what others have added.

The key is in a bucket of policy counter. Additions at several nodes all count,
once each. If the outcome of an addition is unknown (exit code 6), retry it with
the same --request-id: within 10 minutes and at any node it then counts once (kv
put --help). Without a request id it may count twice.

In a counter bucket with a TTL, a key's first addition begins its window, and
later ones do not extend it. Afterwards the key counts from 0 again, so a rate
limiter is one incr. A counter bucket without a TTL rejects --ttl.

A delete sets the counter to 0. If another node adds to the counter at the same
time, what that node had added before is kept.

In a bucket of policy strict it prints the number that this addition has made:
if all only add, no two get the same. After exit code 6 one may be left out.

Examples
  kv bucket create visits --policy counter
  kv --bucket visits incr home
  kv --bucket visits incr home -- -3
  kv --bucket visits incr home --request-id visit-8812
  kv --bucket visits get home
  kv bucket create hits --policy counter --ttl 1m
  kv --bucket hits incr ada
)help";
  return {"incr", "Add to a counter", kHelp, make_command<Incr>};
}

}  // namespace kv::cli

#include <absl/strings/str_cat.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/export/exporter.h"
#include "client/cli/commands/export/rdb_export.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/migrate/redis_port.h"

namespace kv::cli {
namespace {

class Export : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.on("--all", all_, "Every bucket with its definition: a backup");
    flags.bytes("--prefix", "PREFIX", prefix_, "Only keys that begin with this");
    const Choices<std::optional<RecordFormat>> formats = {{"json", RecordFormat::kJson},
                                                          {"tsv", RecordFormat::kTsv},
                                                          {"csv", RecordFormat::kCsv},
                                                          {"rdb", std::nullopt}};
    flags.choice("--format", format_, formats, "Format of the records [json]");
    flags.base64("Print keys and values as base64, also where they are text");
    const Choices<FieldTtls> field_ttls = {{"redis7.4", FieldTtls::kRedis74},
                                           {"valkey9", FieldTtls::kValkey9},
                                           {"drop", FieldTtls::kDrop}};
    flags.choice("--field-ttls", field_ttls_, field_ttls,
                 "How an RDB file stores the TTLs of hash fields");
    redis_port_.declare(flags, "--from");
  }

  absl::Status check(const Options& options) override {
    if (is_rdb() && (all_ || options.base64 || options.bucket != Options{}.bucket))
      return absl::InvalidArgumentError(
          "--format rdb writes all Redis databases, or those of --databases. Leave out --all, "
          "--base64 and --bucket");
    if (!is_rdb() && (field_ttls_ != FieldTtls::kReject || redis_port_.has_databases()))
      return absl::InvalidArgumentError("--databases and --field-ttls need --format rdb");
    if (all_ && format() != RecordFormat::kJson)
      return absl::InvalidArgumentError(absl::StrCat(
          "--all needs --format json: ", table_name(format()), " has no room for buckets"));
    if (all_ && !prefix_.empty())
      return absl::InvalidArgumentError(
          "--all saves every key; --prefix is for one bucket: kv --bucket NAME export --prefix "
          "PREFIX");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (is_rdb()) return ask_for_rdb(options, client, console);
    const auto records = export_records({all_, prefix_, format()}, options, client, console);
    const ExitCode code =
        records.ok() ? kOk : report(records.failure(), false, options.output, console);
    return finish_output(code, options.output, console);
  }

 private:
  bool is_rdb() const { return !format_.has_value(); }
  RecordFormat format() const { return *format_; }

  ExitCode ask_for_rdb(const Options& options, client::Client& client, Console& console) const {
    constexpr std::chrono::seconds kRetryFor{30};
    if (console.out_is_terminal)
      return report_usage(
          absl::InvalidArgumentError("an RDB file is binary: kv export --format rdb > dump.rdb"),
          options.output, console);
    const auto work = [&](const migrate::TargetSettings& port, const migrate::Dialogue& dialogue) {
      // Streams are read at the level of the scan, and by their database numbers in Dunlin.
      migrate::Server server = migrate::connect_target(
          {port.nodes, cli::name_of(level_or(options, client::Level::kQuorum))}, "", dialogue);
      export_rdb({port.databases, prefix_, field_ttls_}, options, client, server, dialogue,
                 console.out);
      return kOk;
    };
    return redis_port_.run(options, client, console, kRetryFor, work);
  }

  bool all_ = false;
  std::string prefix_;
  std::optional<RecordFormat> format_ = RecordFormat::kJson;  // none: RDB, which has no lines
  FieldTtls field_ttls_ = FieldTtls::kReject;
  RedisPort redis_port_;
};

}  // namespace

CommandEntry export_command() {
  constexpr const char* kHelp = R"help(
Prints every key and value of the bucket, in ascending byte order. kv import
reads the output back to exactly the same records, whatever bytes they hold.
Siblings have a line each, and so have the elements of a set, the fields of a
map, and what the keys of Redis clients hold. A value that expires has the time
of its end with it, in JSON lines only. docs/import.md shows how to edit an
export.

--format csv is for spreadsheets. Text that they would change or execute is
written as ="00742", which they show as 00742. Plain integers of up to 11 digits
stay numbers. kv import reads both back, but not bytes that are not text.

--all prints a backup: the definitions of all buckets, their records, and the
users with the hashes of their passwords (see kv user restore). The last line
marks it as complete. If only one node is left, --level one saves what it has.
kv backup writes the same to a compressed file with a checksum.

--format rdb prints a snapshot that Redis 7.0 and later, and Valkey, load. It
has the Redis databases with their TTLs, and the function libraries. If hash
fields have TTLs, --field-ttls must choose between the formats of Redis 7.4 and
Valkey 9. To move to such a server, stop the writers first.

Clients may keep writing: each partition is exported from a snapshot. If a node
that holds one fails meanwhile, the export fails; start it again.

Examples
  kv export --all | kv --endpoints other:7101 import -
  kv --bucket carts export > carts.jsonl
  kv export --prefix user: --format csv > users.csv
  kv export --format rdb > dump.rdb
)help";
  return {"export", "Print every record, for import", kHelp, make_command<Export>};
}

}  // namespace kv::cli

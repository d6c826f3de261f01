#include <signal.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/import/append_only.h"
#include "client/cli/commands/import/importer.h"
#include "client/cli/commands/import/unfinished.h"
#include "client/cli/commands/io/input.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/migrate/redis_port.h"
#include "client/cli/commands/migrate/snapshot_import.h"
#include "client/cli/records/text_source.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

class Import : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    const Choices<RecordFormat> formats = {{"json", RecordFormat::kJson},
                                           {"tsv", RecordFormat::kTsv},
                                           {"plain-tsv", RecordFormat::kPlainTsv},
                                           {"csv", RecordFormat::kCsv}};
    ReaderOptions& reading = settings_.reading;
    flags.text("FILE", "", file_, "The records, or - for standard input").required();
    flags.choice("--format", reading.format, formats,
                 "Format of the records [by FILE's name or the first line]");
    flags.on("--header", reading.header, "The first line of a table has the names of its columns");
    flags.on("--no-header", reading.no_header, "The first line of a table is a record");
    flags.text("--key", "COLUMN", reading.key,
               "Column of a table, or member of JSON objects, with the keys [key, or column 1]");
    const Choices<char> separators = {
        {"comma", ','}, {"semicolon", ';'}, {"tab", '\t'}, {"pipe", '|'}};
    flags.choice("--separator", reading.separator, separators,
                 "The separator of CSV cells [as the first lines show]");
    skip_ = flags.number("--skip", reading.skip, 0, UINT64_MAX, "Lines to skip [0]");
    flags.durability(settings_.durability,
                     "What the write survives: the process, or power loss [os]");
    flags.number("--batch", settings_.batch, 1, client::kMaxBatchOperations,
                 "Records sent in one request [200]");
    flags.number("--in-flight", settings_.in_flight, 1, 256, "Concurrent requests [8]");
    flags.on("--full-speed", settings_.full_speed, "Do not pause for other clients of the cluster");
    flags.duration("--retry-for", settings_.retry_for, "How long to retry what fails [30s]");
    flags.base64("The columns of TSV are base64");
    flags.on("--base-only", base_only_,
             "Of an appendonlydir, leave out the writes after its snapshot");
    redis_port_.declare(flags);
  }

  absl::Status check(const Options&) override {
    if (!settings_.reading.header || !settings_.reading.no_header) return absl::OkStatus();
    return absl::InvalidArgumentError("--header and --no-header contradict each other");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto base = append_only_base(file_, base_only_);
    if (!base.ok()) return report_usage(base.status(), options.output, console);
    absl::StatusOr<Input> input = open_input(base->value_or(file_), console);
    if (!input.ok()) return report_usage(input.status(), options.output, console);
    const Unfinished unfinished(file_, options.bucket, options.endpoints);
    if (absl::Status earlier = unfinished.check(); !earlier.ok() && !skip_.given())
      return report_usage(earlier, options.output, console);
    ReaderOptions& reading = settings_.reading;
    settings_.typed = {options.arguments, file_, reading.format.has_value()};
    reading.likely = format_of_name(file_);
    absl::StatusOr<TextSource> source =
        TextSource::open(*input->stream, reading.format, reading.likely);
    if (!source.ok())
      return report_usage(absl::InvalidArgumentError(
                              completed(std::string(source.status().message()), settings_.typed)),
                          options.output, console);
    if (source->is_snapshot())
      return ask_for_snapshot(*input, *source, base_only_ || base->has_value(), options, client,
                              console);
    if (base_only_ || redis_port_.has_databases())
      return report_usage(
          absl::InvalidArgumentError("nothing is imported: --databases and --base-only are for "
                                     "snapshots of Redis, and the file is not one"),
          options.output, console);
    reading.base64 = options.base64;
    reading.is_foreign = source->was_utf16();
    if (!source->is_converted()) settings_.bytes = input->size;
    // Standard error may go to a program that ends with the terminal, and before this one.
    const auto before = ::signal(SIGPIPE, SIG_IGN);
    Importer importer(source->text(), settings_, options, client, console);
    const ExitCode code = importer.run();
    ::signal(SIGPIPE, before);
    unfinished.forget();
    const std::uint64_t done = importer.ended_early_at().value_or(0);
    if (done > 0 && !console.err.good()) unfinished.note(done);
    return code;
  }

 private:
  ExitCode ask_for_snapshot(Input& input, TextSource& source, bool accepts_base,
                            const Options& options, client::Client& client,
                            Console& console) const {
    if (options.bucket != Options{}.bucket || skip_.given() ||
        settings_.reading.format.has_value() || settings_.durability != client::Durability::kOs)
      return report_usage(
          absl::InvalidArgumentError(
              "nothing is imported: the file is a snapshot of Redis, whose keys go into their own "
              "databases. Leave out --bucket, --durability, --format and --skip; --databases "
              "chooses and renumbers them"),
          options.output, console);
    migrate::SizeGuard guard(client, options.timeout);
    return redis_port_.run(options, client, console, settings_.retry_for,
                           [&](const auto& nodes, const auto& dialogue) {
                             return import_snapshot(input, source, accepts_base, nodes, guard,
                                                    dialogue);
                           });
  }

  RedisPort redis_port_;
  std::string file_;  // "-": standard input
  bool base_only_ = false;
  Flag skip_;
  ImportSettings settings_;
};

}  // namespace

CommandEntry import_command() {
  constexpr const char* kHelp = R"help(
FILE, or standard input (-), holds one record a line:

  json       {"key":"user:1","value":"Ada"}
             "key_base64" and "value_base64" hold bytes that are not UTF-8. A
             value that is not a string is stored as its JSON text. Other objects
             need --key: {"id":7,"name":"Ada"} with --key id. A JSON document
             with a list of objects will do, too
  tsv        user:1, TAB, Ada
             \t \n \r \\ and \xNN stand for a tab, newline, carriage return,
             backslash and any byte, as kv export writes them
  plain-tsv  the same without escapes, as spreadsheets write it: cells may be in
             quotes
  csv        user:1,Ada   with commas, semicolons, tabs or |

The format is --format if given; otherwise the file extension (.tsv, .csv,
.json, .jsonl, .ndjson); otherwise JSON if the first line begins with "{", else
TSV. Files may be compressed with gzip, and may be UTF-8 or UTF-16. Lines may
end as on Unix, Windows or old Macs. If kv cannot make sense of the file, it
stores nothing and says what the file is.

A table with more than two columns needs --header, because the value is a JSON
object of the other columns. --key names the column of the keys. A first line with
the names "key" and "value" is a header without the flag. If another first line
looks like a header, kv asks for --header or --no-header. It says how many lines
of a title stand above a table, for --skip. TSV with two columns and ascending
keys may be from kv export, so each of its lines is a record.
docs/import.md shows files from spreadsheets and databases.

A backup of kv export --all is restored with its buckets, which need not exist.
If one of them cannot be created, nothing is stored. Lines that name a bucket
are stored there, the others in --bucket. In a bucket of counters the values are
added to what is there, and in a bucket of siblings they are added as siblings.
A strict key that has a value keeps it, and its line is rejected. New fencing
tokens are greater than all from before the backup, if an admin restores it.
Values that have expired are not stored. A value without "expires_ms" gets its
bucket's TTL, unless it is in a backup or has "lasting":true. Users are left to kv user restore.

A snapshot of Redis or Valkey (dump.rdb) goes through the nodes' Redis port into
the databases that it names, and replaces keys of the same name. Each key that
cannot be stored is named, and the exit code is 5. --databases 0,3:1 takes only
databases 0 and 3, and stores the latter as number 1. An appendonlydir is
rejected if it has writes after its snapshot. See docs/import.md.

If the size limit of a Redis database evicts or rejects data, the exit code is
5, and the message names a limit that is large enough.

Blank lines are skipped. A line that is rejected is reported on standard error
with its number and the reason, and the others are imported. After ten such
lines the reasons are counted. Lines with the same key are stored in their
order.

The import survives the death of a node: a request without an answer is retried
through the next endpoint, with pauses, for at most --retry-for. Siblings,
counters, maps and buckets where the first write wins are written with request
ids, so that a record counts once. In other buckets a record that is sent twice
may replace what another client has written to the same key in between.

After Ctrl-C, or if --retry-for is not enough, the import prints how far it
came. --skip N continues from there. After a failure it may repeat some lines.
If the terminal was closed, FILE.unfinished.BUCKET says it instead; kv import
FILE then stores nothing in that bucket until you add --skip.

At the end the number of records, their bytes, the time and the rate are printed
on standard error. Exit code 0: everything is stored; 2 or 8: all lines that are
not stored were malformed or rejected; 5 or 6: some were not applied, or their
outcome is unknown.

Examples
  kv import users.jsonl
  kv import users.csv --header --key email
  kv import rows.jsonl --key id
  kv import backup.jsonl.gz
  kv import dump.rdb
  kv import countries.tab --skip 30 --level one --in-flight 16
)help";
  return {"import", "Store records from JSON, CSV, TSV, RDB or a backup", kHelp,
          make_command<Import>};
}

}  // namespace kv::cli

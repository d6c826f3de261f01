#include "client/cli/commands/buckets/bucket_drop.h"

#include <algorithm>

#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/deletion.h"

namespace kv::cli {
namespace {

void print(const std::string& name, std::uint64_t keys, const client::BucketDrop& dropped,
           const Options& options, Console& console) {
  if (options.output == OutputFormat::kJson) {
    Json json = {{"name", name}, {"keys_deleted", keys}, {"name_is_free", dropped.name_is_free}};
    if (!dropped.name_is_free) json["waiting"] = dropped.waiting;
    console.out << to_line(json);
    return;
  }
  console.err << "dropped " << name << " and its " << with_commas(keys) << " keys\n";
  if (!dropped.name_is_free) console.err << "kv: " << dropped.waiting << "\n";
}

}  // namespace

ExitCode drop_bucket(const std::string& name, bool is_sure, const Options& options,
                     client::Client& client, Console& console) {
  Options own = options;
  own.bucket = name;
  own.level = level_or(options, client::Level::kQuorum);
  DeletePrinter printer(own, console);
  const auto buckets = client.buckets(own.timeout);
  if (!buckets.ok()) return report(buckets.failure(), true, options.output, console);
  const auto bucket = std::find_if(buckets->begin(), buckets->end(),
                                   [&](const client::Bucket& each) { return each.name == name; });
  // One that was dropped while a node was disconnected is not listed, and only its name is left to be freed.
  if (bucket != buckets->end()) {
    const client::ScanOptions all{
        .bucket = name, .level = own.level, .timeout = own.timeout, .include_expired = true};
    if (!is_sure) {
      const ExitCode sure =
          confirm_deletion("bucket " + name, all, holds(*bucket), client, options, console);
      if (sure != kOk) return sure;
    }
    const ExitCode read = delete_range(all, holds(*bucket), own, {}, client, printer, console);
    const ExitCode code = worse(read, printer.code());
    if (code != kOk) {
      console.err << "kv: the bucket stays, because not all of its keys could be deleted\n";
      return code;
    }
  }
  const auto dropped = client.drop_bucket(name, own.timeout);
  if (!dropped.ok()) {
    const ExitCode code = report(dropped.failure(), true, options.output, console);
    return dropped.failure().code == absl::StatusCode::kNotFound ? kNotFound : code;
  }
  print(name, printer.deleted(), *dropped, options, console);
  return finish_output(kOk, options.output, console);
}

}  // namespace kv::cli

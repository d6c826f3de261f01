#include "client/cli/commands/buckets/bucket_drop.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <chrono>
#include <future>

#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/deletion.h"

namespace kv::cli {
namespace {

void print(const std::string& name, const client::BucketDrop& dropped, const Options& options,
           Console& console) {
  if (options.output == OutputFormat::kJson) {
    Json json = {{"name", name},
                 {"keys_deleted", dropped.keys_deleted},
                 {"name_is_free", dropped.name_is_free}};
    if (!dropped.name_is_free) json["waiting"] = dropped.waiting;
    console.out << to_line(json);
    return;
  }
  console.err << "dropped " << name << " and its " << with_commas(dropped.keys_deleted)
              << " keys\n";
  if (!dropped.name_is_free) console.err << "kv: " << dropped.waiting << "\n";
}

bool awaits_upgrade(const client::Failure& failure) {
  return failure.code == absl::StatusCode::kUnimplemented ||
         (failure.code == absl::StatusCode::kFailedPrecondition &&
          absl::StrContains(failure.message, "disk format"));
}

}  // namespace

ExitCode drop_bucket(const std::string& name, bool is_sure, const Options& options,
                     client::Client& client, Console& console) {
  Options own = options;
  own.bucket = name;
  own.level = level_or(options, client::Level::kQuorum);
  const auto buckets = client.buckets(own.timeout);
  if (!buckets.ok()) return report(buckets.failure(), true, options.output, console);
  const auto bucket = std::find_if(buckets->begin(), buckets->end(),
                                   [&](const client::Bucket& each) { return each.name == name; });
  // One that was dropped while a node was disconnected is not listed, and only its name is left to be freed.
  const bool is_listed = bucket != buckets->end();
  const client::ScanOptions all{
      .bucket = name, .level = own.level, .timeout = own.timeout, .include_expired = true};
  if (is_listed && !is_sure) {
    const ExitCode sure =
        confirm_deletion("bucket " + name, all, holds(*bucket), client, options, console);
    if (sure != kOk) return sure;
  }
  auto deletion =
      std::async(std::launch::async, [&] { return client.delete_bucket(name, own.timeout); });
  if (options.output != OutputFormat::kJson &&
      deletion.wait_for(std::chrono::seconds(10)) != std::future_status::ready)
    console.err << "kv: waiting for all nodes to finish deleting " << name
                << "; they go on if you end this command. `kv status` shows nodes in trouble\n";
  auto dropped = deletion.get();
  if (!dropped.ok() && awaits_upgrade(dropped.failure())) {
    DeletePrinter printer(own, console);
    const ExitCode read =
        is_listed ? delete_range(all, holds(*bucket), own, {}, client, printer, console) : kOk;
    if (const ExitCode code = worse(read, printer.code()); code != kOk) {
      console.err << "kv: the bucket stays, because not all of its keys could be deleted\n";
      return code;
    }
    dropped = client.drop_bucket(name, own.timeout);
    if (dropped.ok()) dropped->keys_deleted = printer.deleted();
  }
  if (!dropped.ok()) {
    const ExitCode code = report(dropped.failure(), true, options.output, console);
    return dropped.failure().code == absl::StatusCode::kNotFound ? kNotFound : code;
  }
  print(name, *dropped, options, console);
  return finish_output(kOk, options.output, console);
}

}  // namespace kv::cli

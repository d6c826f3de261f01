#include "client/cli/commands/keys/keys.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/strip.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "client/cli/commands/io/output.h"
#include "client/cli/records/line_reader.h"
#include "client/cli/records/tsv.h"
#include "kv/codec.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

absl::StatusOr<std::string> key_in_json(absl::string_view line) {
  const auto json = nlohmann::json::parse(line.begin(), line.end(), nullptr, false);
  if (json.is_object()) {
    if (json.contains("key") && json["key"].is_string()) return json["key"].get<std::string>();
    if (json.contains("key_base64") && json["key_base64"].is_string())
      return client::decode_base64(json["key_base64"].get<std::string>());
  }
  return absl::InvalidArgumentError("it begins like JSON and is not an object with a \"key\"");
}

absl::StatusOr<std::string> key_in(absl::string_view line, bool base64) {
  if (absl::StartsWith(line, "{")) return key_in_json(line);
  if (base64) return client::decode_base64(line);
  if (absl::StrContains(line, "\t"))
    return absl::InvalidArgumentError(
        "it has a tab, as if a value followed; kv scan --keys prints keys alone, and a tab in a "
        "key is written as \\t");
  return unescape(line);
}

}  // namespace

client::Result<client::BucketList> known_buckets(const Options& options, client::Client& client) {
  const auto deadline = std::chrono::steady_clock::now() + options.timeout;
  auto all = client.list_buckets(options.timeout);
  if (all.ok() || all.failure().code != absl::StatusCode::kUnavailable) return all;
  const auto left =
      std::chrono::floor<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
  auto near = client.list_buckets(left, client::Level::kLocal);
  return near.ok() ? near : all;
}

Holds holds(const client::Bucket& bucket) {
  const bool is_collection =
      bucket.policy == "set" || bucket.policy == "map" || bucket.policy == "redis";
  return is_collection ? Holds::kCollections : Holds::kValues;
}

client::Result<std::string> policy_of(const std::string& bucket, const Options& options,
                                      client::Client& client) {
  if (bucket.empty() || bucket == "default") return std::string("lww");
  auto buckets = known_buckets(options, client);
  // A request at ONE must also work at a node that is cut off from all others.
  if (!buckets.ok() && buckets.failure().reached && options.level == client::Level::kOne)
    buckets = client.list_buckets(options.timeout, client::Level::kOne);
  if (!buckets.ok()) return buckets.failure();
  for (const client::Bucket& each : buckets->buckets)
    if (each.name == bucket) return each.policy;
  return std::string();
}

// Of a missing bucket, the request for its keys says that there is none.
client::Result<Holds> holds(const std::string& bucket, const Options& options,
                            client::Client& client) {
  const auto policy = policy_of(bucket, options, client);
  if (!policy.ok()) return policy.failure();
  return holds(client::Bucket{.policy = *policy});
}

client::Result<std::uint64_t> visit_keys(client::ScanOptions range, Holds holds,
                                         client::Client& client,
                                         const std::function<bool(const std::string& key)>& visit) {
  if (holds == Holds::kValues)
    return client.scan(range, [&](client::ScanEntry&& entry) { return visit(entry.key); });
  const std::uint64_t limit = std::exchange(range.limit, 0);
  std::uint64_t visited = 0;
  std::string last;
  const auto scanned = client.scan(range, [&](client::ScanEntry&& entry) {
    if (visited > 0 && entry.key == last) return true;
    last = std::move(entry.key);
    ++visited;
    return visit(last) && visited != limit;
  });
  if (!scanned.ok()) return scanned.failure();
  return visited;
}

std::string key_line(const std::string& key, bool base64) {
  std::string record = format_tsv({.key = key}, base64);
  record.pop_back();  // the tab before the value
  return record;
}

ExitCode print_keys(const client::ScanOptions& range, const Options& options,
                    client::Client& client, Console& console) {
  const auto kind = holds(range.bucket, options, client);
  if (!kind.ok()) return report(kind.failure(), false, options.output, console);
  const auto visited = visit_keys(range, *kind, client, [&](const std::string& key) {
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key, options.base64);
      console.out << to_line(json);
    } else {
      console.out << key_line(key, options.base64) << "\n";
    }
    return console.out.good();
  });
  const ExitCode code =
      visited.ok() ? kOk : report(visited.failure(), false, options.output, console);
  return finish_output(code, options.output, console);
}

absl::StatusOr<std::vector<std::string>> read_keys(std::istream& in, bool base64) {
  std::vector<std::string> keys;
  LineReader reader(in);
  for (Line line; reader.next(&line);) {
    absl::ConsumeSuffix(&line.text, "\r");
    if (line.text.empty() && !line.too_long) continue;
    absl::StatusOr<std::string> key = key_in(line.text, base64);
    if (key.ok())
      if (absl::Status status = client::check_key(*key); !status.ok()) key = std::move(status);
    if (!key.ok())
      return absl::InvalidArgumentError(
          absl::StrCat("line ", line.number, ": ", key.status().message()));
    keys.push_back(*std::move(key));
  }
  if (reader.failed()) return absl::InvalidArgumentError("standard input breaks off");
  return keys;
}

}  // namespace kv::cli

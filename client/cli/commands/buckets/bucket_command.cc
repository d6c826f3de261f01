#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <string>
#include <vector>

#include "client/cli/commands/buckets/bucket_drop.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/input.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/keys.h"
#include "client/cli/text/human.h"
#include "kv/limits.h"
#include "proto/shared/policies.h"
#include "proto/shared/size_text.h"

namespace kv::cli {
namespace {

Json bucket_json(const client::Bucket& bucket) {
  Json json;
  json["name"] = bucket.name;
  json["policy"] = bucket.policy;
  json["ttl_ms"] = bucket.ttl.count();
  if (bucket.n > 0) json["n"] = bucket.n;
  if (bucket.spread) json["spread"] = true;
  if (bucket.slots) json["slots"] = true;
  if (bucket.policy == "map" && bucket.ttl.count() > 0)
    json["lasting_counters"] = bucket.lasting_counters;
  if (bucket.max_bytes > 0) json["max_bytes"] = bucket.max_bytes;
  if (!bucket.eviction.empty()) json["eviction"] = bucket.eviction;
  if (!bucket.merge.empty()) json["merge"] = bucket.merge;
  return json;
}

std::string ttl_of(const client::Bucket& bucket) {
  return bucket.ttl.count() == 0 ? "-" : absl::StrCat(bucket.ttl.count(), "ms");
}

bool has_size_limit(const client::Bucket& bucket) {
  return bucket.max_bytes > 0 || !bucket.eviction.empty();
}

// The columns of a size limit appear only where there is one.
void print(const std::vector<client::Bucket>& buckets, const Options& options, Console& console) {
  const bool is_table = options.output == OutputFormat::kTable;
  const bool has_limits = std::any_of(buckets.begin(), buckets.end(), has_size_limit);
  std::vector<std::string> header{"NAME", "POLICY", "TTL"};
  if (has_limits) header.insert(header.end(), {"MAX SIZE", "EVICTION"});
  Table table(std::move(header));
  for (const client::Bucket& bucket : buckets) {
    std::vector<std::string> row{bucket.name, bucket.policy, ttl_of(bucket)};
    if (has_size_limit(bucket)) {
      row.push_back(bucket.max_bytes == 0 ? "-"
                    : is_table            ? human_bytes(bucket.max_bytes)
                                          : absl::StrCat(bucket.max_bytes));
      row.push_back(bucket.eviction.empty() ? "noeviction" : bucket.eviction);
    } else if (is_table && has_limits) {
      row.insert(row.end(), {"-", "-"});
    }
    if (options.output == OutputFormat::kJson)
      console.out << to_line(bucket_json(bucket));
    else if (is_table)
      table.add(std::move(row));
    else
      console.out << absl::StrJoin(row, "\t") << "\n";
  }
  if (is_table) console.out << table.take();
}

// A value a line; blank ones are none.
absl::Status read_samples(const std::string& path, Console& console,
                          std::vector<std::string>& samples) {
  absl::StatusOr<Input> input = open_input(path, console);
  if (!input.ok()) return input.status();
  for (std::string line; std::getline(*input->stream, line);) {
    if (!line.empty() && line.back() == '\r') line.pop_back();
    if (!line.empty()) samples.push_back(std::move(line));
  }
  return absl::OkStatus();
}

class BucketCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.choice("ACTION", action_, names({"create", "ls", "show", "drop", "limit"}), "What to do")
        .required();
    flags.text("NAME", "", bucket_.name, "For all actions except ls");
    flags.choice("--policy", bucket_.policy, names(policies_that()),
                 "How concurrent writes are resolved; create needs it");
    flags.duration("--ttl", bucket_.ttl,
                   "For create: the TTL of values that are put without --ttl [none]");
    flags.number(
        "--n", replicas_, 1, 7,
        "For create: replicas of each key, a number that the configuration lists [the cluster's]");
    flags.on(
        "--sharded,--spread", bucket_.spread,
        "For create --policy redis: shard it over all partitions, for data larger than a machine");
    flags.on("--slots", bucket_.slots,
             "For create --policy redis: shard it by the hash slots of Redis Cluster");
    flags.on("--lasting-counters", bucket_.lasting_counters,
             "For create --policy map --ttl: accept counters, which never expire");
    flags.parsed(
        "--max-size", "SIZE",
        [this](const std::string& text) {
          limit_.max_bytes = size_in(text);
          return limit_.max_bytes.has_value()
                     ? absl::OkStatus()
                     : absl::InvalidArgumentError("it takes a size such as 100mb or 2gb, or 0");
        },
        "For limit: the most bytes of live keys, such as 100mb; 0: no limit");
    flags.choice("--eviction", limit_.eviction,
                 names({"noeviction", "allkeys-lru", "volatile-lru", "volatile-ttl"}),
                 "For limit: which keys a full database deletes");
    flags.on("--yes", is_sure_, "For drop: do not ask, also on a terminal");
    flags.text("--merge", "FILE", merge_file_,
               "For policy custom: Lua that defines function merge(a, b)");
    flags.text("--samples", "FILE", samples_file_,
               "Values to try --merge on, a line each, beside generated ones");
    flags.text("--samples-from", "BUCKET", samples_from_, "A bucket whose values are samples, too");
  }

  absl::Status check(const Options&) override {
    const bool create = action_ == "create";
    const bool takes_name = action_ != "ls";
    if (takes_name == bucket_.name.empty())
      return absl::InvalidArgumentError(
          absl::StrCat("bucket ", action_, takes_name ? " takes a NAME" : " takes no NAME"));
    if (create == bucket_.policy.empty())
      return absl::InvalidArgumentError(
          create ? "bucket create needs --policy, which says what becomes of "
                   "concurrent writes: --policy lww keeps the last "
                   "one, and kv bucket --help explains all"
                 : "--policy goes with bucket create only");
    if ((action_ == "limit") != (limit_.max_bytes.has_value() || limit_.eviction.has_value()))
      return absl::InvalidArgumentError(
          action_ == "limit" ? "bucket limit needs --max-size, --eviction or both"
                             : "--max-size and --eviction go with bucket limit only");
    if (!create && bucket_.ttl.count() > 0)
      return absl::InvalidArgumentError("--ttl goes with bucket create only");
    if (!create && replicas_ > 0)
      return absl::InvalidArgumentError("--n goes with bucket create only");
    if (bucket_.spread && bucket_.policy != "redis")
      return absl::InvalidArgumentError("--sharded goes with bucket create --policy redis only");
    if (bucket_.slots && bucket_.policy != "redis")
      return absl::InvalidArgumentError("--slots goes with bucket create --policy redis only");
    if (bucket_.slots && bucket_.spread)
      return absl::InvalidArgumentError("--slots and --sharded are different layouts; choose one");
    if (bucket_.lasting_counters && (bucket_.policy != "map" || bucket_.ttl.count() == 0))
      return absl::InvalidArgumentError(
          "--lasting-counters goes with bucket create --policy map --ttl only");
    if (action_ == "drop" && bucket_.name == "default")
      return absl::InvalidArgumentError(
          "the bucket default is always there and cannot be dropped. To delete its keys: kv scan "
          "--keys | kv del -");
    const bool custom = bucket_.policy == "custom";
    if (custom && merge_file_.empty())
      return absl::InvalidArgumentError("--policy custom takes --merge FILE");
    if (!custom && !(merge_file_.empty() && samples_file_.empty() && samples_from_.empty()))
      return absl::InvalidArgumentError(
          "--merge, --samples and --samples-from go with --policy custom only");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (action_ == "create") return create(options, client, console);
    if (action_ == "drop") return drop_bucket(bucket_.name, is_sure_, options, client, console);
    if (action_ == "limit") {
      const auto set = client.set_bucket_limit(bucket_.name, limit_, options.timeout);
      if (!set.ok()) return report(set.failure(), true, options.output, console);
      print({*set}, options, console);
      return finish_output(kOk, options.output, console);
    }
    auto buckets = known_buckets(options, client);
    if (!buckets.ok()) return report(buckets.failure(), false, options.output, console);
    if (action_ == "show")
      std::erase_if(*buckets,
                    [&](const client::Bucket& each) { return each.name != bucket_.name; });
    if (buckets->empty()) {
      console.err << absl::StrCat("kv: there is no bucket \"", bucket_.name, "\"\n");
      return kNotFound;
    }
    print(*buckets, options, console);
    return finish_output(kOk, options.output, console);
  }

 private:
  ExitCode create(const Options& options, client::Client& client, Console& console) {
    std::vector<std::string> samples;
    const auto refused = [&](const absl::Status& status) {
      return report(
          client::Failure{.code = status.code(), .message = std::string(status.message())}, true,
          options.output, console);
    };
    bucket_.n = static_cast<std::uint32_t>(replicas_);
    if (!merge_file_.empty()) {
      absl::StatusOr<std::string> source = read_value(merge_file_, false, console);
      if (!source.ok()) return refused(source.status());
      bucket_.merge = *std::move(source);
    }
    if (!samples_file_.empty()) {
      const absl::Status read = read_samples(samples_file_, console, samples);
      if (!read.ok()) return refused(read);
    }
    if (!samples_from_.empty()) {
      const auto taken = take_samples(options, client, samples);
      if (!taken.ok()) return report(taken.failure(), false, options.output, console);
    }
    const auto created = client.create_bucket(bucket_, options.timeout, samples);
    if (!created.ok()) return report(created.failure(), true, options.output, console);
    print({*created}, options, console);
    return finish_output(kOk, options.output, console);
  }

  // As many as fit of the first thousand keys' values, spread evenly over them.
  client::Result<std::uint64_t> take_samples(const Options& options, client::Client& client,
                                             std::vector<std::string>& samples) const {
    std::vector<std::string> values;
    auto scanned = client.scan({.bucket = samples_from_,
                                .level = options.level,
                                .timeout = options.timeout,
                                .limit = 1000},
                               [&](client::ScanEntry&& entry) {
                                 for (std::string& value : entry.values)
                                   values.push_back(std::move(value));
                                 return true;
                               });
    std::size_t bytes = 0;
    for (const std::string& sample : samples) bytes += sample.size();
    const std::size_t room = client::kMaxSamples - std::min(client::kMaxSamples, samples.size());
    const std::size_t taken = std::min(room, values.size());
    for (std::size_t i = 0; i < taken; ++i) {
      const std::string& value = values[i * values.size() / taken];
      bytes += value.size();
      if (bytes <= client::kMaxSamplesBytes) samples.push_back(value);
    }
    return scanned;
  }

  std::string action_;
  client::Bucket bucket_;
  client::BucketLimit limit_;
  std::uint64_t replicas_ = 0;  // 0: as the cluster's
  bool is_sure_ = false;
  std::string merge_file_;
  std::string samples_file_;  // "-": standard input
  std::string samples_from_;
};

// A policy a line, or several.
std::string help_of_policies() {
  std::string help;
  for (const PolicyEntry& policy : kPolicies)
    absl::StrAppend(&help, absl::StrFormat("  %-8s  ", std::string(policy.name)),
                    absl::StrReplaceAll(std::string(policy.help), {{"\n", "\n            "}}),
                    "\n");
  return help;
}

}  // namespace

CommandEntry bucket_command() {
  constexpr const char* kHelp = R"help(
A bucket's policy says how concurrent writes to one key are resolved. It never
changes:

)help";
  constexpr const char* kMore = R"help(
Creating a bucket needs a majority of all nodes. Creating the same bucket again
succeeds; if one with that name and another policy exists, the command is
rejected (8). Creation is also rejected (8) while another node is creating a
different bucket with that name. If that node died halfway, create the same
bucket that it was creating; this completes it.

drop deletes all keys of the bucket, and then its definition. On a terminal it
says how many keys there are, and asks first. Stop writing to the bucket before:
a key that is written meanwhile may be left, and comes back with a bucket of the
same name and policy. The name is free again once every node has confirmed. If a
node is disconnected, drop says so; creating a bucket of that name is then
rejected (5) until the node is back. All nodes must run a version that has this
command.

--n N: how many nodes hold each key of the bucket. The cluster's configuration
lists the possible numbers under replicas and bucket_replicas.

A Redis database is in one partition, so any command may use any keys. For data
larger than a machine, --slots divides it among all partitions by the hash slots
of Redis Cluster. The keys of a transaction, a script or a command such as
RENAME must then share a hash tag. --sharded (or --spread) also uses all
partitions, but runs commands across them without isolation, and cluster clients
cannot find a key's node. If the database exists, create without either flag
accepts any layout.

limit gives a Redis database (redis0 to redis15) a size, like maxmemory of
Redis. When it is full, it deletes the least recently used keys (allkeys-lru),
the least recently used of those with a TTL (volatile-lru), or those that expire
first (volatile-ttl). With noeviction, the default, or with nothing left to
delete, it rejects commands that add data. A flag that is not given changes
nothing. ls and show print both after the TTL.

--merge FILE defines function merge(a, b), up to 16 KiB. It returns the result
of two values that were put at the same time. A get shows all values merged. A
put without a token is merged with the current value; a put with a token
replaces what was read. The function can call: assert error ipairs pairs select
tonumber tostring type; json.decode(text [, "object"]) json.encode json.array
json.null; most of string (find looks for plain text), table and math. It may
use 10 million instructions and 32 MiB. Values have up to 256 KiB. If the
function raises an error for a value, putting that value is rejected (2).

The function must be commutative, associative and idempotent. Creation tries it
on sample values, and rejects it (2) with the values that show a violation. The
samples are those of --samples FILE (a line each; - for standard input) and of
--samples-from BUCKET, variations of them, and texts, numbers and JSON documents
of all kinds. JSON documents that mean the same count as the same value. Let the
function raise an error for what is not a valid value. If it violates a law
later, siblings are shown instead, and kv status reports it.

Examples
  kv bucket create carts --policy siblings
  kv bucket ls
  kv bucket drop carts
  kv bucket limit redis0 --max-size 2gb --eviction allkeys-lru
  kv --bucket carts put cart:1 apples
  kv bucket create baskets --policy custom --merge client/examples/cart.lua
)help";
  return {"bucket", "Create, list and drop buckets", absl::StrCat(kHelp, help_of_policies(), kMore),
          make_command<BucketCommand>};
}

}  // namespace kv::cli

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <string>
#include <vector>

#include "client/cli/commands/buckets/bucket_drop.h"
#include "client/cli/commands/buckets/bucket_help.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/input.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/keys.h"
#include "client/cli/text/duration.h"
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
  if (!bucket.separator.empty()) json["separator"] = bucket.separator;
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

// The columns of a size limit or a separator appear only where there is one.
void print(const std::vector<client::Bucket>& buckets, const Options& options, Console& console) {
  const bool is_table = options.output == OutputFormat::kTable;
  const bool has_limits = std::any_of(buckets.begin(), buckets.end(), has_size_limit);
  std::vector<std::string> header{"NAME", "POLICY", "TTL"};
  if (has_limits) header.insert(header.end(), {"MAX SIZE", "EVICTION"});
  const bool has_groups = std::any_of(buckets.begin(), buckets.end(),
                                      [](const auto& each) { return !each.separator.empty(); });
  if (has_groups) header.emplace_back("SEPARATOR");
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
    if (!bucket.separator.empty())
      row.push_back((is_table ? "" : "separator=") + shown(bucket.separator, false));
    else if (is_table && has_groups)
      row.emplace_back("(none)");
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
    flags
        .choice("ACTION", action_, names({"create", "ls", "show", "drop", "set", "limit"}),
                "What to do")
        .required();
    flags.text("NAME", "", bucket_.name, "For all actions except ls");
    flags.choice("--policy", bucket_.policy, names(policies_that()),
                 "How concurrent writes are resolved; create needs it");
    ttl_given_ = flags.parsed(
        "--ttl", "DURATION",
        [this](const std::string& text) {
          const absl::string_view word = absl::StripAsciiWhitespace(text);
          if (absl::EqualsIgnoreCase(word, "none")) return absl::OkStatus();
          const auto ttl = parse_duration(word);
          if (ttl.ok()) bucket_.ttl = *ttl;
          return ttl.status();
        },
        "For create and set: the TTL of values that are written without --ttl; none or 0s for no "
        "TTL");
    separator_given_ = flags.text(
        "--separator", "S", bucket_.separator,
        "For create: keep keys with the same part before S in one partition; 1 to 8 bytes");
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
    if (action_ == "set" && !ttl_given_.given())
      return absl::InvalidArgumentError("bucket set needs --ttl DURATION or --ttl none");
    if (!create && action_ != "set" && bucket_.ttl.count() > 0)
      return absl::InvalidArgumentError("--ttl goes with bucket create and bucket set only");
    if (separator_given_.given() && (!create || bucket_.separator.empty()))
      return absl::InvalidArgumentError(create ? "--separator is empty; it has 1 to 8 bytes"
                                               : "--separator goes with bucket create only");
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
    if (action_ == "ls" || action_ == "show") return list(options, client, console);
    const auto changed = action_ == "set"
                             ? client.set_bucket_ttl(bucket_.name, bucket_.ttl, options.timeout)
                             : client.set_bucket_limit(bucket_.name, limit_, options.timeout);
    if (!changed.ok()) return report(changed.failure(), true, options.output, console);
    print({*changed}, options, console);
    return finish_output(kOk, options.output, console);
  }

 private:
  ExitCode list(const Options& options, client::Client& client, Console& console) const {
    auto known = known_buckets(options, client);
    if (!known.ok()) return report(known.failure(), false, options.output, console);
    const auto is_wanted = [this](const std::string& name) {
      return action_ == "ls" || name == bucket_.name;
    };
    // Scripts take each line of standard output for a bucket that they can use.
    for (const std::string& name : known->deleting)
      if (is_wanted(name))
        console.err << (options.output == OutputFormat::kJson
                            ? to_line({{"name", name}, {"deleting", true}})
                            : absl::StrCat("kv: bucket \"", name,
                                           "\" is being deleted, so its name is not free yet\n"));
    std::erase_if(known->buckets,
                  [&](const client::Bucket& each) { return !is_wanted(each.name); });
    if (known->buckets.empty()) {
      console.err << absl::StrCat("kv: there is no bucket \"", bucket_.name, "\"\n");
      return kNotFound;
    }
    print(known->buckets, options, console);
    return finish_output(kOk, options.output, console);
  }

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
  Flag ttl_given_;
  Flag separator_given_;
  bool is_sure_ = false;
  std::string merge_file_;
  std::string samples_file_;  // "-": standard input
  std::string samples_from_;
};

}  // namespace

CommandEntry bucket_command() {
  return {"bucket", "Create, list, change and drop buckets", bucket_overview(),
          make_command<BucketCommand>, bucket_actions()};
}

}  // namespace kv::cli

#include "client/cli/commands/export/rdb_export.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/cli/commands/cluster/scale_bucket.h"
#include "client/cli/commands/export/rdb_keys.h"
#include "client/cli/commands/export/rdb_streams.h"
#include "client/cli/records/redis_keys.h"
#include "client/cli/text/human.h"
#include "proto/shared/rdb/payload.h"

namespace kv::cli {
namespace {

std::uint64_t rdb_version_for(FieldTtls field_ttls) {
  if (field_ttls == FieldTtls::kValkey9) return rdb::kValkey9;
  return field_ttls == FieldTtls::kRedis74 ? rdb::kRedis74 : rdb::kRedis70;
}

migrate::Fatal as_fatal(const client::Failure& failure) {
  return {exit_code_of(failure), failure.message};
}

class RdbExport {
 public:
  RdbExport(const RdbExportSettings& settings, const Options& options, client::Client& client,
            migrate::Server& server, const migrate::Dialogue& dialogue, std::ostream& out)
      : settings_(settings),
        options_(options),
        client_(client),
        server_(server),
        dialogue_(dialogue),
        out_(out),
        writer_(out, rdb_version_for(settings.field_ttls)) {}

  void run() {
    const std::set<std::uint64_t> databases = chosen_databases();
    const auto libraries = server_.libraries();
    if (!libraries.has_value())
      throw migrate::Fatal(kRefused, "cannot read the function libraries: " +
                                         server_.ask({"FUNCTION", "LIST", "WITHCODE"}).text);
    for (const auto& [name, code] : *libraries) writer_.add_library(code);
    for (const std::uint64_t database : databases) {
      try {
        write_database(database);
      } catch (const migrate::Fatal& error) {
        throw migrate::Fatal(error.code, absl::StrCat("the export is incomplete: database ",
                                                      database, ": ", error.what()));
      }
    }
    writer_.finish();
    out_.flush();
    check_output();
    dialogue_.say(absl::StrCat("exported ", with_commas(writer_.keys()), " keys and ",
                               libraries->size(), " function libraries, ",
                               human_bytes(writer_.size())));
  }

 private:
  std::set<std::uint64_t> chosen_databases() {
    const auto buckets = client_.buckets(options_.timeout, options_.level);
    if (!buckets.ok()) throw as_fatal(buckets.failure());
    std::set<std::uint64_t> databases;
    std::vector<std::string> others;
    for (const client::Bucket& bucket : *buckets) {
      const std::optional<std::uint64_t> number = migrate::database_of_bucket(bucket.name);
      if (number.has_value() && (bucket.policy == "redis" || bucket.policy == "strict")) {
        if (settings_.databases.target_of(*number).has_value()) databases.insert(*number);
      } else if (bucket.name != kScaleBucket && bucket.name != "redis-functions") {
        others.push_back(bucket.name);
      }
    }
    for (const auto& [source, target] : settings_.databases.named())
      if (!databases.contains(source))
        throw migrate::Fatal(kUsage, absl::StrCat("there is no Redis database ", source,
                                                  "; kv bucket list shows those that exist"));
    if (settings_.databases.named().empty() && !others.empty())
      dialogue_.say("left out, because they are not Redis databases: the buckets " +
                    absl::StrJoin(others, ", "));
    return databases;
  }

  void write_database(std::uint64_t database) {
    writer_.select(*settings_.databases.target_of(database));
    RdbStreams streams(server_, database, writer_, dialogue_);
    RdbKeys keys(writer_, settings_.field_ttls == FieldTtls::kDrop,
                 [&streams](const FoundStream& stream) { streams.add(stream); });
    RedisKeys records;
    const auto add = [&keys](const std::optional<Record>& record) {
      if (record.has_value()) keys.add(*record, migrate::wall_ms());
    };
    scan(migrate::bucket_of_database(database), [&](client::ScanEntry& entry) {
      for (std::size_t i = 0; i < entry.values.size(); ++i)
        add(records.add({.key = entry.key,
                         .value = std::move(entry.values[i]),
                         .expires_ms = entry.expires_ms.empty() ? 0 : entry.expires_ms[i],
                         .leaf = entry.leaf}));
    });
    add(records.take_last());
    keys.flush();
    streams.write_all();
    if (keys.dropped_field_ttls() > 0)
      dialogue_.say(absl::StrCat("database ", database, ": ",
                                 with_commas(keys.dropped_field_ttls()),
                                 " hash fields have lost their TTLs"));
  }

  // `visit` may throw Fatal, which is kept out of the client library.
  void scan(const std::string& bucket, const std::function<void(client::ScanEntry&)>& visit) {
    constexpr std::uint64_t kEntriesBetweenChecks = 256;
    client::ScanOptions request{.bucket = bucket,
                                .level = level_or(options_, client::Level::kQuorum),
                                .timeout = options_.timeout,
                                .prefix = settings_.prefix};
    const client::Result<client::Snapshot> snapshot = client_.take_snapshot(request);
    if (!snapshot.ok()) throw as_fatal(snapshot.failure());
    request.snapshot = snapshot->name;
    std::optional<migrate::Fatal> failure;
    std::uint64_t entries = 0;
    const auto scanned = client_.scan(request, [&](client::ScanEntry&& entry) {
      try {
        visit(entry);
        if (++entries % kEntriesBetweenChecks == 0) show_progress();
      } catch (const migrate::Fatal& error) {
        failure = error;
      }
      return !failure.has_value();
    });
    client_.release_snapshot(*snapshot, options_.timeout);
    if (failure.has_value()) throw *failure;
    if (!scanned.ok()) throw as_fatal(scanned.failure());
  }

  void show_progress() const {
    dialogue_.stop_if_interrupted();
    check_output();
    dialogue_.progress(absl::StrCat("exporting: ", with_commas(writer_.keys()), " keys, ",
                                    human_bytes(writer_.size())));
  }

  void check_output() const {
    if (!out_.good()) throw migrate::Fatal(kUsage, "standard output could not be written");
  }

  const RdbExportSettings& settings_;
  const Options& options_;
  client::Client& client_;
  migrate::Server& server_;
  const migrate::Dialogue& dialogue_;
  std::ostream& out_;
  rdb::SnapshotWriter writer_;
};

}  // namespace

void export_rdb(const RdbExportSettings& settings, const Options& options, client::Client& client,
                migrate::Server& server, const migrate::Dialogue& dialogue, std::ostream& out) {
  RdbExport(settings, options, client, server, dialogue, out).run();
}

}  // namespace kv::cli

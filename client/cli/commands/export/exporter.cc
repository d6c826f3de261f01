#include "client/cli/commands/export/exporter.h"

#include <absl/strings/str_cat.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <utility>

#include "client/cli/commands/cluster/scale_bucket.h"
#include "client/cli/commands/import/screen.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/records/json_lines.h"
#include "client/cli/records/redis_keys.h"
#include "client/cli/records/sheet.h"
#include "client/cli/records/tsv.h"
#include "client/cli/text/human.h"
#include "client/cli/text/progress.h"

namespace kv::cli {
namespace {

class Exporter {
 public:
  Exporter(const Options& options, RecordFormat format, Console& console)
      : options_(options), format_(format), console_(console), screen_(console) {
    if (format == RecordFormat::kCsv) console.out << kSheetHeader << "\r\n";
  }

  // `bucket`: of what is written from now on; empty: the lines do not name it.
  void begin_bucket(const std::string& bucket, const client::Bucket& definition) {
    bucket_ = bucket;
    is_redis_ = definition.policy == "redis";
    has_ttl_ = !is_redis_ && definition.ttl.count() > 0;
  }
  void end_bucket() { write(redis_keys_.take_last()); }

  // Siblings are a line each. False when standard output takes no more, or the format has no room for what the bucket holds.
  bool write(client::ScanEntry&& entry) {
    has_no_room_ = is_table() && entry.leaf.has_value() && !entry.leaf->path.empty();
    if (has_no_room_) return false;
    ++pieces_;
    for (std::size_t i = 0; i < entry.values.size(); ++i) {
      Record record{.key = entry.key,
                    .value = std::move(entry.values[i]),
                    .bucket = bucket_,
                    .expires_ms = entry.expires_ms.empty() ? 0 : entry.expires_ms[i],
                    .leaf = entry.leaf};
      const bool is_counter_in_map = entry.leaf.has_value() && entry.leaf->policy == "counter";
      record.lasting = has_ttl_ && record.expires_ms == 0 && !is_counter_in_map;
      write(is_redis_ ? redis_keys_.add(std::move(record)) : std::optional(std::move(record)));
    }
    // On a terminal the lines themselves show how it goes.
    if (!console_.out_is_terminal && screen_.wants_progress()) screen_.progress(progress_line());
    return console_.out.good();
  }

  template <typename Line>
  void write_line(const Line& line) {
    console_.out << format_json_line(line) << "\n";
  }

  void remark(const std::string& what) { screen_.message(remark_line(what, options_.output)); }

  // The shell has made the file, by a umask that knows nothing of password hashes.
  void hide_from_others() {
    struct stat file = {};
    if (&console_.out != &std::cout || ::fstat(STDOUT_FILENO, &file) != 0) return;
    if (!S_ISREG(file.st_mode) || (file.st_mode & S_IRWXO) == 0) return;
    if (::fchmod(STDOUT_FILENO, file.st_mode & (S_IRWXU | S_IRWXG)) != 0)
      remark("this backup has password hashes, and other users may read its file: chmod o-rwx");
  }

  void lacks_snapshot(const std::string& why) {
    if (std::exchange(lacks_snapshot_, true)) return;
    remark(
        absl::StrCat("this export is not a snapshot, so it may have any part of what is written "
                     "meanwhile, and no floor of fencing tokens: ",
                     why));
  }

  std::uint64_t records() const { return progress_.records; }
  std::uint64_t pieces() const { return pieces_; }  // of scans; some make no record of their own
  bool has_no_room() const { return has_no_room_; }

  void finish() {
    screen_.clear();
    tick();
    if (endless_ > 0)
      screen_.message(absl::StrCat("kv: ", with_commas(endless_), " of the values expire, and ",
                                   table_name(format_),
                                   " cannot say when: imported again, "
                                   "they stay. --format json keeps the time\n"));
    if (escaped_ > 0)
      remark(absl::StrCat(
          with_commas(escaped_),
          " of the records are not text, and are written with escapes such as "
          "\\xff, which an import of CSV does not undo. --format json keeps their bytes"));
    if (options_.output == OutputFormat::kJson) {
      screen_.message(
          to_line({{"records", progress_.records}, {"bytes", progress_.bytes}, {"refused", 0}}));
      return;
    }
    screen_.message(absl::StrCat("exported ", with_commas(progress_.records), " records, ",
                                 human_bytes(progress_.bytes), " in ",
                                 human_duration(progress_.elapsed), "\n"));
  }

 private:
  void write(std::optional<Record> complete) {
    if (!complete.has_value()) return;
    Record& record = *complete;
    if (is_table() && record.expires_ms != 0) ++endless_;
    if (is_table() && record.leaf.has_value()) record.value = std::move(record.leaf->element);
    const std::string line = line_of(record);
    console_.out << line << "\n";
    ++progress_.records;
    progress_.bytes += line.size() + 1;
  }

  bool is_table() const { return format_ != RecordFormat::kJson; }

  std::string line_of(const Record& record) {
    if (format_ == RecordFormat::kJson) return format_json_line(record, options_.base64);
    if (format_ == RecordFormat::kTsv) return format_tsv(record, options_.base64);
    if (!options_.base64 && !(fits_in_cell(record.key) && fits_in_cell(record.value))) ++escaped_;
    return format_sheet_row(record, options_.base64) + "\r";
  }

  void tick() {
    progress_.elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::steady_clock::now() - started_);
  }

  std::string progress_line() {
    tick();
    return format_progress(progress_, console_.width - 1);
  }

  const Options& options_;
  const RecordFormat format_;
  Console& console_;
  Screen screen_;
  const std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  Progress progress_;
  std::string bucket_;
  bool is_redis_ = false;
  bool has_ttl_ = false;
  RedisKeys redis_keys_;
  std::uint64_t pieces_ = 0;
  bool has_no_room_ = false;
  bool lacks_snapshot_ = false;
  std::uint64_t endless_ = 0;  // values whose end the format cannot hold
  std::uint64_t escaped_ = 0;  // records whose bytes a spreadsheet cannot hold
};

// Reads from the cluster what an Exporter writes.
class ExportScan {
 public:
  explicit ExportScan(const ExportSettings& settings) : settings_(settings) {}

  std::optional<client::Failure> run(const Options& options, client::Client& client,
                                     Exporter& exporter) const {
    return settings_.all ? write_all(options, client, exporter)
                         : write_one(options, client, exporter);
  }

 private:
  // Nodes of version 0.1.0 say in no scan when values expire, and what sets and maps hold comes in another form.
  static std::optional<client::Failure> old_node(const std::vector<client::NodeStatus>& nodes) {
    for (const client::NodeStatus& node : nodes)
      if (node.report.has_value() && node.report->version.empty())
        return client::Failure{
            .code = absl::StatusCode::kFailedPrecondition,
            .message = absl::StrCat(
                "node ", node.id,
                " runs version 0.1.0, which cannot make a complete backup; upgrade it first")};
    return std::nullopt;
  }

  static bool knows_users(const client::NodeStatus& node) {
    if (!node.report.has_value()) return node.refusal.has_value() && is_denial(*node.refusal);
    return std::any_of(
        node.report->numbers.begin(), node.report->numbers.end(),
        [](const auto& number) { return number.name == "users" && number.value > 0; });
  }

  static client::Result<client::UserList> users_to_save(
      const std::vector<client::NodeStatus>& nodes, const Options& options, client::Client& client,
      Exporter& exporter) {
    auto users = client.users(user_options(options), true);
    if (users.ok()) return users;
    if (users.failure().code == absl::StatusCode::kPermissionDenied)
      exporter.remark("this backup lacks the users, whom only an admin may read");
    else if (users.failure().code != absl::StatusCode::kUnimplemented)
      return users;
    else if (std::any_of(nodes.begin(), nodes.end(), knows_users))
      exporter.remark("this backup lacks the users: the endpoints run a version that knows none");
    return client::UserList{};
  }

  // The definitions go first, so that an import can refuse them before it has written anything.
  std::optional<client::Failure> write_all(const Options& options, client::Client& client,
                                           Exporter& exporter) const {
    const std::vector<client::NodeStatus> nodes = client.status(options.timeout);
    if (auto old = old_node(nodes); old.has_value()) return old;
    auto buckets = client.buckets(options.timeout, options.level);
    if (!buckets.ok()) return buckets.failure();
    std::erase_if(*buckets, [](const client::Bucket& each) {
      return each.name == kScaleBucket && each.policy == "strict";
    });
    const auto users = users_to_save(nodes, options, client, exporter);
    if (!users.ok()) return users.failure();
    if (!users->users.empty()) exporter.hide_from_others();
    exporter.write_line(BackupEdge{});
    if (users->login_required) exporter.write_line(LoginRule{.is_required = true});
    for (const client::User& user : users->users) exporter.write_line(user);
    for (const client::Bucket& bucket : *buckets) exporter.write_line(bucket);
    for (const client::Bucket& bucket : *buckets) {
      const std::uint64_t before = exporter.records();
      exporter.begin_bucket(bucket.name, bucket);
      auto failure = write_bucket(bucket.name, options, client, exporter);
      if (settings_.on_bucket) settings_.on_bucket(bucket.name, exporter.records() - before);
      if (!failure.has_value()) continue;
      if (failure->code == absl::StatusCode::kNotFound) {
        exporter.remark(absl::StrCat("bucket \"", bucket.name,
                                     "\" was dropped meanwhile: the backup has its definition and ",
                                     exporter.records() - before, " of its records"));
        continue;
      }
      failure->message = absl::StrCat("this backup is not complete: bucket \"", bucket.name,
                                      "\": ", failure->message);
      return failure;
    }
    exporter.write_line(BackupEdge{.is_end = true, .records = exporter.records()});
    return std::nullopt;
  }

  std::optional<client::Failure> write_one(const Options& options, client::Client& client,
                                           Exporter& exporter) const {
    if (!options.bucket.empty() && options.bucket != "default") {
      // If that cannot be known, the keys of Redis clients come out in pieces, which can be imported, too.
      const auto buckets = client.buckets(options.timeout, options.level);
      if (buckets.ok())
        for (const client::Bucket& bucket : *buckets)
          if (bucket.name == options.bucket) exporter.begin_bucket("", bucket);
    }
    return write_bucket(options.bucket, options, client, exporter);
  }

  // As long as no record is written, another snapshot will do: a node may be frozen, or a partition may just have moved.
  std::optional<client::Failure> write_bucket(const std::string& bucket, const Options& options,
                                              client::Client& client, Exporter& exporter) const {
    constexpr int kAttempts = 3;
    const std::uint64_t before = exporter.pieces();
    for (int attempt = 1;; ++attempt) {
      std::optional<client::Failure> failure = write_snapshot(bucket, options, client, exporter);
      const bool may_pass = failure.has_value() && failure->reached &&
                            (failure->code == absl::StatusCode::kDeadlineExceeded ||
                             failure->code == absl::StatusCode::kUnavailable);
      if (!may_pass || attempt == kAttempts || exporter.pieces() != before) return failure;
    }
  }

  std::optional<client::Failure> write_snapshot(const std::string& bucket, const Options& options,
                                                client::Client& client, Exporter& exporter) const {
    client::ScanOptions scan{.bucket = bucket,
                             .level = level_or(options, client::Level::kQuorum),
                             .timeout = options.timeout,
                             .prefix = settings_.prefix};
    const client::Result<client::Snapshot> snapshot = client.take_snapshot(scan);
    if (snapshot.ok()) {
      scan.snapshot = snapshot->name;
      if (settings_.all && snapshot->fence_floor != 0)
        exporter.write_line(FenceFloor{bucket, snapshot->fence_floor});
    } else if (snapshot.failure().code == absl::StatusCode::kUnimplemented) {
      exporter.lacks_snapshot(snapshot.failure().message);
    } else {
      return snapshot.failure();
    }
    const client::Result<std::uint64_t> count = client.scan(
        scan, [&](client::ScanEntry&& entry) { return exporter.write(std::move(entry)); });
    exporter.end_bucket();
    if (snapshot.ok()) client.release_snapshot(*snapshot, options.timeout);  // or it expires
    return count.ok() ? std::nullopt : std::optional(count.failure());
  }

  const ExportSettings& settings_;
};

}  // namespace

const char* table_name(RecordFormat format) { return format == RecordFormat::kCsv ? "CSV" : "TSV"; }

client::Result<std::uint64_t> export_records(const ExportSettings& settings, const Options& options,
                                             client::Client& client, Console& console) {
  Exporter exporter(options, settings.format, console);
  const auto failure = ExportScan(settings).run(options, client, exporter);
  if (exporter.has_no_room())
    return client::Failure{
        .code = absl::StatusCode::kInvalidArgument,
        .message = absl::StrCat("bucket \"", options.bucket, "\" holds maps, which ",
                                table_name(settings.format), " has no room for: --format json")};
  if (settings.prints_summary) exporter.finish();
  if (failure.has_value()) return *failure;
  return exporter.records();
}

}  // namespace kv::cli

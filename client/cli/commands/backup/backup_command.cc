#include <absl/strings/str_cat.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <filesystem>

#include "client/cli/commands/backup/directory.h"
#include "client/cli/commands/backup/losses.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/export/exporter.h"
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

std::string began_text(const BackupSummary& summary) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", summary.began, absl::UTCTimeZone());
}

// Precondition: it has a summary.
Json backup_json(const ListedBackup& backup) {
  Json json = {{"file", backup.path},
               {"cluster", backup.summary->cluster},
               {"began", began_text(*backup.summary)},
               {"records", backup.summary->records},
               {"bytes", backup.bytes}};
  if (backup.summary->buckets.has_value()) json["buckets"] = *backup.summary->buckets;
  return json;
}

class MakeBackup : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.number("--keep", keep_, 1, 1'000'000, "Remove all but the newest N backups [keep all]");
  }

  void set_directory(const std::string& directory) { directory_ = directory; }
  bool has_retention() const { return keep_ != kKeepAll; }

 private:
  static constexpr std::uint64_t kKeepAll = UINT64_MAX;

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const Interrupt interrupt;
    PendingBackup pending(directory_);
    const client::Result<ListedBackup> made = save(pending, interrupt, options, client, console);
    if (!made.ok()) {
      client::Failure failure = made.failure();
      failure.message = absl::StrCat("the backup failed: ", failure.message);
      const ExitCode code = report(failure, false, options.output, console);
      return interrupt.seen() ? kInterrupted : code;
    }
    // No error: a scheduler would retry, and each retry would replace an older backup.
    if (const auto failure = client.record_backup(options.timeout); failure.has_value())
      console.err << remark_line(
          "the backup is complete, but the nodes' metric may not show it: " + failure->message,
          options.output);
    const ExitCode code = prune(pending.earlier(), *made, options, console);
    if (options.output == OutputFormat::kJson) {
      console.out << to_line(backup_json(*made));
    } else {
      console.err << "saved " << with_commas(made->summary->records) << " records in "
                  << human_bytes(made->bytes) << "\n";
      console.out << made->path << "\n";
    }
    return finish_output(code, options.output, console);
  }

  static client::Failure file_failure(const absl::Status& status) {
    return {.code = absl::IsAborted(status) ? status.code() : absl::StatusCode::kInvalidArgument,
            .message = std::string(status.message())};
  }

  static client::Result<ListedBackup> save(PendingBackup& pending, const Interrupt& interrupt,
                                           const Options& options, client::Client& client,
                                           Console& console) {
    const auto cluster = client.cluster(options.timeout);
    if (!cluster.ok()) return cluster.failure();
    if (const absl::Status status = pending.begin(); !status.ok()) return file_failure(status);
    const absl::Time began = absl::Now();
    BackupWriter writer([&](absl::string_view bytes) {
      return interrupt.seen() ? absl::CancelledError("interrupted") : pending.append(bytes);
    });
    std::ostream lines(&writer);
    Console to_file{.in = console.in,
                    .out = lines,
                    .err = console.err,
                    .err_is_terminal = console.err_is_terminal,
                    .width = console.width};
    BucketCounts counts;
    ExportSettings settings{.all = true, .prints_summary = false};
    settings.on_bucket = [&counts](const std::string& bucket, std::uint64_t count) {
      if (count > 0) counts[bucket] = count;
    };
    const auto records = export_records(settings, options, client, to_file);
    if (!records.ok()) return records.failure();
    if (!lines.good()) return file_failure(writer.status());
    if (const absl::Status status =
            writer.seal({cluster->cluster, began, *records, counts, cluster->partitions});
        !status.ok())
      return file_failure(status);
    const absl::StatusOr<std::string> path = pending.publish();
    if (!path.ok()) return file_failure(path.status());
    ListedBackup made = describe_backup(*path);
    if (!made.summary.ok()) return file_failure(made.summary.status());
    return made;
  }

  // Returns why a backup must stay although --keep would remove it, or an empty string.
  static std::string reason_to_spare(const ListedBackup& old, const BackupSummary& newest,
                                     const std::vector<BucketLoss>& losses) {
    if (has_shrunk(old.summary->records, newest.records))
      return absl::StrCat("it has ", with_commas(old.summary->records),
                          " records, and the cluster only ", with_commas(newest.records));
    const auto loss = std::ranges::find(losses, old.path, &BucketLoss::path);
    if (loss == losses.end()) return "";
    return absl::StrCat("it has ", with_commas(loss->before), " records of bucket \"", loss->bucket,
                        "\", and the cluster only ", with_commas(loss->after));
  }

  ExitCode prune(const std::vector<ListedBackup>& earlier, const ListedBackup& newest,
                 const Options& options, Console& console) const {
    std::vector<ListedBackup> own;
    for (const ListedBackup& old : earlier) {
      if (!old.summary.ok())
        console.err << remark_line(std::string(old.summary.status().message()), options.output);
      else if (old.summary->cluster == newest.summary->cluster)
        own.push_back(old);
    }
    own.push_back(newest);
    if (own.size() <= keep_) return kOk;
    add_missing_counts(own);
    const std::vector<BucketLoss> losses = find_losses(own);
    own.resize(own.size() - keep_);
    ExitCode code = kOk;
    for (const ListedBackup& old : own) {
      if (const std::string reason = reason_to_spare(old, *newest.summary, losses);
          !reason.empty()) {
        console.err << remark_line(absl::StrCat("keeping ", old.path, ": ", reason,
                                                ". If that is intended, remove the file"),
                                   options.output);
        continue;
      }
      std::error_code error;
      std::filesystem::remove(old.path, error);
      if (error)
        code = report_usage(absl::ErrnoToStatus(error.value(), "cannot remove " + old.path),
                            options.output, console);
    }
    return code;
  }

  std::string directory_;
  std::uint64_t keep_ = kKeepAll;
};

// Only making a backup needs nodes and a password.
class BackupCommand : public Command {
 public:
  void declare(Flags& flags) override {
    flags.text("DIR", "", first_, "Where to write the backup; or ls, or verify").required();
    has_path_ =
        flags.text("FILE", "", path_, "After ls or verify: a backup, or a directory of them");
    make_.declare(flags);
  }

  std::chrono::milliseconds default_timeout() const override { return kBackupTimeout; }

  absl::Status check(const Options&) override {
    const bool inspects = first_ == "ls" || first_ == "verify";
    if (first_.empty() || inspects != has_path_.given())
      return absl::InvalidArgumentError(
          "expected kv backup DIR, kv backup ls DIR, or kv backup verify FILE");
    if (first_ == "-")
      return absl::InvalidArgumentError(
          "a backup goes into a directory; kv export --all writes to standard output");
    if (inspects && make_.has_retention())
      return absl::InvalidArgumentError("--keep is for making a backup: kv backup DIR --keep N");
    return absl::OkStatus();
  }

  ExitCode run(const Options& options, Console& console) override {
    if (has_path_.given()) return finish_output(inspect(options, console), options.output, console);
    make_.set_directory(first_);
    return make_.run(options, console);
  }

 private:
  absl::StatusOr<std::vector<ListedBackup>> named_backups() const {
    std::error_code unused;
    if (std::filesystem::is_directory(path_, unused)) return list_backups(path_);
    return std::vector{describe_backup(path_)};
  }

  absl::Status status_of(const ListedBackup& backup) const {
    if (first_ == "ls" || !backup.summary.ok()) return backup.summary.status();
    absl::StatusOr<BackupFile> file = BackupFile::open(backup.path);
    return file.ok() ? file->verify() : file.status();
  }

  ExitCode inspect(const Options& options, Console& console) const {
    const auto backups = named_backups();
    if (!backups.ok()) return report_usage(backups.status(), options.output, console);
    if (backups->empty()) {
      console.err << remark_line("there is no backup in " + path_, options.output);
      return kNotFound;
    }
    ExitCode code = kOk;
    Table table({"FILE", "CLUSTER", "RECORDS", "SIZE"});
    bool has_rows = false;
    for (const ListedBackup& backup : *backups) {
      if (const absl::Status status = status_of(backup); !status.ok()) {
        code = report_usage(status, options.output, console);
      } else if (options.output == OutputFormat::kJson) {
        console.out << to_line(backup_json(backup));
      } else if (first_ == "verify") {
        console.out << backup.path << ": ok" << std::endl;
      } else {
        table.add({backup.path, shown(backup.summary->cluster, false),
                   with_commas(backup.summary->records), human_bytes(backup.bytes)});
        has_rows = true;
      }
    }
    if (has_rows) console.out << table.take();
    return code;
  }

  std::string first_;
  std::string path_;
  Flag has_path_;
  MakeBackup make_;
};

}  // namespace

CommandEntry backup_command() {
  constexpr const char* kHelp = R"help(
kv backup DIR saves all buckets, keys and users in a new file in DIR, and prints
its path. The file is compressed, has a checksum, and only its owner can read
it. It is complete or absent. Clients may keep writing. --timeout is 30s here.

--keep removes older backups once the new one is on disk. It spares those of
other clusters, and those with more than twice the records of the new one. If a
bucket has lost most of its records, it spares the newest backup from before.

ls lists backups, the oldest first. verify checks every byte and parses every
record. Neither needs a cluster. With -o json: file, cluster, began, records,
bytes and buckets. See also kv restore, and docs/backup.md.

Exit code 1: the directory has no backup; 2: a file is corrupt or cannot be
written; 8: another backup is writing to DIR.

Examples
  kv backup /var/backups/dunlin --keep 14
  kv backup ls /var/backups/dunlin
  kv backup verify /var/backups/dunlin
)help";
  return {"backup", "Make, list and verify backups", kHelp, make_command<BackupCommand>};
}

}  // namespace kv::cli

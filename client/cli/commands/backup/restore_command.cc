#include <absl/strings/str_cat.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "client/cli/commands/backup/directory.h"
#include "client/cli/commands/backup/lifted_limits.h"
#include "client/cli/commands/backup/losses.h"
#include "client/cli/commands/cluster/scale_bucket.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/import/importer.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/restore.h"
#include "kv/lock.h"
#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

// The function libraries of Redis clients are the fields of one hash in this bucket.
constexpr char kLibrariesBucket[] = "redis-functions";

bool holds_libraries(const client::Bucket& bucket) {
  return bucket.name == kLibrariesBucket && bucket.policy == "redis";
}

// Returns `path` if it is a file. Of a directory it returns the newest backup, unless that is likely
// to be the wrong one. `only` names the one bucket to restore, or is empty.
absl::StatusOr<std::string> choose_backup(const std::string& path, const std::string& only,
                                          const Options& options, Console& console) {
  std::error_code unused;
  if (!std::filesystem::is_directory(path, unused)) return path;
  auto all = list_backups(path);
  if (!all.ok()) return all.status();
  if (all->empty()) return absl::NotFoundError("there is no backup in " + path);
  const auto& newest = all->back().summary;
  if (!newest.ok()) return newest.status();
  const auto doubt = [&path](const std::string& what) {
    return absl::InvalidArgumentError(
        absl::StrCat(what, ". Name one of the files that kv backup ls ", path, " shows"));
  };
  for (const ListedBackup& older : *all) {
    if (!older.summary.ok()) continue;
    if (older.summary->cluster != newest->cluster)
      return doubt("the directory has backups of several clusters");
    if (only.empty() && has_shrunk(older.summary->records, newest->records))
      return doubt("the newest backup has less than half the records of an older one");
  }
  if (!only.empty() && all->size() > 1) add_missing_counts(*all);
  std::string lost;
  for (const BucketLoss& loss : find_losses(*all)) {
    if (only.empty()) console.err << remark_line("warning: " + loss.text(), options.output);
    if (loss.bucket == only) absl::StrAppend(&lost, lost.empty() ? "" : "; ", loss.text());
  }
  if (!lost.empty()) return doubt(lost);
  return all->back().path;
}

bool is_selectable_database(const std::string& bucket) {
  constexpr int kDatabases = 16;
  for (int number = 0; number < kDatabases; ++number)
    if (bucket == absl::StrCat("redis", number)) return true;
  return false;
}

bool can_be_doubled(const client::Bucket& bucket) {
  const PolicyEntry policy = policy_named(bucket.policy);
  return policy.adds || policy.keeps_each || policy.kind == PolicyKind::kMap;
}

// A user's own bucket of that name could not be created after the lock's.
bool needs_lock(const std::vector<client::Bucket>& buckets) {
  return std::ranges::any_of(buckets, can_be_doubled) &&
         std::ranges::none_of(buckets, [](const auto& each) { return each.name == kScaleBucket; });
}

// Null: it cannot be had, which must not prevent a restore. Once the holder has stored a key, losing
// the lock does no harm: others find that key.
std::unique_ptr<client::Lock> lock_out_restores(const Options& options, client::Client& client,
                                                Console& console) {
  constexpr std::chrono::seconds kTtl{10};
  const auto say = [&](const std::string& what) {
    console.err << remark_line(what, options.output);
  };
  const auto bucket =
      client.create_bucket({.name = kScaleBucket, .policy = "strict"}, options.timeout);
  client::LockOptions wanted{
      .bucket = kScaleBucket, .wait = client::kWaitForever, .timeout = options.timeout};
  wanted.on_wait = [&](const std::string& holder) {
    say("waiting for the restore of " + shown(holder, false));
  };
  auto lock = client::Lock::take(client, "kv restore", kTtl, wanted);
  if (lock.ok()) return std::move(lock).value();
  say("make sure that no other restore runs, because this one has no lock: " +
      (bucket.ok() ? lock.failure() : bucket.failure()).message);
  return nullptr;
}

class RestoreCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.text("FILE", "", path_, "A backup, or a directory: then its newest backup").required();
    has_only_ = flags.text("--only", "BUCKET", only_, "Restore only this bucket, and no users");
    flags.bytes("--prefix", "PREFIX", prefix_, "Only its keys that begin with this");
    has_into_ = flags.text("--into", "BUCKET", into_, "Store them in this bucket [the same]");
    flags.number("--skip", settings_.reading.skip, 0, INT64_MAX,
                 "Continue an interrupted restore after this line");
    flags.number("--in-flight", settings_.in_flight, 1, 256, "Concurrent requests [8]");
    flags.on("--full-speed", settings_.full_speed, "Do not pause for other clients of the cluster");
    flags.duration("--retry-for", settings_.retry_for, "How long to retry what fails [30s]");
    flags.base64("PREFIX is base64");
  }

  std::chrono::milliseconds default_timeout() const override { return kBackupTimeout; }

  absl::Status check(const Options& options) override {
    if ((has_only_.given() && only_.empty()) || (has_into_.given() && into_.empty()))
      return absl::InvalidArgumentError("--only and --into need the name of a bucket");
    if (only_.empty() && (!prefix_.empty() || !into_.empty()))
      return absl::InvalidArgumentError("--prefix and --into need --only BUCKET");
    if (into_.empty() && options.bucket != Options{}.bucket && options.bucket != only_)
      return absl::InvalidArgumentError(
          "--bucket and KV_BUCKET do not apply: --only names the backup's bucket, and --into the "
          "cluster's");
    if (into_.empty()) into_ = only_;
    if (is_selectable_database(only_) != is_selectable_database(into_))
      return absl::InvalidArgumentError(
          "--only and --into must both be Redis databases (redis0 to redis15), or neither");
    std::error_code unused;
    if (resumes() && std::filesystem::is_directory(path_, unused))
      return absl::InvalidArgumentError(
          "--skip needs the file that was being restored: the directory may have a newer one");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& given, client::Client& client, Console& console) override {
    Options options = given;
    options.level = level_or(given, client::Level::kQuorum);
    const auto reject = [&](client::Failure failure) {
      failure.message = absl::StrCat("nothing is restored: ", failure.message);
      return report(failure, false, options.output, console);
    };
    absl::StatusOr<TextSource> source = open_backup(options, console);
    if (!source.ok())
      return reject({.code = absl::StatusCode::kInvalidArgument,
                     .message = std::string(source.status().message())});
    std::unique_ptr<client::Lock> lock;
    if (!resumes()) {
      std::optional<client::Failure> failure = check_target(options, client);
      // Two that start together both find the target empty.
      if (!failure.has_value() && needs_lock(settings_.buckets)) {
        lock = lock_out_restores(options, client, console);
        failure = check_target(options, client);
      }
      if (failure.has_value()) return reject(*failure);
    }
    LiftedLimits limits(options, client, console);
    if (const auto failure = inspect_target(limits, options, client); failure.has_value())
      return reject(*failure);
    console.err << remark_line("restoring " + path_, options.output);
    settings_.reading.format = RecordFormat::kJson;
    settings_.select = [this](JsonLine& line) { return select(line) && !skip_library(line); };
    Importer importer(source->text(), settings_, options, client, console);
    limits.lift();  // The importer catches Ctrl-C, so the limits are also put back after that.
    ExitCode code = importer.run();
    if (const ExitCode limited = limits.put_back(); code != kInterrupted)
      code = worse(code, limited);
    if (!changed_libraries_.empty())
      console.err << remark_line(
          "these function libraries have changed since the backup, and keep their current code: " +
              joined(changed_libraries_),
          options.output);
    lock.reset();  // before the users can make a login necessary
    if (!only_.empty() || code == kInterrupted || importer.ended_early_at().has_value())
      return code;
    return worse(code, restore_users(users_, options, client, console));
  }

 private:
  bool resumes() const { return settings_.reading.skip > 0; }

  absl::StatusOr<TextSource> open_backup(const Options& options, Console& console) {
    const absl::StatusOr<std::string> path = choose_backup(path_, only_, options, console);
    if (!path.ok()) return path.status();
    path_ = *path;
    file_ = BackupFile::open(path_);
    if (!file_.ok()) return file_.status();
    if (absl::Status status = file_->verify_checksum(); !status.ok()) return status;
    if (absl::Status status = read_definitions(); !status.ok()) return status;
    if (absl::Status status = narrow_definitions(); !status.ok()) return status;
    if (absl::Status status = check_prefix(); !status.ok()) return status;
    return file_->text();
  }

  // Users and buckets come before the first record.
  absl::Status read_definitions() {
    return file_->read([this](const JsonLine& line) {
      if (const auto* bucket = std::get_if<client::Bucket>(&line))
        settings_.buckets.push_back(*bucket);
      if (const auto* user = std::get_if<client::User>(&line)) users_.users.push_back(*user);
      if (const auto* rule = std::get_if<LoginRule>(&line))
        users_.login_required = rule->is_required;
      return !std::holds_alternative<Record>(line);
    });
  }

  absl::Status narrow_definitions() {
    if (only_.empty()) return absl::OkStatus();
    std::vector<client::Bucket>& buckets = settings_.buckets;
    std::vector<std::string> all;
    all.reserve(buckets.size());
    for (const client::Bucket& bucket : buckets) all.push_back(bucket.name);
    std::erase_if(buckets, [this](const client::Bucket& each) { return each.name != only_; });
    if (buckets.empty())
      return absl::NotFoundError(
          absl::StrCat(path_, " has no bucket \"", only_, "\"; it has ", joined(all)));
    client::Bucket& bucket = buckets.front();
    bucket.name = into_;
    if (prefix_.empty()) return absl::OkStatus();
    // The old size limit could evict live keys.
    bucket.max_bytes = 0;
    bucket.eviction.clear();
    return absl::OkStatus();
  }

  absl::Status check_prefix() {
    if (prefix_.empty()) return absl::OkStatus();
    bool is_found = false;
    absl::Status status = file_->read([&](JsonLine& line) {
      is_found = std::holds_alternative<Record>(line) && select(line);
      return !is_found;
    });
    if (!status.ok() || is_found) return status;
    return absl::NotFoundError(absl::StrCat(path_, " has no ", keys_of(only_)));
  }

  bool select(JsonLine& line) const {
    const auto redirect = [this](std::string& bucket) {
      if (only_.empty()) return true;
      return std::exchange(bucket, into_) == only_;
    };
    if (auto* floor = std::get_if<FenceFloor>(&line)) return redirect(floor->bucket);
    auto* record = std::get_if<Record>(&line);
    return record != nullptr && record->key.starts_with(prefix_) && redirect(record->bucket);
  }

  // Returns true if the line is a function library that the cluster already has.
  bool skip_library(const JsonLine& line) {
    const auto* record = std::get_if<Record>(&line);
    if (record == nullptr || record->bucket != kLibrariesBucket || !record->leaf.has_value())
      return false;
    const auto found = libraries_.find(record->leaf->path);
    if (found == libraries_.end()) return false;
    if (found->second != record->value) changed_libraries_.push_back(found->first.back());
    return true;
  }

  // Reads what FLUSHALL leaves behind: size limits and function libraries.
  std::optional<client::Failure> inspect_target(LiftedLimits& limits, const Options& options,
                                                client::Client& client) {
    const auto buckets = client.buckets(options.timeout, options.level);
    if (!buckets.ok()) return buckets.failure();
    const auto cluster = client.cluster(options.timeout);
    const bool has_same_partitions =
        cluster.ok() && cluster->partitions == file_->summary().partitions;
    for (client::Bucket& saved : settings_.buckets) {
      const auto target = std::ranges::find(*buckets, saved.name, &client::Bucket::name);
      client::Bucket created = saved;  // The importer creates a missing bucket without its limit.
      created.max_bytes = 0;
      limits.plan(saved, target != buckets->end() ? *target : created, has_same_partitions);
    }
    if (!only_.empty() || std::ranges::none_of(*buckets, holds_libraries)) return std::nullopt;
    const client::ScanOptions all{
        .bucket = kLibrariesBucket, .level = options.level, .timeout = options.timeout};
    const auto scanned = client.scan(all, [this](client::ScanEntry&& entry) {
      if (entry.leaf.has_value() && !entry.leaf->path.empty() && !entry.values.empty())
        libraries_[entry.leaf->path] = std::move(entry.values.front());
      return true;
    });
    return scanned.ok() ? std::nullopt : std::optional(scanned.failure());
  }

  // An import into existing keys would overwrite values and add to counters.
  std::optional<client::Failure> check_target(const Options& options,
                                              client::Client& client) const {
    const auto buckets = client.buckets(options.timeout, options.level);
    if (!buckets.ok()) return buckets.failure();
    for (const client::Bucket& bucket : *buckets) {
      const bool may_have_keys = bucket.name == kScaleBucket || holds_libraries(bucket);
      if (only_.empty() ? may_have_keys : bucket.name != into_) continue;
      if (!prefix_.empty() && bucket.max_bytes > 0)
        return occupied(absl::StrCat("bucket \"", bucket.name,
                                     "\" has a size limit, so live keys could be displaced"));
      bool has_keys = false;
      const client::ScanOptions range{.bucket = bucket.name,
                                      .level = options.level,
                                      .timeout = options.timeout,
                                      .prefix = prefix_,
                                      .limit = 1};
      const auto scanned = client.scan(range, [&has_keys](client::ScanEntry&&) {
        has_keys = true;
        return false;
      });
      if (!scanned.ok()) return scanned.failure();
      if (has_keys) return occupied("the cluster has " + keys_of(bucket.name));
    }
    return std::nullopt;
  }

  std::string keys_of(const std::string& bucket) const {
    return absl::StrCat(
        "keys in bucket \"", bucket, "\"",
        prefix_.empty() ? "" : " that begin with \"" + shown(prefix_, false) + "\"");
  }

  client::Failure occupied(const std::string& why) const {
    return {.code = absl::StatusCode::kAlreadyExists,
            .message = absl::StrCat(why, ". To restore beside them: --only ",
                                    only_.empty() ? "BUCKET" : only_, " --into NEW_BUCKET")};
  }

  std::string path_;
  std::string only_;  // empty: all buckets
  std::string prefix_;
  std::string into_;
  Flag has_only_;
  Flag has_into_;
  absl::StatusOr<BackupFile> file_;
  client::UserList users_;
  std::map<std::vector<std::string>, std::string> libraries_;  // The cluster's code, by leaf path.
  std::vector<std::string> changed_libraries_;  // The names of those that differ from the backup's.
  ImportSettings settings_;
};

}  // namespace

CommandEntry restore_command() {
  constexpr const char* kHelp = R"help(
Restores a file of kv backup: buckets, keys and users. The cluster may have any
number of nodes, but no keys. The checksum is verified first, so a corrupt file
changes nothing. Existing users and function libraries stay as they are.

--only restores one bucket into a cluster that is in use, and creates the bucket
if it is missing. It must have no keys, or none that begin with --prefix. Do not
write to those keys until the restore has ended. To merge a backup into existing
keys, use kv import. If the bucket has lost most of its records in the newest
backup of a directory, you must name the file.

After Ctrl-C or a failure, the restore prints the --skip N that continues it.
--timeout is 30s here. See also docs/backup.md.

Exit code 2: the file is corrupt, or lacks what you named; 8: the target has
keys; 4: the data is restored, but an admin has yet to run kv login required, or
you lack a permission.

Examples
  kv restore /var/backups/dunlin
  kv restore /var/backups/dunlin --only carts --into old-carts
  kv restore /var/backups/dunlin --only redis0 --prefix user: --into redis9
)help";
  return {"restore", "Restore a backup, or one bucket or prefix of it", kHelp,
          make_command<RestoreCommand>};
}

}  // namespace kv::cli

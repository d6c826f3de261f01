#include "client/cli/commands/import/importer.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <random>
#include <utility>

#include "client/cli/commands/import/plan.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

constexpr std::int64_t kNotablePauseS = 5;

// What goes for one record only; anything else goes for those after it, too, and the import ends.
bool concerns_one_record(const client::Failure& failure) {
  if (failure.outcome != client::Outcome::kNotApplied) return false;
  switch (failure.code) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::
        kAlreadyExists:  // in a bucket where the first write wins, or a strict one
    case absl::StatusCode::kFailedPrecondition:  // too many siblings
    case absl::StatusCode::kOutOfRange:          // a counter's sum
      return true;
    default:
      return false;
  }
}

bool is_database_full(const client::Failure& failure) {
  return failure.code == absl::StatusCode::kResourceExhausted &&
         absl::StrContains(failure.message, "'maxmemory'");
}

std::string random_name() {
  std::random_device device;
  return absl::StrCat("import-", absl::Hex(device(), absl::kZeroPad8),
                      absl::Hex(device(), absl::kZeroPad8));
}

// A file of which no line is a record may be what its sender meant, or not.
std::string why_nothing(std::uint64_t lines, std::uint64_t skip) {
  const std::string all = absl::StrCat(lines, lines == 1 ? " line" : " lines");
  if (skip >= lines)
    return absl::StrCat("nothing to import: --skip ", skip, " passes over all ", all);
  return absl::StrCat("nothing to import: the input has ", all,
                      ", and none is a record (headers and blank lines are none)");
}

std::int64_t wall_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

}  // namespace

Importer::Importer(std::istream& text, const ImportSettings& settings, const Options& options,
                   client::Client& client, Console& console)
    : settings_(settings),
      run_(random_name()),
      reader_(text, settings.reading),
      client_(client),
      timeout_(options.timeout),
      targets_(options, settings.retry_for, client),
      default_bucket_(options.bucket),
      size_guard_(client, options.timeout),
      batcher_(settings.batch),
      log_(options, console),
      buckets_(settings.buckets),
      first_bucket_line_(settings.reading.skip + 1),
      pipeline_(client, {.batch = batch_options(options, settings.durability),
                         .in_flight = settings.in_flight,
                         .retry_for = settings.retry_for,
                         .on_retry =
                             [this](const client::Failure& failure) {
                               log_.retrying(failure);
                               if (interrupt_.seen()) pipeline_.cancel();
                             },
                         .yields = !settings.full_speed}) {}

ExitCode Importer::run() {
  read_all();
  send(batcher_.take());
  pipeline_.drain();
  if (const auto seconds = pipeline_.paused().count() / 1000; seconds >= kNotablePauseS)
    log_.remarked(absl::StrCat(
        "paused for ", seconds,
        " s in all, because other clients use the cluster; --full-speed turns that off"));
  check_size_limits();
  if (stop_) {
    ended_early_at_ = stopped_at_ - 1;
    log_.stopped(last_line_sent_, *ended_early_at_);
  } else if (interrupt_.seen()) {
    ended_early_at_ = std::max(last_line_read_, settings_.reading.skip);
    log_.interrupted(*ended_early_at_);
  } else {
    check_end();
    if (settings_.buckets.empty())  // A restore has already chosen the limits that are safe.
      for (const std::string& warning : targets_.withhold_evicting_limits(size_guard_))
        log_.remarked(warning);
    for (const client::Failure& failure : targets_.set_limits()) log_.failed(failure);
  }
  if (targets_.has_limits() && settings_.buckets.empty())
    log_.remarked(
        "the size limits of the backup are not set yet. Once all records are stored: zgrep "
        "'^{\"name\"' FILE | kv import -");
  const ExitCode code = log_.finish();
  return interrupt_.seen() ? kInterrupted : code;
}

void Importer::read_all() {
  while (!stop_ && !interrupt_.seen()) {
    std::optional<NumberedRecord> next = reader_.next();
    log_.show_progress(reader_.bytes_read(), settings_.bytes);
    if (!next.has_value()) break;
    last_line_read_ = next->last_line;
    if (!take(*std::move(next))) return;
  }
  if (!stop_) make_buckets();
}

// False if there is no going on.
bool Importer::take(NumberedRecord next) {
  if (!next.warning.empty()) log_.warned(next.line, completed(next.warning, settings_.typed));
  if (absl::IsUnimplemented(next.content.status())) {
    log_.failed({.code = absl::StatusCode::kInvalidArgument,
                 .message = std::string(next.content.status().message())});
    stop_at(next.line);
    return false;
  }
  if (!next.content.ok()) {
    log_.refused(next.line, {.code = next.content.status().code(),
                             .message = completed(std::string(next.content.status().message()),
                                                  settings_.typed)});
    return true;
  }
  if (settings_.select && !settings_.select(*next.content)) return true;
  if (const auto* edge = std::get_if<BackupEdge>(&*next.content); edge != nullptr) {
    has_backup_edge_ = true;
    open_backups_ += edge->is_end ? -1 : 1;
    return true;
  }
  if (auto* bucket = std::get_if<client::Bucket>(&*next.content); bucket != nullptr) {
    if (buckets_.empty()) first_bucket_line_ = next.line;
    buckets_.push_back(std::move(*bucket));
    return true;
  }
  if (const auto* floor = std::get_if<FenceFloor>(&*next.content); floor != nullptr)
    return make_buckets() && raise_floor(*floor, next.line);
  // A file of records from anywhere must not be able to make an admin.
  if (!std::holds_alternative<Record>(*next.content)) {
    if (!std::exchange(has_users_, true))
      log_.remarked("the backup has users, whom import leaves out: kv user restore FILE adds them");
    return true;
  }
  if (!make_buckets()) return false;
  take_record(std::get<Record>(*std::move(next.content)), next.line);
  return true;
}

// All that stand beside each other in the input at once, so that nothing is written if one cannot be made.
bool Importer::make_buckets() {
  const std::vector<client::Failure> failures = targets_.make(std::exchange(buckets_, {}));
  for (const client::Failure& failure : failures) log_.failed(failure);
  if (!failures.empty()) stop_at(first_bucket_line_);  // a later import must see them
  return failures.empty();
}

// Where that can never succeed, the records are still worth having.
bool Importer::raise_floor(const FenceFloor& floor, std::uint64_t line) {
  const std::optional<client::Failure> failure = targets_.raise(floor);
  if (!failure.has_value()) return true;
  if (failure->code == absl::StatusCode::kUnimplemented ||
      failure->code == absl::StatusCode::kPermissionDenied) {
    log_.warned(line,
                absl::StrCat("new fencing tokens may be smaller than those before the backup: ",
                             failure->message));
    return true;
  }
  log_.refused(line, *failure);
  stop_at(line);
  return false;
}

void Importer::take_record(Record record, std::uint64_t line) {
  const client::Result<std::string> policy = targets_.policy_of(record.bucket);
  if (!policy.ok()) {
    client::Failure failure = policy.failure();
    failure.message = completed(std::move(failure.message), settings_.typed);
    log_.refused(line, failure);
    return stop_at(line);
  }
  if (*policy == "redis" && !admit_to_database(record, line)) return;
  const PlanContext context{.policy = *policy,
                            .run = run_,
                            .line = line,
                            .now_ms = wall_ms(),
                            .is_from_backup = is_from_backup(record),
                            .is_restored_sibling = is_restored_sibling(record, *policy)};
  auto writes = plan(std::move(record), context);
  if (!writes.ok())
    return log_.refused(
        line, {.code = writes.status().code(), .message = std::string(writes.status().message())});
  for (PlannedWrite& write : *writes) {
    std::optional<WriteBatch> full = batcher_.add(std::move(write));
    if (full.has_value()) send(*std::move(full));
  }
}

// With --skip the first line of a backup is not read, but each of its records names a bucket.
bool Importer::is_from_backup(const Record& record) const {
  return !settings_.buckets.empty() || has_backup_edge_ ||
         (settings_.reading.skip > 0 && !record.bucket.empty());
}

// For a user who is no admin, the limits of ordinary puts hold.
bool Importer::is_restored_sibling(const Record& record, const std::string& policy) {
  if (!is_from_backup(record) || (policy != "siblings" && policy != "custom")) return false;
  // An import merges a key's first value with the existing one. A restore finds none.
  if (policy == "custom" && settings_.buckets.empty()) {
    const std::pair key(record.bucket, record.key);
    if (std::exchange(last_custom_key_, key) != key) return false;
  }
  if (!is_admin_.has_value()) {
    const client::Result<client::Login> login = client_.who_am_i(timeout_);
    if (!login.ok()) return true;  // The node decides, and the next sibling asks again.
    is_admin_ = login->name.empty() || login->permissions.admin;
  }
  return *is_admin_;
}

const std::string& Importer::bucket_named(const std::string& bucket) const {
  return bucket.empty() ? default_bucket_ : bucket;
}

// Once a database has hit its size limit, more records would only evict more keys. They are still
// counted, so that the error can name a limit for all of them.
bool Importer::admit_to_database(const Record& record, std::uint64_t line) {
  std::size_t bytes = record.value.size();
  if (record.leaf.has_value()) {
    bytes += record.leaf->element.size();
    for (const std::string& field : record.leaf->path) bytes += field.size();
  }
  // The TTL of a hash field is stored like another field.
  const bool has_field_ttl = record.leaf.has_value() && record.leaf->path.size() == 3;
  const std::string& bucket = bucket_named(record.bucket);
  size_guard_.count(bucket, record.key,
                    (has_field_ttl ? 2 : 1) * migrate::limited_size(record.key, bytes));
  if (!size_guard_.has_failed(bucket)) return true;
  log_.refused(line, {.code = absl::StatusCode::kResourceExhausted,
                      .message = absl::StrCat(bucket, " has reached its size limit")});
  return false;
}

void Importer::check_size_limits() {
  const std::optional<migrate::Fatal> error = size_guard_.verify();
  if (!error.has_value()) return;
  log_.failed({.code = absl::StatusCode::kResourceExhausted,
               .message = absl::StrCat(error->what(), ", and store its records again"),
               .outcome = error->code == kUnknown ? client::Outcome::kUnknown
                                                  : client::Outcome::kNotApplied});
}

void Importer::send(WriteBatch batch) {
  if (batch.empty()) return;
  places_.enter(batch);
  // While this thread waited for room the batches before it may have failed for good.
  if (stop_) return stop_at(batch.writes.front().line);
  last_line_sent_ = batch.writes.back().line;
  std::vector<Sent> sent;
  std::vector<client::Operation> operations;
  for (PlannedWrite& write : batch.writes) {
    sent.push_back({.place = std::move(write.place),
                    .bucket = write.operation.bucket,
                    .line = write.line,
                    .bytes = bytes_of(write.operation),
                    .expires = write.operation.expires_ms != 0,
                    .is_rest = write.is_rest});
    operations.push_back(std::move(write.operation));
  }
  pipeline_.submit(std::move(operations),
                   [this, sent = std::move(sent)](auto results) { answered(sent, results); });
}

void Importer::answered(const std::vector<Sent>& sent,
                        const std::vector<client::OperationResult>& results) {
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (results[i].ok()) {
      records += sent[i].is_rest ? 0 : 1;
      bytes += sent[i].bytes;
      continue;
    }
    const client::Failure& failure = results[i].failure();
    const bool is_overflow = failure.message.find("range of 64 bits") != std::string::npos;
    if (sent[i].expires && failure.code == absl::StatusCode::kOutOfRange && !is_overflow) {
      log_.expired();
      continue;
    }
    log_.refused(sent[i].line, failure);
    if (is_database_full(failure))
      size_guard_.note_full(bucket_named(sent[i].bucket));
    else if (!concerns_one_record(failure))
      stop_at(sent[i].line);
  }
  log_.stored(records, bytes);
  for (const Sent& write : sent) places_.leave(write.place);
}

void Importer::stop_at(std::uint64_t line) {
  std::uint64_t first = stopped_at_;
  while (line < first && !stopped_at_.compare_exchange_weak(first, line)) {
  }
  stop_ = true;
}

// Why there was no more to read.
void Importer::check_end() {
  const auto fail = [this](const std::string& why) {
    log_.failed({.code = absl::StatusCode::kInvalidArgument, .message = why});
  };
  if (!reader_.refusal().ok()) {
    fail(completed(std::string(reader_.refusal().message()), settings_.typed));
  } else if (reader_.failed()) {
    fail(absl::StrCat(reader_.problem().empty() ? "the input breaks off" : reader_.problem(),
                      "; what was read before that is imported"));
  } else if (open_backups_ > 0) {
    fail("the backup lacks its last line, so it was never finished; what it holds is imported");
  } else if (last_line_read_ == 0 && reader_.lines_read() > 0) {
    log_.remarked(why_nothing(reader_.lines_read(), settings_.reading.skip));
  }
}

}  // namespace kv::cli

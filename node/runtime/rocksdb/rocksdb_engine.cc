#include "node/runtime/rocksdb/rocksdb_engine.h"

#include <rocksdb/advanced_cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/mutex.h"
#include "node/runtime/rocksdb/boot_file.h"
#include "node/runtime/rocksdb/change_log.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/runtime/rocksdb/dead_data.h"
#include "node/runtime/rocksdb/directory_lock.h"
#include "node/runtime/rocksdb/disk_reserve.h"
#include "node/runtime/rocksdb/format_mark.h"
#include "node/runtime/rocksdb/log_replay.h"
#include "node/runtime/rocksdb/rocksdb_options.h"
#include "node/runtime/rocksdb/rocksdb_status.h"
#include "node/runtime/shard/ticker.h"
#include "node/storage/keys.h"

namespace kv::storage {
namespace {

namespace fs = std::filesystem;

constexpr const char* kBeginEmpty = "/BEGIN_EMPTY";
constexpr std::ptrdiff_t kLongRun = 8;              // from here on one delete of a range costs less
constexpr std::uint64_t kEntriesOfRange = 1 << 30;  // an erased range may have held any number

rocksdb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
std::string_view view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

absl::Status create_directory(const std::string& data_dir) {
  if (data_dir.empty()) return absl::InvalidArgumentError("data_dir: empty; expected a directory");
  std::error_code error;
  fs::create_directories(data_dir, error);
  if (!error) return absl::OkStatus();
  const std::string text =
      absl::StrCat(data_dir, ": cannot create the data directory: ", error.message());
  switch (error.value()) {
    case EACCES:
    case EPERM:
    case EROFS:
      return with_advice(absl::PermissionDeniedError(text));
    case ENOSPC:
      return with_advice(absl::ResourceExhaustedError(text));
    default:
      return with_advice(absl::FailedPreconditionError(text));
  }
}

// Before anything is created: a disk that is not mounted leaves an empty directory.
absl::Status check_expected(const RocksdbOptions& options) {
  const std::string& data_dir = options.data_dir;
  if (!options.expects_data || has_data(data_dir) || !known_damage(data_dir).empty() ||
      !moved_aside(data_dir).empty() || fs::exists(data_dir + kBeginEmpty))
    return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      data_dir,
      ": there is no data here, and expect_data in the configuration says that this node has some. "
      "Is its disk mounted? If the node is to begin empty and take everything from the others, "
      "create the file ",
      data_dir, kBeginEmpty, " and start it again"));
}

using Change = WriteBatch::Changes::const_iterator;

// The dot log forgets an actor's entries by the run. Where the run ends that begins here, or the next change if none does.
Change end_of_run(Change from, Change end) {
  static const std::size_t log_key_bytes = log_key(Partition{}, Dot{}).size();
  const auto is_forgotten = [&](Change at) {
    return at != end && at->first.first == Family::kLog && !at->second.value.has_value() &&
           at->first.second.size() == log_key_bytes;
  };
  Change next = std::next(from);
  if (!is_forgotten(from)) return next;
  for (; is_forgotten(next); from = next++) {
    const std::string_view key = from->first.second;
    const Dot dot = dot_of_log_key(key);
    const std::size_t partition_bytes = partition_prefix(Partition{}).size();
    const Dot after = dot_of_log_key(next->first.second);
    const bool is_same_log =
        key.compare(0, partition_bytes, next->first.second, 0, partition_bytes) == 0;
    if (!is_same_log || after != Dot{dot.actor, dot.counter + 1}) break;
  }
  return next;
}

// About what its changes take in RocksDB's batch.
std::size_t encoded_bytes(const WriteBatch& batch) {
  constexpr std::size_t kHeader = 16;
  std::size_t bytes = 2 * kHeader;
  for (const auto& [key, change] : batch.changes())
    bytes += kHeader + key.second.size() + change.value.value_or("").size();
  return bytes;
}

DiskSpace disk_space_of(const std::string& data_dir) {
  constexpr std::uint64_t kAmpleBytes = std::uint64_t{2} << 30;
  return DiskReserve(data_dir, kAmpleBytes).check_free_space().ok() ? DiskSpace::kAmple
                                                                    : DiskSpace::kScarce;
}

// What no process uses. Decided under the lock, so that a second start leaves the first one alone.
absl::Status prepare(const std::string& data_dir) {
  const auto lock = DirectoryLock::acquire(data_dir);
  if (!lock.ok()) return lock.status();
  if (const std::string damage = known_damage(data_dir); !damage.empty())
    return absl::DataLossError(absl::StrCat(data_dir, ": corrupt: ", damage));
  const bool is_meant = fs::exists(data_dir + kBeginEmpty);
  return has_data(data_dir) || is_meant ? absl::OkStatus() : remember_put_aside(data_dir);
}

}  // namespace

struct RocksdbEngine::Impl {
  explicit Impl(const RocksdbOptions& options)
      : data_dir(options.data_dir),
        change_log_bytes(options.change_log_bytes),
        reserve(options.data_dir, options.reserve_bytes) {}
  ~Impl() { close(); }

  rocksdb::Status open(const RocksdbOptions& options, LogHoles holes);
  void reclaim_space();
  bool tick();
  void close();

  // `moment`: null for now.
  absl::StatusOr<std::optional<std::string>> get(const rocksdb::Snapshot* moment, Family family,
                                                 std::string_view key) const;
  absl::Status scan(const rocksdb::Snapshot* moment, Family family, std::string_view from,
                    std::string_view to, const Visitor& visit) const;

  rocksdb::ColumnFamilyHandle* handle(Family family) const {
    return handles[1 + static_cast<std::size_t>(family)];
  }

  // The failure after which nothing is written any more, or OK.
  absl::Status failed() const {
    const MutexLock lock(mutex);
    return failure;
  }

  absl::Status fail(const absl::Status& status) {
    const MutexLock lock(mutex);
    if (failure.ok())
      failure =
          absl::InternalError(absl::StrCat(status.message(), ". Nothing is written any more"));
    return failure;
  }

  const std::string data_dir;
  const std::size_t change_log_bytes;
  DiskReserve reserve;
  std::atomic<bool> needs_space = false;  // True while less than the reserve is free.
  FormatMark format_mark;
  std::string recovery_note;
  std::string directory_found;
  std::unique_ptr<BootFile> boot_file;  // if the run of the machine is known
  std::unique_ptr<GapFilter> filter;    // the database keeps the pointer
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;  // as column_families(); owned by the database

  // One sync at a time: the kernel reports a failed write once only, and a second sync beside the
  // failing one would pass.
  Mutex sync_mutex;
  // Once open. It trims under sync_mutex, but commits call wrote() without that lock.
  std::optional<ChangeLogTrimmer> trimmer;
  std::optional<DeadData> dead_data;  // once open
  mutable Mutex mutex;
  absl::Status failure ABSL_GUARDED_BY(mutex);  // the first one
  std::uint64_t flushed_at = 0;                 // position at the last reclaim_space()
  std::shared_ptr<rocksdb::Cache> block_cache{};
  std::size_t block_cache_bytes = 0;  // with what it has lent
  // While it is open. Two threads, since a full disk cannot wait for a compaction.
  std::optional<Ticker> reclaimer{};
  std::optional<Ticker> compactor{};
};

rocksdb::Status RocksdbEngine::Impl::open(const RocksdbOptions& options, LogHoles holes) {
  using Answer = rocksdb::WalFilter::WalProcessingOption;
  filter = std::make_unique<GapFilter>(holes == LogHoles::kRefuse ? Answer::kCorruptedRecord
                                                                  : Answer::kStopReplay);
  needs_space = !reserve.check_free_space().ok();  // Opening writes the last run's log into tables.
  rocksdb::DBOptions database = database_options(options, holes);
  database.wal_filter = filter.get();
  std::vector<rocksdb::ColumnFamilyDescriptor> families = column_families(options, &needs_space);
  auto& objects = families[1 + static_cast<std::size_t>(Family::kObjects)].options;
  set_buffering(objects, options.write_buffer_bytes, disk_space_of(data_dir));
  // RocksDB takes space ahead for its log and its manifest, which must not come out of the reserve.
  const std::uint64_t ahead =
      objects.write_buffer_size + objects.write_buffer_size / 10 + database.max_manifest_file_size;
  database.allow_fallocate =
      DiskReserve(data_dir, options.reserve_bytes + ahead).check_free_space().ok();
  block_cache = families.front()
                    .options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()
                    ->block_cache;
  block_cache_bytes = block_cache->GetCapacity();
  format_mark.add_families(families);
  rocksdb::DB* opened = nullptr;
  const auto status = rocksdb::DB::Open(database, data_dir, families, &handles, &opened);
  db.reset(opened);
  if (!status.ok()) return status;
  trimmer.emplace(*db, data_dir, change_log_bytes);
  trimmer->remove_stale();
  trimmer->trim();
  dead_data.emplace(*db, std::span(handles).subspan(1, kFamilies), options.free_bytes);
  reclaimer.emplace().start(
      {.pause = std::chrono::seconds(3)}, [this, buffer = options.write_buffer_bytes] {
        needs_space = !reserve.check_free_space().ok();
        // Changing options writes the manifest, which must not fail for lack of space.
        if (needs_space) return reclaim_space();
        adapt_buffering(*db, handle(Family::kObjects), buffer, disk_space_of(data_dir));
      });
  compactor.emplace().start({.period = options.tick_interval}, [this] { tick(); });
  return status;
}

// What was deleted takes its space until RocksDB has written the deletes out and compacted, which otherwise waits for more writes.
void RocksdbEngine::Impl::reclaim_space() {
  if (db->GetLatestSequenceNumber() != flushed_at) {
    const rocksdb::Status flushed = db->Flush(rocksdb::FlushOptions(), handles);
    if (flushed.ok()) flushed_at = db->GetLatestSequenceNumber();
  }
  const MutexLock syncing(sync_mutex);
  trimmer->trim_to(0);
}

bool RocksdbEngine::Impl::tick() {
  if (!failed().ok() || !dead_data->tick()) return false;
  // The compaction has flushed, which may have moved logs to the archive.
  const MutexLock syncing(sync_mutex);
  trimmer->trim();
  return true;
}

void RocksdbEngine::Impl::close() {
  if (dead_data.has_value()) dead_data->stop();
  // On a full disk, the reclaimer's flush can wait for a compaction that never finds space.
  if (db != nullptr) rocksdb::CancelAllBackgroundWork(db.get(), /*wait=*/false);
  compactor.reset();
  reclaimer.reset();
  dead_data.reset();
  for (auto* handle : handles) db->DestroyColumnFamilyHandle(handle);
  handles.clear();
  trimmer.reset();
  db.reset();
}

RocksdbEngine::RocksdbEngine(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
RocksdbEngine::~RocksdbEngine() = default;

absl::StatusOr<std::unique_ptr<RocksdbEngine>> RocksdbEngine::open(const RocksdbOptions& options) {
  if (const absl::Status expected = check_expected(options); !expected.ok()) return expected;
  if (const absl::Status created = create_directory(options.data_dir); !created.ok())
    return created;
  if (const absl::Status prepared = prepare(options.data_dir); !prepared.ok()) return prepared;
  auto impl = std::make_unique<Impl>(options);
  if (const absl::Status known = impl->format_mark.read(options.data_dir); !known.ok())
    return known;
  const std::string last_boot = read_boot_file(options.data_dir);
  rocksdb::Status status = impl->open(options, LogHoles::kRefuse);
  const bool may_have_holes = !options.boot_id.empty() && last_boot != options.boot_id;
  if (status.IsCorruption() && may_have_holes) {
    const std::string damage = status.ToString();
    expect_stale_changes(options.data_dir);
    status = impl->open(options, LogHoles::kStopThere);
    impl->recovery_note = absl::StrCat(
        options.data_dir,
        ": not everything was on disk when the machine or the node stopped, which left "
        "a hole in the log (",
        damage, "). What was written after the hole is dropped here");
  }
  if (!status.ok()) return from_failed_open(status, options.data_dir);
  std::error_code ignored;
  fs::remove(options.data_dir + kBeginEmpty, ignored);
  const std::uint64_t position = impl->db->GetLatestSequenceNumber();
  impl->directory_found =
      mark_as_found(options.data_dir, position, may_have_holes && impl->recovery_note.empty());
  if (!options.boot_id.empty()) {
    // Or the next entry would hide that it is a copy, if this start dies.
    if (impl->directory_found.empty()) distrust_directory(options.data_dir);
    auto boot_file = BootFile::open(options.data_dir, options.boot_id, position);
    if (!boot_file.ok()) return boot_file.status();
    impl->boot_file = *std::move(boot_file);
  }
  return std::unique_ptr<RocksdbEngine>(new RocksdbEngine(std::move(impl)));
}

absl::StatusOr<std::optional<std::string>> RocksdbEngine::Impl::get(const rocksdb::Snapshot* moment,
                                                                    Family family,
                                                                    std::string_view key) const {
  rocksdb::ReadOptions options;
  options.snapshot = moment;
  std::string value;
  const auto status = db->Get(options, handle(family), slice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return from_rocksdb(status, data_dir);
  return value;
}

absl::Status RocksdbEngine::Impl::scan(const rocksdb::Snapshot* moment, Family family,
                                       std::string_view from, std::string_view to,
                                       const Visitor& visit) const {
  rocksdb::ReadOptions options;
  options.snapshot = moment;
  const rocksdb::Slice bound = slice(to);
  if (!to.empty()) options.iterate_upper_bound = &bound;
  // Within one key the filters say which tables need not be looked at.
  options.total_order_seek = family != Family::kObjects || !is_within_one_key(from, to);
  const std::unique_ptr<rocksdb::Iterator> it(db->NewIterator(options, handle(family)));
  for (it->Seek(slice(from)); it->Valid(); it->Next())
    if (!visit(view(it->key()), view(it->value()))) return absl::OkStatus();
  return from_rocksdb(it->status(), data_dir);
}

absl::StatusOr<std::optional<std::string>> RocksdbEngine::get(Family family,
                                                              std::string_view key) const {
  return impl_->get(nullptr, family, key);
}

absl::Status RocksdbEngine::scan(Family family, std::string_view from, std::string_view to,
                                 const Visitor& visit) const {
  return impl_->scan(nullptr, family, from, to, visit);
}

absl::Status RocksdbEngine::scan_reverse(Family family, std::string_view from, std::string_view to,
                                         const Visitor& visit) const {
  if (from >= to) return absl::OkStatus();
  const rocksdb::Slice lower = slice(from);
  const rocksdb::Slice upper = slice(to);
  rocksdb::ReadOptions options;
  options.iterate_lower_bound = &lower;
  options.iterate_upper_bound = &upper;
  options.total_order_seek = true;
  const std::unique_ptr<rocksdb::Iterator> it(
      impl_->db->NewIterator(options, impl_->handle(family)));
  for (it->SeekToLast(); it->Valid(); it->Prev())
    if (!visit(view(it->key()), view(it->value()))) return absl::OkStatus();
  return from_rocksdb(it->status(), impl_->data_dir);
}

std::unique_ptr<const Readable> RocksdbEngine::snapshot() const {
  class Snapshot final : public Readable {
   public:
    explicit Snapshot(const Impl& engine) : engine_(engine), moment_(engine.db->GetSnapshot()) {}
    ~Snapshot() override { engine_.db->ReleaseSnapshot(moment_); }
    Snapshot(const Snapshot&) = delete;
    Snapshot& operator=(const Snapshot&) = delete;

    absl::StatusOr<std::optional<std::string>> get(Family family,
                                                   std::string_view key) const override {
      return engine_.get(moment_, family, key);
    }
    absl::Status scan(Family family, std::string_view from, std::string_view to,
                      const Visitor& visit) const override {
      return engine_.scan(moment_, family, from, to, visit);
    }

   private:
    const Impl& engine_;
    const rocksdb::Snapshot* const moment_;
  };
  return std::make_unique<Snapshot>(*impl_);
}

double RocksdbEngine::sample(std::string_view from, std::string_view to,
                             const Visitor& visit) const {
  auto* const objects = impl_->handle(Family::kObjects);
  rocksdb::ReadOptions options;
  const rocksdb::Slice bound = slice(to);
  options.iterate_upper_bound = &bound;
  options.fill_cache = false;
  options.total_order_seek = true;
  const std::unique_ptr<rocksdb::Iterator> it(impl_->db->NewIterator(options, objects));
  it->Seek(slice(from));
  while (it->Valid() && visit(view(it->key()), view(it->value()))) it->Next();
  if (!it->Valid()) return 1;
  rocksdb::SizeApproximationOptions both;
  both.include_memtables = true;
  const std::string last = it->key().ToString();
  const std::array<rocksdb::Range, 2> ranges{rocksdb::Range(slice(from), last),
                                             rocksdb::Range(slice(from), bound)};
  std::array<std::uint64_t, 2> bytes{};
  const rocksdb::Status known =
      impl_->db->GetApproximateSizes(both, objects, ranges.data(), 2, bytes.data());
  if (!known.ok() || bytes[0] == 0) return 1;
  return std::max(1.0, static_cast<double>(bytes[1]) / static_cast<double>(bytes[0]));
}

absl::Status RocksdbEngine::commit(const WriteBatch& batch) {
  if (const absl::Status failed = impl_->failed(); !failed.ok()) return failed;
  if (batch.format() > impl_->format_mark.format()) {
    const rocksdb::Status raised = impl_->format_mark.raise(*impl_->db, batch.format());
    if (!raised.ok()) return from_rocksdb(raised, impl_->data_dir);
  }
  if (batch.empty()) return absl::OkStatus();
  const std::string announced = encode_announced(batch);
  rocksdb::WriteBatch changes(announced.size() + encoded_bytes(batch));
  if (!announced.empty()) {  // first: whoever reads it knows what to look for
    const auto status = changes.PutLogData(announced);
    if (!status.ok()) return from_rocksdb(status, impl_->data_dir);
  }
  for (const WriteBatch::Range& range : batch.ranges()) {
    const auto status = changes.DeleteRange(impl_->handle(range.family), range.from, range.to);
    if (!status.ok()) return from_rocksdb(status, impl_->data_dir);
  }
  const Change end = batch.changes().end();
  for (Change run = batch.changes().begin(); run != end;) {
    const Change next = end_of_run(run, end);
    auto* family = impl_->handle(run->first.first);
    rocksdb::Status status;
    if (std::distance(run, next) >= kLongRun) {
      status = changes.DeleteRange(family, slice(run->first.second),
                                   next_key(std::prev(next)->first.second));
      run = next;
    }
    for (; run != next && status.ok(); ++run) {
      const rocksdb::Slice key = slice(run->first.second);
      const auto& value = run->second.value;
      status =
          value.has_value() ? changes.Put(family, key, slice(*value)) : changes.Delete(family, key);
    }
    if (!status.ok()) return from_rocksdb(status, impl_->data_dir);
  }
  const absl::Status admitted = impl_->reserve.admit(changes.GetDataSize());
  if (!admitted.ok()) return admitted;
  rocksdb::WriteOptions options;
  options.sync = false;
  const rocksdb::Status status = impl_->db->Write(options, &changes);
  if (status.ok()) {
    impl_->trimmer->wrote(changes.GetDataSize());
    impl_->dead_data->wrote(batch.changes().size() + batch.ranges().size() * kEntriesOfRange,
                            changes.GetDataSize());
    if (impl_->boot_file != nullptr)
      impl_->boot_file->committed(impl_->db->GetLatestSequenceNumber());
    return batch.erases_live_range() ? drop_erased_tables(batch) : absl::OkStatus();
  }
  const absl::Status mapped = from_rocksdb(status, impl_->data_dir);
  if (absl::IsDataLoss(mapped)) mark_damaged(impl_->data_dir, status.ToString());
  // A severity is that of an earlier failure in the background, which RocksDB may overcome. Without
  // one this very write failed, and may have left half a batch at the end of the log.
  return status.severity() == rocksdb::Status::Severity::kNoError ? impl_->fail(mapped) : mapped;
}

absl::Status RocksdbEngine::drop_erased_tables(const WriteBatch& batch) {
  // Tables go at once and for good, so what says that their content is gone must be durable before.
  if (const absl::Status synced = sync(); !synced.ok()) return synced;
  for (const WriteBatch::Range& range : batch.ranges()) {
    // What the batch wrote there may be in a table by now, however unlikely; then all of them stay.
    const auto written = batch.changes().lower_bound(WriteBatch::Key{range.family, range.from});
    if (written == batch.changes().end() ||
        written->first >= WriteBatch::Key{range.family, range.to}) {
      const rocksdb::Slice from = slice(range.from);
      const rocksdb::Slice to = slice(range.to);
      const auto status = rocksdb::DeleteFilesInRange(impl_->db.get(), impl_->handle(range.family),
                                                      &from, &to, /*include_end=*/false);
      if (!status.ok()) return impl_->fail(from_rocksdb(status, impl_->data_dir));
    }
    const absl::Status readable =
        scan(range.family, range.from, range.to, [](auto, auto) { return false; });
    if (!absl::IsDataLoss(readable)) continue;
    mark_damaged(impl_->data_dir, std::string(readable.message()));
    impl_->fail(readable).IgnoreError();
    return readable;
  }
  return absl::OkStatus();
}

absl::Status RocksdbEngine::sync() {
  const MutexLock syncing(impl_->sync_mutex);
  if (const absl::Status failed = impl_->failed(); !failed.ok()) return failed;
  const absl::Status status = from_rocksdb(impl_->db->SyncWAL(), impl_->data_dir);
  if (status.ok()) {
    impl_->trimmer->trim_if_due();
    return status;
  }
  distrust_directory(impl_->data_dir);  // the kernel may have dropped what it could not write
  return impl_->fail(status);
}

std::uint64_t RocksdbEngine::position() const { return impl_->db->GetLatestSequenceNumber() + 1; }

absl::StatusOr<std::unique_ptr<ChangeReader>> RocksdbEngine::changes(std::uint64_t from) const {
  return read_change_log(
      *impl_->db, {impl_->handle(Family::kObjects)->GetID(), impl_->handle(Family::kMeta)->GetID()},
      from, impl_->data_dir);
}

std::uint64_t RocksdbEngine::disk_bytes() const {
  std::uint64_t bytes = 0;
  std::error_code error;  // files come and go meanwhile: what is gone counts nothing
  for (fs::recursive_directory_iterator it(impl_->data_dir, error), end; !error && it != end;
       it.increment(error)) {
    std::error_code gone;
    const std::uintmax_t size = it->is_regular_file(gone) ? it->file_size(gone) : 0;
    if (!gone) bytes += size;
  }
  return bytes;
}

absl::Status RocksdbEngine::room() const {
  absl::Status space = impl_->reserve.check_free_space();
  if (!space.ok()) impl_->reclaimer->poke();
  return space;
}

void RocksdbEngine::reclaim_space() { impl_->reclaim_space(); }

bool RocksdbEngine::tick() { return impl_->tick(); }

WriteStalls RocksdbEngine::write_stalls() const {
  using Properties = rocksdb::DB::Properties;
  WriteStalls stalls;
  std::map<std::string, std::string> totals;
  if (std::uint64_t us = 0; impl_->db->GetMapProperty(Properties::kDBStats, &totals) &&
                            absl::SimpleAtoi(totals["db.user_write_stall_micros"], &us))
    stalls.waited_us = us;
  if (std::uint64_t flag = 0; impl_->db->GetIntProperty(Properties::kIsWriteStopped, &flag))
    stalls.is_stopped = flag != 0;
  return stalls;
}

void RocksdbEngine::lend_cache(std::size_t bytes) {
  const std::size_t all = impl_->block_cache_bytes;
  impl_->block_cache->SetCapacity(all - std::min(all, bytes));
}

std::size_t RocksdbEngine::cached_bytes() const { return impl_->block_cache->GetUsage(); }

std::uint32_t RocksdbEngine::format() const { return impl_->format_mark.format(); }

const std::string& RocksdbEngine::recovery_note() const { return impl_->recovery_note; }

const std::string& RocksdbEngine::directory_found() const { return impl_->directory_found; }

std::string RocksdbEngine::directory() const { return directory_mark(impl_->data_dir); }

}  // namespace kv::storage

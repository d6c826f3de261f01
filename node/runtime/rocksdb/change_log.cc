#include "node/runtime/rocksdb/change_log.h"

#include <rocksdb/transaction_log.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/rocksdb/rocksdb_status.h"
#include "node/storage/keys.h"

namespace kv::storage {
namespace {

namespace fs = std::filesystem;

constexpr const char* kStale = "/STALE";

using LogIterator = std::unique_ptr<rocksdb::TransactionLogIterator>;

absl::Status not_kept(std::uint64_t position) {
  return absl::OutOfRangeError(absl::StrCat("change ", position, " is not in the log any more"));
}

std::set<std::string> log_files(const std::string& data_dir) {
  std::set<std::string> files;
  for (const std::string& folder : {data_dir, data_dir + "/archive"}) {
    std::error_code error;
    for (fs::directory_iterator it(folder, error), end; !error && it != end; it.increment(error))
      if (it->path().extension() == ".log") files.insert(it->path());
  }
  return files;
}

// What there is from a position on.
enum class Found : std::uint8_t { kBatch, kNothing };

// Opens the log at `position` and takes the batch there. RocksDB lists the files of its log before it opens them: one that is
// moved or removed in between makes it report a gap, wherever we want to read. So that counts only if the files stay the same.
absl::StatusOr<Found> open_log(rocksdb::DB& db, std::uint64_t position, const std::string& data_dir,
                               LogIterator& it, rocksdb::BatchResult& batch) {
  for (std::optional<std::set<std::string>> files;;) {
    const rocksdb::Status status = db.GetUpdatesSince(position, &it);
    if (status.ok() && it->Valid()) {
      batch = it->GetBatch();
      if (batch.sequence == position) return Found::kBatch;
    }
    const bool is_empty =
        status.ok() && !it->Valid() && (it->status().ok() || it->status().IsTryAgain());
    // An I/O error (no file descriptors left) says nothing about what is kept.
    if (status.IsIOError() && !status.IsPathNotFound()) return from_rocksdb(status, data_dir);
    std::set<std::string> files_now = log_files(data_dir);
    if (files == files_now)
      return is_empty ? absl::StatusOr<Found>(Found::kNothing) : not_kept(position);
    files = std::move(files_now);
  }
}

// Picks what was announced out of a batch. RocksDB may have put the batches of several writers together: each begins with its
// announcements.
class Picker final : public rocksdb::WriteBatch::Handler {
 public:
  Picker(FamilyIds families, CommittedChange& out) : families_(families), out_(out) {}

  void LogData(const rocksdb::Slice& blob) override {
    auto announced = decode_announced({blob.data(), blob.size()});
    if (!announced.ok()) {
      damaged_ = announced.status();
      return;
    }
    for (auto& [key, dots] : *announced) {
      places_[key] = out_.objects.size();
      out_.objects.push_back({key, std::move(dots), std::nullopt});
    }
  }
  rocksdb::Status PutCF(std::uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    if (family != families_.objects || places_.empty()) return rocksdb::Status::OK();
    const auto place = places_.find(std::string_view(key.data(), key.size()));
    if (place != places_.end()) out_.objects[place->second].record = value.ToString();
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteCF(std::uint32_t family, const rocksdb::Slice& key) override {
    if (family == families_.meta && is_due_key({key.data(), key.size()}))
      out_.due.push_back(key.ToString());
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteRangeCF(std::uint32_t family, const rocksdb::Slice&,
                                const rocksdb::Slice&) override {
    if (family == families_.objects) out_.objects.push_back({"", {}, std::nullopt});
    return rocksdb::Status::OK();
  }

  const absl::Status& damaged() const { return damaged_; }

 private:
  const FamilyIds families_;
  CommittedChange& out_;
  std::map<std::string, std::size_t, std::less<>> places_;  // in its objects
  absl::Status damaged_;
};

class LogReader final : public ChangeReader {
 public:
  LogReader(rocksdb::DB& db, FamilyIds families, std::uint64_t from, std::string data_dir)
      : db_(db), families_(families), next_(from), data_dir_(std::move(data_dir)) {}

  // Finds out now whether the first commit is kept. That reads its file up to there.
  absl::Status open() {
    const auto found = open_log(db_, next_, data_dir_, it_, first_);
    if (!found.ok()) return found.status();
    return *found == Found::kNothing ? not_kept(next_) : absl::OkStatus();
  }

  absl::StatusOr<bool> next(CommittedChange& out) override {
    if (first_.writeBatchPtr != nullptr) return handle_batch(std::exchange(first_, {}), out);
    if (db_.GetLatestSequenceNumber() + 1 == next_) return false;
    if (it_ != nullptr) it_->Next();
    if (it_ != nullptr && it_->Valid()) {
      const rocksdb::BatchResult batch = it_->GetBatch();
      if (batch.sequence == next_) return handle_batch(batch, out);
    }
    // It has read to the end of the files that it knew of, and there are others by now; or one has just been moved.
    it_.reset();
    rocksdb::BatchResult batch;
    const auto found = open_log(db_, next_, data_dir_, it_, batch);
    if (found.ok() && *found == Found::kBatch) return handle_batch(batch, out);
    it_.reset();
    return found.ok() ? absl::StatusOr<bool>(false) : found.status();
  }

 private:
  absl::StatusOr<bool> handle_batch(const rocksdb::BatchResult& batch, CommittedChange& out) {
    out.at = next_;
    out.next = next_ + batch.writeBatchPtr->Count();
    out.objects.clear();
    out.due.clear();
    Picker picker(families_, out);
    const rocksdb::Status status = batch.writeBatchPtr->Iterate(&picker);
    if (!status.ok()) return from_rocksdb(status, data_dir_);
    if (!picker.damaged().ok()) return picker.damaged();
    next_ = out.next;
    return true;
  }

  rocksdb::DB& db_;
  const FamilyIds families_;
  std::uint64_t next_;
  const std::string data_dir_;
  LogIterator it_;
  rocksdb::BatchResult first_;  // that open() has read
};

}  // namespace

absl::StatusOr<std::unique_ptr<ChangeReader>> read_change_log(rocksdb::DB& db, FamilyIds families,
                                                              std::uint64_t from,
                                                              const std::string& data_dir) {
  const std::uint64_t end = db.GetLatestSequenceNumber() + 1;
  if (from == 0 || from > end) return not_kept(from);
  auto reader = std::make_unique<LogReader>(db, families, from, data_dir);
  if (from < end)
    if (absl::Status opened = reader->open(); !opened.ok()) return opened;
  return reader;
}

void expect_stale_changes(const std::string& data_dir) {
  std::error_code ignored;
  fs::create_directory(data_dir + "/archive", ignored);
  std::ofstream(data_dir + "/archive" + kStale) << "the logs here have changes that were dropped\n";
}

void ChangeLogTrimmer::remove_stale() {
  std::error_code error;
  if (!fs::exists(archive_ + kStale, error)) return;
  trim_to(0);
  const bool has_logs =
      std::any_of(fs::directory_iterator(archive_, error), {},
                  [](const auto& file) { return file.path().extension() == ".log"; });
  if (!error && !has_logs) fs::remove(archive_ + kStale, error);
}

void ChangeLogTrimmer::trim_if_due() {
  if (written_.load(std::memory_order_relaxed) < max_bytes_ / 8) return;
  written_.store(0, std::memory_order_relaxed);
  trim();
}

void ChangeLogTrimmer::trim_to(std::uint64_t max_bytes) {
  std::map<std::uint64_t, std::pair<std::string, std::uintmax_t>>
      files;  // by number: the oldest first
  std::uintmax_t bytes = 0;
  std::error_code error;
  for (fs::directory_iterator it(archive_, error), end; !error && it != end; it.increment(error)) {
    std::error_code gone;
    const std::uintmax_t size = it->file_size(gone);
    const std::string name = it->path().filename();
    std::uint64_t number = 0;
    if (gone || !absl::SimpleAtoi(it->path().stem().string(), &number)) continue;
    files[number] = {name, size};
    bytes += size;
  }
  for (const auto& [number, file] : files) {
    if (bytes <= max_bytes) break;
    const rocksdb::Status removed = db_.DeleteFile("/archive/" + file.first);
    if (!removed.ok()) return;  // at the next time
    bytes -= file.second;
  }
}

}  // namespace kv::storage

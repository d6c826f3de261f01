#include "client/cli/commands/backup/directory.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <tuple>

#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

namespace fs = std::filesystem;

constexpr char kHiddenPrefix[] = ".dunlin-partial-";
constexpr char kNameEnd[] = "%E4Y%m%dT%H%M%SZ.jsonl.gz";

std::string backup_name(std::uint64_t number, absl::Time began) {
  return absl::StrCat("dunlin-", absl::Dec(number, absl::kZeroPad6), "-",
                      absl::FormatTime(kNameEnd, began, absl::UTCTimeZone()));
}

std::optional<std::uint64_t> backup_number(const std::string& name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(name, '-');
  std::uint64_t number = 0;
  absl::Time began;
  const bool is_backup = parts.size() == 3 && absl::SimpleAtoi(parts[1], &number) &&
                         absl::ParseTime(kNameEnd, parts[2], &began, nullptr) &&
                         name == backup_name(number, began);
  return is_backup ? std::optional(number) : std::nullopt;
}

absl::StatusOr<std::vector<fs::path>> entries_of(const std::string& directory) {
  std::vector<fs::path> paths;
  std::error_code error;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error))
    paths.push_back(it->path());
  if (error) return absl::ErrnoToStatus(error.value(), "cannot list " + directory);
  return paths;
}

}  // namespace

ListedBackup describe_backup(const std::string& path) {
  const absl::StatusOr<BackupFile> file = BackupFile::open(path);
  if (!file.ok()) return {.path = path, .summary = file.status()};
  return {.path = path, .bytes = file->bytes(), .summary = file->summary()};
}

absl::StatusOr<std::vector<ListedBackup>> list_backups(const std::string& directory) {
  const auto paths = entries_of(directory);
  if (!paths.ok()) return paths.status();
  std::vector<ListedBackup> all;
  for (const fs::path& path : *paths)
    if (const auto number = backup_number(path.filename()); number.has_value())
      all.emplace_back(describe_backup(path)).number = *number;
  std::sort(all.begin(), all.end(), [](const ListedBackup& a, const ListedBackup& b) {
    return std::tie(a.number, a.path) < std::tie(b.number, b.path);
  });
  return all;
}

PendingBackup::~PendingBackup() {
  if (file_fd_ >= 0) ::close(file_fd_);
  if (!hidden_path_.empty()) ::unlink(hidden_path_.c_str());
  if (directory_fd_ >= 0) ::close(directory_fd_);
}

// Parents are not created: a missing one may be a volume that is not mounted.
absl::Status PendingBackup::lock() {
  if (::mkdir(directory_.c_str(), S_IRWXU) != 0 && errno != EEXIST) return failed_to("create");
  directory_fd_ = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_fd_ < 0) return failed_to("open");
  // On a file system without locks, each backup still has a hidden file of its own.
  if (::flock(directory_fd_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
    return absl::OkStatus();
  return absl::AbortedError(
      absl::StrCat("another kv backup is writing to ", directory_, "; wait until it has ended"));
}

absl::Status PendingBackup::begin() {
  if (absl::Status status = lock(); !status.ok()) return status;
  const auto paths = entries_of(directory_);
  if (!paths.ok()) return paths.status();
  for (const fs::path& path : *paths)
    if (path.filename().string().starts_with(kHiddenPrefix)) ::unlink(path.c_str());
  auto earlier = list_backups(directory_);
  if (!earlier.ok()) return earlier.status();
  earlier_ = *std::move(earlier);
  std::string path = fs::path(directory_) / absl::StrCat(kHiddenPrefix, "XXXXXX");
  file_fd_ = ::mkostemp(path.data(), O_CLOEXEC);  // with mode 0600
  if (file_fd_ < 0) return failed_to("write to");
  hidden_path_ = std::move(path);
  return absl::OkStatus();
}

// A node may share the disk, and would reject writes if a backup filled it.
absl::Status PendingBackup::check_space(std::size_t bytes) const {
  constexpr std::uint64_t kMaxReserve = 256 << 20;
  struct statvfs disk = {};
  if (::fstatvfs(file_fd_, &disk) != 0 || disk.f_blocks == 0) return absl::OkStatus();
  const auto reserve = std::min<std::uint64_t>(kMaxReserve, disk.f_blocks * disk.f_frsize / 10);
  if (disk.f_bavail * disk.f_frsize >= reserve + bytes) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("it would leave less than ",
                                                   human_bytes(reserve), " free in ", directory_,
                                                   "; enlarge the disk, or remove old backups"));
}

absl::Status PendingBackup::append(absl::string_view bytes) {
  if (absl::Status status = check_space(bytes.size()); !status.ok()) return status;
  while (!bytes.empty()) {
    const ssize_t written = ::write(file_fd_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return failed_to("write to");
    if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> PendingBackup::publish() {
  if (::fsync(file_fd_) != 0) return failed_to("write to");
  ::posix_fadvise(file_fd_, 0, 0, POSIX_FADV_DONTNEED);  // so that the disk is read, not the cache
  absl::StatusOr<BackupFile> file = BackupFile::open(hidden_path_);
  if (!file.ok()) return file.status();
  if (absl::Status status = file->verify_checksum(); !status.ok()) return status;
  const std::uint64_t number = earlier_.empty() ? 1 : earlier_.back().number + 1;
  std::string path = fs::path(directory_) / backup_name(number, file->summary().began);
  if (::rename(hidden_path_.c_str(), path.c_str()) != 0) return failed_to("rename a file in");
  hidden_path_.clear();
  // EINVAL: this file system does not sync directories.
  if (::fsync(directory_fd_) != 0 && errno != EINVAL) return failed_to("sync");
  return path;
}

absl::Status PendingBackup::failed_to(absl::string_view verb) const {
  const int error = errno;
  return absl::ErrnoToStatus(error, absl::StrCat("cannot ", verb, " ", directory_));
}

}  // namespace kv::cli

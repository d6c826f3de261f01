#include "node/runtime/rocksdb/boot_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fstream>
#include <iterator>

#include "absl/strings/str_cat.h"

namespace kv::storage {
namespace {

constexpr std::uint64_t kMaxEntries = 4096;
constexpr std::uint64_t kEntryBytes = 16;

// A file's times come from a clock that stands still for some milliseconds at a time.
constexpr std::int64_t kToleranceNs = 100'000'000;
// Its time gets to the disk with the next sync of any file, and its content within about half a minute.
constexpr std::int64_t kWriteBackNs = 60'000'000'000;

std::string path_in(const std::string& data_dir) { return data_dir + "/BOOT"; }

std::string read_whole(const std::string& data_dir) {
  std::ifstream file(path_in(data_dir), std::ios::binary);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

bool sync_path(const std::string& path, int flags) {
  const int file = ::open(path.c_str(), flags | O_CLOEXEC);
  if (file < 0) return false;
  const bool synced = ::fsync(file) == 0;
  ::close(file);
  return synced;
}

bool replace(const std::string& data_dir, const std::string& content) {
  const std::string path = path_in(data_dir);
  const std::string fresh = path + ".new";
  std::ofstream file(fresh, std::ios::binary | std::ios::trunc);
  file << content;
  file.close();
  return file.good() && sync_path(fresh, O_RDONLY) &&
         std::rename(fresh.c_str(), path.c_str()) == 0 &&
         sync_path(data_dir, O_RDONLY | O_DIRECTORY);
}

absl::Status failed(const std::string& data_dir, int error) {
  return error == ENOSPC ? absl::ResourceExhaustedError(
                               absl::StrCat(data_dir, ": disk full: cannot write BOOT"))
                         : absl::InternalError(absl::StrCat(
                               data_dir, ": cannot write BOOT: ", std::strerror(error)));
}

struct Entry {
  std::uint64_t position = 0;
  std::int64_t at_ns = 0;
};

std::string encode(Entry entry) {
  std::string bytes;
  for (std::uint64_t number : {entry.position, static_cast<std::uint64_t>(entry.at_ns)})
    for (int i = 0; i < 8; ++i, number >>= 8) bytes.push_back(static_cast<char>(number & 0xff));
  return bytes;
}

Entry last_entry(const std::string& content) {
  if (content.size() < content.find('\n') + 1 + kEntryBytes) return {};
  const auto number_at = [&](std::size_t begin) {
    std::uint64_t number = 0;
    for (std::size_t i = 8; i > 0; --i)
      number = number << 8 | static_cast<unsigned char>(content[begin + i - 1]);
    return number;
  };
  const std::size_t begin = content.size() - kEntryBytes;
  return {number_at(begin), static_cast<std::int64_t>(number_at(begin + 8))};
}

std::int64_t in_ns(const timespec& time) {
  return std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

bool are_close(std::int64_t a_ns, std::int64_t b_ns) {
  return std::abs(a_ns - b_ns) < kToleranceNs;
}

}  // namespace

std::string read_boot_file(const std::string& data_dir) {
  const std::string content = read_whole(data_dir);
  return content.substr(0, content.find('\n'));
}

std::string directory_mark(const std::string& data_dir) {
  struct statx status {};
  if (::statx(AT_FDCWD, path_in(data_dir).c_str(), 0, STATX_BASIC_STATS | STATX_BTIME, &status) !=
      0)
    return "";
  if (read_whole(data_dir).find('\n') == std::string::npos)  // of version 0.1.0
    return absl::StrCat(status.stx_ino, ":", status.stx_ctime.tv_sec, ".",
                        status.stx_ctime.tv_nsec);
  const bool has_birth = (status.stx_mask & STATX_BTIME) != 0;
  return absl::StrCat(status.stx_ino, "@", has_birth ? status.stx_btime.tv_sec : 0, ".",
                      has_birth ? status.stx_btime.tv_nsec : 0);
}

std::string mark_as_found(const std::string& data_dir, std::uint64_t position, bool may_lack_end) {
  const std::string content = read_whole(data_dir);
  if (content.find('\n') == std::string::npos) return directory_mark(data_dir);
  struct stat status {};
  if (::stat(path_in(data_dir).c_str(), &status) != 0) return "";
  // Writing sets both times; nobody can set back the second.
  const bool was_set_back = status.st_mtim.tv_sec != status.st_ctim.tv_sec ||
                            status.st_mtim.tv_nsec != status.st_ctim.tv_nsec;
  const Entry last = last_entry(content);
  const std::int64_t modified_ns = in_ns(status.st_mtim);
  const bool lacks_end =
      may_lack_end &&
      (last.at_ns == 0 || (last.at_ns < modified_ns && last.at_ns > modified_ns - kWriteBackNs));
  const bool is_as_left = !was_set_back && (lacks_end || are_close(last.at_ns, modified_ns)) &&
                          last.position <= position;
  return is_as_left ? directory_mark(data_dir) : "";
}

void distrust_directory(const std::string& data_dir) {
  if (::unlink(path_in(data_dir).c_str()) == 0) sync_path(data_dir, O_RDONLY | O_DIRECTORY);
}

absl::StatusOr<std::unique_ptr<BootFile>> BootFile::open(const std::string& data_dir,
                                                         const std::string& boot_id,
                                                         std::uint64_t position) {
  const std::string start = boot_id + "\n";
  errno = 0;
  if (!read_whole(data_dir).starts_with(start) && !replace(data_dir, start))
    return failed(data_dir, errno);
  const int file = ::open(path_in(data_dir).c_str(), O_WRONLY | O_CLOEXEC);
  if (file < 0) return failed(data_dir, errno);
  const off_t end = ::lseek(file, 0, SEEK_END);
  auto boot_file = std::unique_ptr<BootFile>(
      new BootFile(file, start.size(), end < 0 ? start.size() : static_cast<std::uint64_t>(end)));
  boot_file->committed(position);
  return boot_file;
}

BootFile::~BootFile() { ::close(file_); }

void BootFile::committed(std::uint64_t position) {
  const MutexLock lock(mutex_);
  append(position);
  if (!is_timely()) append(position);  // this thread was held up in between
}

void BootFile::append(std::uint64_t position) {
  const bool is_long = end_ >= start_ + kMaxEntries * kEntryBytes;
  if (is_long && ::ftruncate(file_, static_cast<off_t>(start_)) == 0) end_ = start_;
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  at_ns_ = in_ns(now);
  const std::string bytes = encode({position, at_ns_});
  const ssize_t written = ::pwrite(file_, bytes.data(), bytes.size(), static_cast<off_t>(end_));
  if (written > 0) end_ += static_cast<std::uint64_t>(written);
}

bool BootFile::is_timely() const {
  // The file was modified between the entry's time and now, so it need not be asked if that is short.
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  if (std::abs(in_ns(now) - at_ns_) < kToleranceNs / 100) return true;
  struct stat status {};
  return ::fstat(file_, &status) != 0 || are_close(at_ns_, in_ns(status.st_mtim));
}

}  // namespace kv::storage

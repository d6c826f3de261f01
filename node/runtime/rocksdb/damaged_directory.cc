#include "node/runtime/rocksdb/damaged_directory.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/runtime/rocksdb/directory_lock.h"
#include "node/runtime/rocksdb/rocksdb_status.h"

namespace kv::storage {
namespace {

namespace fs = std::filesystem;

constexpr int kMostKept = 100;
constexpr const char* kCurrent = "/CURRENT";  // RocksDB's: without it there is no database
constexpr const char* kMark = "/DAMAGED";
constexpr const char* kPutAside = "/PUT_ASIDE";

std::string first_line(const std::string& path, const std::string& if_empty) {
  std::ifstream file(path);
  std::string line;
  if (file && !std::getline(file, line)) line = if_empty;
  return line;
}

// A table, or a file of the write-ahead log.
bool is_content(const fs::path& path) {
  const std::string number = path.stem();
  return (path.extension() == ".sst" || path.extension() == ".log") &&
         std::all_of(number.begin(), number.end(), absl::ascii_isdigit);
}

std::string without_slashes(std::string data_dir) {
  while (data_dir.size() > 1 && data_dir.back() == '/') data_dir.pop_back();
  return data_dir;
}

// Beside the directory, or in it.
std::vector<std::string> names_for(const std::string& base) {
  std::vector<std::string> names = {base};
  for (int i = 2; i <= kMostKept; ++i) names.push_back(absl::StrCat(base, "-", i));
  return names;
}
std::vector<std::string> names_beside(const std::string& data_dir) {
  return names_for(without_slashes(data_dir) + ".damaged");
}
std::vector<std::string> names_within(const std::string& data_dir) {
  return names_for(without_slashes(data_dir) + "/damaged");
}

bool is_there(const std::string& path) {
  std::error_code error;
  return fs::exists(path, error);
}

absl::StatusOr<std::string> first_free(const std::vector<std::string>& names) {
  const auto free = std::find_if_not(names.begin(), names.end(), is_there);
  if (free != names.end()) return *free;
  return absl::InternalError(absl::StrCat(names.size(), " corrupt directories are kept already, ",
                                          names.front(), " and others"));
}

absl::StatusOr<std::string> move_content(const std::string& data_dir) {
  auto kept = first_free(names_within(data_dir));
  if (!kept.ok()) return kept;
  const std::vector<std::string> earlier = names_within(data_dir);
  std::error_code error;
  std::vector<fs::path> content;
  for (fs::directory_iterator it(data_dir, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename();
    const bool stays = name == "LOCK" || name == "lost+found" ||
                       std::any_of(earlier.begin(), earlier.end(),
                                   [&](const auto& each) { return each.ends_with("/" + name); });
    if (!stays) content.push_back(it->path());
  }
  // First what makes it a database: whoever finds the rest alone knows that it is damaged.
  std::partition(content.begin(), content.end(),
                 [](const fs::path& path) { return path.filename() == "CURRENT"; });
  if (!error) fs::create_directory(*kept, error);
  for (const fs::path& path : content)
    if (!error) fs::rename(path, fs::path(*kept) / path.filename(), error);
  if (!error) return kept;
  return with_advice(absl::InternalError(
      absl::StrCat(data_dir, ": its content cannot be moved to ", *kept, ": ", error.message())));
}

}  // namespace

void mark_damaged(const std::string& data_dir, const std::string& why) {
  std::ofstream(data_dir + kMark) << why << std::endl;
}

std::string known_damage(const std::string& data_dir) {
  const std::string marked = first_line(data_dir + kMark, "see its log");
  if (!marked.empty()) return marked + " (so says the file DAMAGED in it)";
  if (has_data(data_dir)) return "";
  std::error_code error;
  for (fs::directory_iterator it(data_dir, error), end; !error && it != end; it.increment(error))
    if (is_content(it->path())) return "the file CURRENT is missing";
  return "";
}

bool has_data(const std::string& data_dir) { return is_there(data_dir + kCurrent); }

absl::StatusOr<std::string> move_aside(const std::string& data_dir) {
  const auto lock = DirectoryLock::acquire(data_dir);
  if (!lock.ok()) return lock.status();
  const auto kept = first_free(names_beside(data_dir));
  if (!kept.ok()) return kept;
  std::error_code error;
  fs::rename(without_slashes(data_dir), *kept, error);
  return error ? move_content(data_dir) : kept;
}

std::string moved_aside(const std::string& data_dir) {
  std::vector<std::string> found;
  for (const auto& names : {names_beside(data_dir), names_within(data_dir)})
    std::copy_if(names.begin(), names.end(), std::back_inserter(found), is_there);
  return absl::StrJoin(found, ", ");
}

absl::Status remember_put_aside(const std::string& data_dir) {
  const std::string moved = moved_aside(data_dir);
  if (moved.empty() || is_there(data_dir + kPutAside)) return absl::OkStatus();
  std::ofstream file(data_dir + kPutAside);
  file << moved << std::endl;
  return file ? absl::OkStatus()
              : with_advice(absl::InternalError(
                    absl::StrCat(data_dir, ": cannot write PUT_ASIDE: ", std::strerror(errno))));
}

std::string put_aside(const std::string& data_dir) {
  return first_line(data_dir + kPutAside, "an unknown place");
}

}  // namespace kv::storage

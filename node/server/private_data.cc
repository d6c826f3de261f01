#include "node/server/private_data.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> entries_of(const fs::path& directory) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error))
    entries.push_back(it->path());
  return entries;
}

bool grants(const fs::file_status& status, fs::perms any_of) {
  return fs::exists(status) && (status.permissions() & any_of) != fs::perms::none;
}

bool is_data_file(const fs::path& path) {
  static constexpr std::array kNames = {"BEGIN_EMPTY", "CURRENT",  "DAMAGED", "IDENTITY",  "LOCK",
                                        "LOG",         "MANIFEST", "OPTIONS", "PUT_ASIDE", "STALE"};
  const std::string stem = path.stem();
  if (path.extension() == ".sst" || path.extension() == ".log")
    return std::ranges::all_of(stem, absl::ascii_isdigit);
  return std::ranges::find(kNames, stem.substr(0, stem.find_first_of("-."))) != kNames.end();
}

class Restriction {
 public:
  explicit Restriction(fs::perms denied) : denied_(denied) {}

  // --data-dir may name a directory that also serves other purposes. That one stays as it is, and
  // so does all in it that is not the node's.
  void apply_to(const fs::path& directory) {
    std::error_code ignored;
    bool is_shared = grants(fs::status(directory, ignored), fs::perms::sticky_bit);
    for (const fs::path& path : entries_of(directory)) {
      const fs::file_status status = fs::symlink_status(path, ignored);
      const std::string name = path.filename();
      // A change of mode would make BOOT look like that of a copy. It holds no data.
      if (name == "BOOT" || name == "lost+found") continue;
      if (fs::is_directory(status) && (name == "archive" || name.starts_with("damaged")))
        apply_to(path);
      else if (!fs::is_regular_file(status) || !is_data_file(path))
        is_shared = true;
      else if (const std::error_code error = deny(path); error && failure_.empty())
        failure_ = absl::StrCat(path.string(), ": ", error.message());
    }
    if (!is_shared) deny(directory);  // may fail: the root of a volume often belongs to root
  }

  const std::string& failure() const { return failure_; }  // the first

 private:
  std::error_code deny(const fs::path& path) const {
    std::error_code error;
    if (grants(fs::status(path, error), denied_))
      fs::permissions(path, denied_, fs::perm_options::remove, error);
    return error == std::errc::no_such_file_or_directory ? std::error_code() : error;
  }

  const fs::perms denied_;
  std::string failure_;
};

}  // namespace

void keep_data_private(const std::string& data_dir) {
  std::error_code error;
  fs::path directory = fs::absolute(data_dir, error).lexically_normal();
  if (!directory.has_filename()) directory = directory.parent_path();
  // Backups may be made as the group. And Kubernetes touches every file of a volume whose root
  // lacks the group's permissions.
  const bool is_for_group = grants(fs::status(data_dir, error), fs::perms::group_exec);
  const mode_t denied = is_for_group ? S_IRWXO : S_IRWXG | S_IRWXO;
  ::umask(::umask(S_IRWXG | S_IRWXO) | denied);

  Restriction restriction(static_cast<fs::perms>(denied));
  restriction.apply_to(data_dir);
  for (const fs::path& beside : entries_of(directory.parent_path()))
    if (beside.filename().string().starts_with(directory.filename().string() + ".damaged") &&
        fs::is_directory(fs::symlink_status(beside, error)))
      restriction.apply_to(beside);
  if (!restriction.failure().empty())
    log::warn(absl::StrCat(
        "other users of this machine may be able to read the data: cannot "
        "change the mode of ",
        restriction.failure(),
        ". Make the node's user the owner of the files, or run: chmod o-rwx ", data_dir));
}

}  // namespace kv

#include "client/cli/commands/import/append_only.h"

#include <absl/strings/str_cat.h>

#include <filesystem>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <vector>

#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

using FilePath = std::filesystem::path;

struct AppendOnlyManifest {
  FilePath base;
  std::vector<FilePath> logs;
};

// A line is: file appendonly.aof.1.base.rdb seq 1 type b
std::optional<AppendOnlyManifest> read_append_only_manifest(const FilePath& path) {
  std::error_code error;
  if (path.extension() != ".manifest" || !std::filesystem::is_regular_file(path, error))
    return std::nullopt;
  AppendOnlyManifest manifest;
  std::ifstream in(path);
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    std::istringstream words(line);
    std::string file;
    std::string type;
    for (std::string name, value; words >> name >> std::quoted(value);) {
      if (name == "file") file = value;
      if (name == "type") type = value;
    }
    if (file.empty() || type.empty()) return std::nullopt;
    if (type == "b") manifest.base = path.parent_path() / file;
    if (type == "i") manifest.logs.push_back(path.parent_path() / file);
  }
  if (manifest.base.empty() && manifest.logs.empty()) return std::nullopt;
  return manifest;
}

// The files of the manifest NAME.manifest are NAME.1.base.rdb, NAME.1.incr.aof and so on, or just
// NAME if that was written by Redis 6.
std::vector<FilePath> manifest_candidates(const FilePath& path) {
  std::vector<FilePath> candidates;
  std::error_code error;
  if (std::filesystem::is_directory(path, error)) {
    for (const auto& entry : std::filesystem::directory_iterator(path, error))
      if (!entry.path().filename().string().starts_with("temp-"))
        candidates.push_back(entry.path());
    return candidates;
  }
  const FilePath kind = path.stem().extension();
  const FilePath name =
      kind == ".base" || kind == ".incr" ? path.stem().stem().stem() : path.filename();
  return {path, path.parent_path() / (name.string() + ".manifest")};
}

bool begins_as_snapshot(const FilePath& path) {
  std::string head(6, '\0');
  std::ifstream(path, std::ios::binary).read(head.data(), std::ssize(head));
  return head == "REDIS0" || head == "VALKEY";
}

absl::Status append_only_error(const std::string& path, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat("nothing is imported: ", path, " holds append-only data of Redis, and ", why));
}

}  // namespace

const char kAppendOnlyAdvice[] =
    "Run SAVE at the server and import its dump.rdb, or use kv migrate. If the server is gone, "
    "first start `redis-server --appendonly yes` beside a copy of the append-only data";

absl::StatusOr<std::optional<std::string>> append_only_base(const std::string& path,
                                                            bool base_only) {
  std::vector<AppendOnlyManifest> manifests;
  for (const FilePath& candidate : manifest_candidates(path))
    if (auto manifest = read_append_only_manifest(candidate); manifest.has_value())
      manifests.push_back(*std::move(manifest));
  if (manifests.empty()) return std::optional<std::string>();
  if (manifests.size() > 1)
    return append_only_error(path, "has several manifests. Name one of them");
  const AppendOnlyManifest& manifest = manifests.front();
  if (!begins_as_snapshot(manifest.base))
    return append_only_error(
        path, absl::StrCat("its base file is not a readable snapshot. ", kAppendOnlyAdvice));
  if (base_only) return std::optional(manifest.base.string());
  for (const FilePath& log : manifest.logs) {
    std::error_code error;
    const std::uintmax_t bytes = std::filesystem::file_size(log, error);
    if (!error && bytes == 0) continue;
    const std::string problem =
        error ? absl::StrCat(", which may have later writes, cannot be read: ", error.message())
              : absl::StrCat(" has ", human_bytes(bytes),
                             " of later writes, which only Redis can replay exactly");
    return append_only_error(path,
                             absl::StrCat(log.filename().string(), problem, ". ", kAppendOnlyAdvice,
                                          ". --base-only imports the snapshot without them"));
  }
  return std::optional(manifest.base.string());
}

}  // namespace kv::cli

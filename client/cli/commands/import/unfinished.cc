#include "client/cli/commands/import/unfinished.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <system_error>

namespace kv::cli {
namespace {

constexpr const char* kOlderEnd = "";  // version 0.2.0 had one note for all buckets

}  // namespace

std::vector<std::string> Unfinished::places(const std::string& end) const {
  const std::string beside = absl::StrCat(file_ == "-" ? "stdin" : file_, ".unfinished", end);
  std::vector<std::string> places = {beside};
  const char* home = std::getenv("HOME");
  std::error_code error;
  const std::string whole = std::filesystem::absolute(beside, error).string();
  if (home != nullptr && !error)
    places.push_back(absl::StrCat(home, "/", absl::StrReplaceAll(whole, {{"/", "%"}})));
  return places;
}

std::string Unfinished::noted(const std::string& end) const {
  std::error_code no_file;
  const auto changed = std::filesystem::last_write_time(file_, no_file);
  for (const std::string& place : places(end)) {
    std::error_code no_note;
    const auto noted = std::filesystem::last_write_time(place, no_note);
    if (no_note || no_file || noted < changed) continue;
    std::string text;
    std::ifstream in(place);
    if (std::getline(in, text)) return absl::StrCat(text, " (", place, ")");
  }
  return "";
}

absl::Status Unfinished::check() const {
  if (file_ == "-") return absl::OkStatus();
  if (const std::string own = noted(own_end()); !own.empty())
    return absl::InvalidArgumentError(own);
  const std::string older = noted(kOlderEnd);
  if (older.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(older, "; it does not say into which bucket: if that was not \"", bucket_,
                   "\", begin with --skip 0"));
}

void Unfinished::note(std::uint64_t done) const {
  const std::string when = absl::FormatTime("%Y-%m-%d %H:%M", absl::Now(), absl::LocalTimeZone());
  for (const std::string& place : places(own_end())) {
    std::ofstream out(place, std::ios::trunc);
    out << "the import of " << (file_ == "-" ? "standard input" : file_) << " into bucket \""
        << bucket_ << "\" of " << absl::StrJoin(endpoints_, ",") << " ended early, on " << when
        << ": all lines up to " << done << " are done. To continue: --skip " << done
        << "; to begin again: --skip 0\n";
    out.close();
    if (!out.fail()) return;
  }
}

void Unfinished::forget() const {
  if (file_ == "-") return;
  for (const std::string& end : {own_end(), std::string(kOlderEnd)})
    for (const std::string& place : places(end)) {
      std::error_code ignored;
      std::filesystem::remove(place, ignored);
    }
}

}  // namespace kv::cli

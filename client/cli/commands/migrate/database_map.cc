#include "client/cli/commands/migrate/database_map.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include <set>
#include <vector>

namespace kv::cli::migrate {

absl::StatusOr<DatabaseMap> DatabaseMap::parse(const std::string& text,
                                               std::uint64_t target_count) {
  DatabaseMap map;
  std::set<std::uint64_t> taken;
  for (const absl::string_view entry : absl::StrSplit(text, ',')) {
    const std::vector<absl::string_view> numbers = absl::StrSplit(entry, ':');
    std::uint64_t source = 0;
    std::uint64_t target = 0;
    if (numbers.size() > 2 || !absl::SimpleAtoi(numbers.front(), &source) ||
        !absl::SimpleAtoi(numbers.back(), &target))
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", entry, "\" is neither a database number nor FROM:TO. An example is 0,3:1"));
    if (target >= target_count)
      return absl::InvalidArgumentError(
          absl::StrCat("the target has the databases 0 to ", target_count - 1, ", not ", target,
                       ". Choose another number, as in ", source, ":0"));
    if (!map.targets_.emplace(source, target).second)
      return absl::InvalidArgumentError(absl::StrCat("database ", source, " is named twice"));
    if (!taken.insert(target).second)
      return absl::InvalidArgumentError(
          absl::StrCat("two databases would become number ", target,
                       ", and their keys could overwrite each other. Give each its own number"));
  }
  return map;
}

std::optional<std::uint64_t> DatabaseMap::target_of(std::uint64_t source) const {
  if (targets_.empty()) return source;
  const auto found = targets_.find(source);
  return found == targets_.end() ? std::nullopt : std::optional(found->second);
}

std::string DatabaseMap::text() const {
  std::string text;
  for (const auto& [source, target] : targets_) {
    absl::StrAppend(&text, text.empty() ? "" : ",", source);
    if (target != source) absl::StrAppend(&text, ":", target);
  }
  return text;
}

std::string bucket_of_database(std::uint64_t database) { return absl::StrCat("redis", database); }

std::optional<std::uint64_t> database_of_bucket(const std::string& bucket) {
  std::uint64_t database = 0;
  if (!absl::SimpleAtoi(absl::StripPrefix(bucket, "redis"), &database) ||
      bucket != bucket_of_database(database))
    return std::nullopt;
  return database;
}

}  // namespace kv::cli::migrate

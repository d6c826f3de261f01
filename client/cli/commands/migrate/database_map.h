// Which Redis databases a command copies, and the numbers that they get: the flag --databases of
// kv migrate, kv import and kv export.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace kv::cli::migrate {

class DatabaseMap {
 public:
  // Chooses every database, and keeps its number.
  DatabaseMap() = default;

  // Parses a list such as "0,3:1", which copies database 0 as it is and database 3 as number 1.
  // Each target must be below `target_count`. Two databases cannot have the same target, because
  // their keys could overwrite each other.
  static absl::StatusOr<DatabaseMap> parse(const std::string& text, std::uint64_t target_count);

  // Returns nothing if the database is left out.
  std::optional<std::uint64_t> target_of(std::uint64_t source) const;

  // The target of each database that the flag names. Empty if every database is chosen.
  const std::map<std::uint64_t, std::uint64_t>& named() const { return targets_; }

  // Returns the flag's value in a form that is the same for equal maps, or "" for the default.
  std::string text() const;

 private:
  std::map<std::uint64_t, std::uint64_t> targets_;
};

// Converts between the number of a database in Dunlin and the name of its bucket.
std::string bucket_of_database(std::uint64_t database);
std::optional<std::uint64_t> database_of_bucket(const std::string& bucket);

}  // namespace kv::cli::migrate

// Stores whole keys and function libraries in Dunlin, and names those that it rejects.
#pragma once

#include <set>
#include "client/cli/commands/migrate/server.h"

namespace kv::cli::migrate {

// What the source has and Dunlin lacks.
struct Rejections {
  std::map<KeyId, std::string> keys{};          // with the reasons
  std::map<std::string, std::string> others{};  // libraries, and data of modules
  std::uint64_t unlisted = 0;                   // keys for which the list had no room

  std::uint64_t count() const { return keys.size() + others.size() + unlisted; }
};

class Copier {
 public:
  // Called before each write to a database. With it, Dunlin mirrors the source, so the old value of
  // a rejected key is deleted.
  using Claim = std::function<void(std::uint64_t database)>;

  Copier(Server& target, Rejections& rejections, const Dialogue& dialogue, Claim claim = nullptr)
      : target_(target), rejections_(rejections), dialogue_(dialogue), claim_(std::move(claim)) {}

  void add(const KeyCopy& copy);  // stored after flush() at the latest
  void flush();

  // Returns the database in which the stream of writes begins. `expected_keys` may be 0.
  std::uint64_t load_snapshot(std::streambuf& bytes, std::uint64_t expected_keys);

  // `copied`: the names of the libraries that came from the source. Others in Dunlin stay.
  void mirror_libraries(Server& source, std::set<std::string>& copied);

  void reject_other(const std::string& what, const std::string& why);
  std::uint64_t stored() const { return stored_; }
  const std::set<std::string>& loaded_libraries() const { return loaded_libraries_; }

 private:
  void store_in_pieces(const KeyCopy& copy);
  void load_library(const std::string& code);
  void conclude(const KeyId& key, const std::string& error);

  Server& target_;
  Rejections& rejections_;
  const Dialogue& dialogue_;
  const Claim claim_;
  std::uint64_t database_ = 0;  // of the batch
  std::vector<Words> batch_;
  std::size_t weight_ = 0;
  std::uint64_t stored_ = 0;
  std::set<std::string> loaded_libraries_;
};

}  // namespace kv::cli::migrate

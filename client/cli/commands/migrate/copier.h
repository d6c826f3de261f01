// Stores whole keys and function libraries in Dunlin, and names those that it rejects.
#pragma once

#include <set>
#include "client/cli/commands/migrate/server.h"
#include "client/cli/commands/migrate/size_guard.h"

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

  using KeyFilter = std::function<bool(const std::string& key)>;

  // Once the guard has failed, nothing more is written. So ask it before reporting success.
  Copier(Server& target, Rejections& rejections, const Dialogue& dialogue, SizeGuard& guard,
         Claim claim = nullptr)
      : target_(target),
        rejections_(rejections),
        dialogue_(dialogue),
        guard_(guard),
        claim_(std::move(claim)) {}

  // The key is stored after flush() at the latest, unless its database is not chosen.
  void add(const KeyCopy& copy);
  // Adds the key to the size that the guard asks for. Call it once for each key.
  void count(const KeyCopy& copy);
  void flush();

  // Returns the database in which the stream of writes begins. `expected_keys` may be 0.
  std::uint64_t load_snapshot(std::streambuf& bytes, std::uint64_t expected_keys,
                              const KeyFilter& is_wanted = nullptr);

  // `wanted` has the code of the source's libraries by name, or nothing if the source does not tell.
  // `copied` has the names of the libraries that came from the source. Others in Dunlin stay.
  void mirror_libraries(const std::optional<std::map<std::string, std::string>>& wanted,
                        std::set<std::string>& copied);

  void reject_other(const std::string& what, const std::string& why);
  std::uint64_t stored() const { return stored_; }
  const std::set<std::string>& loaded_libraries() const { return loaded_libraries_; }

 private:
  std::string bucket_of(std::uint64_t database) const;
  void store_in_pieces(const KeyCopy& copy);
  void load_library(const std::string& code);
  void conclude(const KeyId& key, const std::string& error);

  Server& target_;
  Rejections& rejections_;
  const Dialogue& dialogue_;
  SizeGuard& guard_;
  const Claim claim_;
  std::uint64_t database_ = 0;  // of the batch
  std::vector<Words> batch_;
  std::size_t weight_ = 0;
  std::uint64_t stored_ = 0;
  std::set<std::string> loaded_libraries_;
};

}  // namespace kv::cli::migrate

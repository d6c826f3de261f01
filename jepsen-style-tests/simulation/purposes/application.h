// Small applications whose clients run in all regions, and which are judged by their purpose.
//
// A judge uses only the commands, their replies and times, and which commands must or may have seen
// each other (judges/merge_table.h). It knows nothing of how a node stores or merges a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/judges/merge_table.h"
#include "jepsen-style-tests/simulation/judges/region_uses.h"
#include "jepsen-style-tests/simulation/violations.h"

namespace kv::sim {

// One transaction about one key. It first reads the key, and may then change it.
struct Visit {
  enum class Does : std::uint8_t { kRead, kAdd, kRenew, kAddAndRenew, kDelete };

  Does does = Does::kRead;
  std::int64_t amount = 0;             // A score or a TTL, if the application needs one.
  std::vector<redis::Args> changes{};  // The commands that follow the read.

  // The remaining members are filled in by ApplicationClients.
  std::int64_t number = 0;            // Turn::number.
  std::vector<RedisReply> replies{};  // One for each command. Empty if the outcome is unknown.
  const MergeTable::Command* command = nullptr;

  bool adds() const { return does == Does::kAdd || does == Does::kAddAndRenew; }
  bool renews() const { return does == Does::kRenew || does == Does::kAddAndRenew; }
  bool is_answered() const { return !replies.empty(); }
  // True if this visit has certainly seen what `other` wrote.
  bool must_see(const Visit& other) const {
    return &other != this && other.is_answered() && other.command->last_write > 0 &&
           MergeTable::must_see(*command, *other.command);
  }
};

// Returns the visit that added `element`, which is its number, or null. `all` are sorted by number.
const Visit* adder_of(std::span<const Visit> all, const std::string& element);
// True if `read` may have seen a delete that may have seen `write`.
bool may_be_deleted(const MergeTable& order, std::span<const Visit> all, const Visit& write,
                    const Visit& read);

// A key of an application. Keys with different `variant`s may be used with different commands.
struct ApplicationKey {
  std::string name;
  std::size_t variant = 0;
  auto operator<=>(const ApplicationKey&) const = default;
};

struct Application {
  const char* name;
  Check check;
  std::size_t variants;  // The number of keys that are in use at a time.
  // Returns the commands with which every visit begins.
  std::vector<redis::Args> (*read)(const ApplicationKey& key);
  Visit (*choose)(const ApplicationKey& key, const Turn& turn);
  // Returns what is wrong with the replies of `read`, or "". `all` are the key's visits by their starts.
  std::string (*judge)(const MergeTable& order, const ApplicationKey& key,
                       std::span<const Visit> all, const Visit& read);
};

// Each is defined in the file of its name, which states its purpose.
extern const Application kRateLimiter;
extern const Application kSessionStore;
extern const Application kHighScores;
extern const Application kRecentEntries;

// Makes the requests of one application, and keeps their replies until they are judged.
class ApplicationClients {
 public:
  explicit ApplicationClients(const Application& application)
      : application_(application), visits_of_variant_(application.variants) {}

  // A request must be sent as the command with this number, counted from 1. It refers to this object.
  Request next(const Turn& turn);
  Request read(const ApplicationKey& key, std::int64_t number) { return record(key, {}, number); }
  std::vector<ApplicationKey> keys() const;

  // Reports the first wrong reply. Precondition: no request is in progress.
  void judge(const MergeTable& order, const std::vector<MergeTable::Command>& commands,
             const Violate& violate);

 private:
  Request record(const ApplicationKey& key, Visit visit, std::int64_t number);

  const Application& application_;
  std::vector<std::size_t> visits_of_variant_;
  std::map<ApplicationKey, std::vector<Visit>> visits_;
};

}  // namespace kv::sim

// What a single Redis server would answer: the commands of workloads/commands.h, in the forms used there, as plainly as possible. Each data
// type has a file in model/. It shares no code with the node. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check {

class OneServer {
 public:
  using Args = model::Words;
  using Moment = model::Moment;

  static bool is_read(const Args& args);
  // Whatever the keys held: a read, or a write whose answer says so.
  static bool has_changed_nothing(const Args& args, const std::string& answer);

  // In words: "OK", "nil", "error", a number, a value as model::as_word() writes it, "[a b]". Members of sets and fields of hashes are in
  // order. Where a server is free to choose, as for SPOP and TTL, it answers `told` if that is possible. `slack_ms`: how far its clock may be
  // from `now`. Throws std::logic_error for a command that it does not know.
  std::string run(const Args& args, Moment now, std::string_view told = {},
                  std::int64_t slack_ms = 0);
  // For a command whose answer nobody saw: a `told` for each way in which it may change the keys.
  std::vector<std::string> choices(const Args& args) const;

  // None: the key stays, or is not there. Nothing expires by itself: the caller decides when, and erases it.
  std::optional<Moment> expires(const std::string& key) const;
  void erase(const std::string& key) { keys_.values.erase(key); }
  // As `earlier` has it, unless there is such a key by now.
  void put_back(const std::string& key, const OneServer& earlier);

  void set_id_suffix(std::int64_t suffix) { keys_.id_suffix = suffix; }

  // All that later answers depend on.
  std::string state() const;

 private:
  model::Keyspace keys_;
};

}  // namespace kv::check

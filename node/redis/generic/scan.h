// HSCAN, SSCAN and ZSCAN: some elements after another, in the order in which they are stored. What is there all the time is shown.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv::redis {

struct Call;

// JavaScript and Lua read a cursor as a double.
constexpr std::uint64_t kCursorLimit = std::uint64_t{1} << 53;

// A cache of the names after which scans continue. A cursor is a hash of its name, so a search finds
// the name too. Not thread-safe.
class ScanCursors {
 public:
  void keep(std::uint64_t cursor, std::string name);
  // The cursor then counts as used. Those are kept apart, so a long scan displaces no other.
  std::optional<std::string> use(std::uint64_t cursor);

 private:
  class Latest {
   public:
    Latest() = default;
    Latest(Latest&&) = default;
    Latest& operator=(Latest&&) = default;

    void put(std::uint64_t cursor, std::string name);
    std::optional<std::string> take(std::uint64_t cursor);

   private:
    using Names = std::list<std::pair<std::uint64_t, std::string>>;
    Names names_;  // the oldest first
    std::map<std::uint64_t, Names::iterator> by_cursor_;
    std::size_t bytes_ = 0;
  };

  Latest unused_;
  Latest used_;
};

// Only nodes send it, to share the cursors of SCAN: any key and a cursor, whose name it answers, or
// null. The scan's next cursor and its name may follow.
constexpr char kShareCursor[] = "share cursor";
RedisReply share_cursor(Call& call);

inline bool scans_elements(const Args& args) {
  return args.front().size() == 5 && args.front().ends_with("SCAN");
}

// `kind`: of the leaves (node/keyspace/layout/key_layout.h). Precondition: the key is of that type, or there is none.
RedisReply scanned(Call& call, char kind);

RedisReply scan_reply(std::uint64_t next, std::vector<RedisReply> found);

// Reads MATCH and COUNT, which SCAN has, too; an error, or null.
struct ScanWords {
  std::optional<std::string> pattern{};
  std::int64_t count = 10;
  std::optional<std::string> type{};  // SCAN only
};
RedisReply read_scan_words(const Args& args, std::size_t first, bool takes_type, ScanWords& out);

}  // namespace kv::redis

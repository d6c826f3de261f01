// The command table: one row for each Redis command, with all that the node needs to know before it executes the command.
//
// The rows of data commands stand at the end of the file that has their functions. Those that a client's connection handles are in
// connection_commands.h. Clients' commands are named in capitals, internal ones (commands.h) in lower case, so no client can send those.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv::redis {

struct Call;    // commands.h
struct Runner;  // multi_key.h

using Flags = std::uint32_t;

// What a command does to data, and where it runs.
constexpr Flags kWrite = 1U << 0;       // may change data, or publish
constexpr Flags kIdempotent = 1U << 1;  // is sent again if its outcome is unknown
constexpr Flags kOnPrimary = 1U << 2;   // a read that the primary serves even after READONLY
constexpr Flags kRead = kIdempotent;
// The client continues after the last item shown, and would never see one that a replica lacked.
constexpr Flags kPrimaryRead = kRead | kOnPrimary;
// It only removes data, or undoes a pop whose client has gone. A nearly full disk accepts it.
constexpr Flags kFreesSpace = 1U << 4;
constexpr Flags kDeletesKey = 1U << 23;  // DEL and its synonyms
constexpr Flags kBlocking = 1U << 5;     // may wait for as long as its client says
constexpr Flags kFast = 1U << 6;         // its key is a string, so it gets no extra time
constexpr Flags kNoEvent = 1U << 7;      // writes without a keyspace event
// A write that is accepted while its database is over its size limit, like those of kFreesSpace.
constexpr Flags kAddsNoData = 1U << 28;
constexpr Flags kNoTouch = 1U << 29;        // a read that does not count as a use for eviction
constexpr Flags kSetsFieldTtls = 1U << 30;  // waits for a new cluster's vote on the disk format

// Which keys it uses, and how.
constexpr Flags kWritesFirstKey = 1U << 8;   // and only reads the others
constexpr Flags kReadsFirstKey = 1U << 9;    // and writes the others
constexpr Flags kPerKey = 1U << 10;          // strict databases may execute it key by key
constexpr Flags kReadsWholeKey = 1U << 11;   // its cost is the size of the key
constexpr Flags kKeyPatterns = 1U << 12;     // BY and GET name further keys
constexpr Flags kAllKeys = 1U << 13;         // of the database; for scripts in all_keys.h
constexpr Flags kUndeclaredKeys = 1U << 14;  // internal: its arguments do not name them all
constexpr Flags kCompound = 1U << 15;        // internal: a replica executes others for it

// When a client may send it. Every data command has the first two.
constexpr Flags kUsesDatabase = 1U << 16;
constexpr Flags kAllowedInScripts = 1U << 17;
constexpr Flags kAllowedSubscribed = 1U << 18;  // in RESP2, while the client has subscriptions
constexpr Flags kNoAuth = 1U << 19;             // before the client has logged in
constexpr Flags kNotQueued = 1U << 20;          // executed at once after MULTI
// Not counted for the user's rate: libraries send it to connect, or later commands rely on it.
constexpr Flags kUnmetered = 1U << 21;
constexpr Flags kPreauthorized = 1U << 22;  // internal: a step of a command that was permitted

// Where the keys are among the arguments. The first three are as in COMMAND INFO: 0 is none, and a negative place counts from the end.
struct KeyPositions {
  enum class Movable {
    kNone,
    kCountFirst,    // argument 1 says how many keys follow it
    kCountSecond,   // argument 2 does
    kAfterStore,    // STORE or STOREDIST; without either the command only reads
    kAfterStreams,  // the first half of what follows STREAMS
  };
  int first = 0;
  int last = 0;
  int step = 0;
  Movable movable = Movable::kNone;
};
constexpr KeyPositions kOneKey{1, 1, 1};
constexpr KeyPositions kTwoKeys{1, 2, 1};
constexpr KeyPositions kOnlyKeys{1, -1, 1};
constexpr KeyPositions kKeysAndTimeout{1, -2, 1};
constexpr KeyPositions kKeyOfSubcommand{2, 2, 1};
constexpr KeyPositions kCountedKeys{0, 0, 0, KeyPositions::Movable::kCountFirst};
constexpr KeyPositions kWordAndCountedKeys{0, 0, 0, KeyPositions::Movable::kCountSecond};
constexpr KeyPositions kKeyAndCountedKeys{1, 1, 1, KeyPositions::Movable::kCountSecond};
constexpr KeyPositions kKeyAndStore{1, 1, 1, KeyPositions::Movable::kAfterStore};
constexpr KeyPositions kStreamKeys{0, 0, 0, KeyPositions::Movable::kAfterStreams};

// What a user needs in order to send a command.
struct Permission {
  enum Kind {
    kAdmin,
    kAnyUser,
    kKeys,          // to read or write each key that it names
    kDatabase,      // to read all keys of the selected database; with kWrite, to write them
    kAllDatabases,  // the same in every database
    kMatchingKeys,  // to read all keys that begin as its pattern does
    kPublish,       // the channel; keyspace events are for admins
    kSubscribe,     // each channel or pattern, and the keys whose events it names
    kChannels,      // to use pub/sub; it is shown only its own channels
  };
  Kind kind = kAdmin;
  // Subcommands, with spaces between them, that have the other one of kAdmin and kAnyUser.
  std::string_view except{};
};

struct Command {
  using Run = RedisReply (*)(Call& call);
  using RunMultiKey = void (*)(const Runner& runner, const Args& args,
                               const std::function<void(RedisReply)>& done);

  // A command about one key, its first argument.
  Command(std::string_view its_name, int its_arity, Flags its_flags, Run function,
          std::string_view its_event = {});
  // A multi-key command. It may have a shorter way for a single key.
  Command(std::string_view its_name, int its_arity, Flags its_flags, RunMultiKey function,
          KeyPositions its_keys, std::string_view its_event = {}, Run single_key = nullptr);
  // A command that the connection or the coordinator executes itself.
  Command(std::string_view its_name, int its_arity, Flags its_flags, Permission its_permission,
          KeyPositions its_keys = {});

  bool has(Flags any) const { return (flags & any) != 0; }
  // Which function executes it with so many arguments, the name included.
  bool is_single_key(std::size_t args) const {
    return run != nullptr && args > 1 && (run_multi_key == nullptr || args == 2);
  }
  bool is_multi_key(std::size_t args) const {
    return run_multi_key != nullptr && !is_single_key(args);
  }
  int single_key_arity() const { return run_multi_key != nullptr ? 2 : arity; }

  std::string_view name;
  int arity;  // with the name; at least so many if it is negative
  Flags flags;
  Permission permission;
  KeyPositions keys;
  std::string_view event{};  // for keyspace notifications; empty: the name in lower case
  Run run = nullptr;
  RunMultiKey run_multi_key = nullptr;
  std::size_t number = 0;  // its place in all_commands()
};

// Sorted by name, so those of clients come first.
const std::vector<Command>& all_commands();
const std::vector<std::string_view>& command_names();  // of clients, by their numbers
const Command* find_command(std::string_view name);    // null: there is none

bool fits(int arity, std::size_t args);

// The row's flags as these arguments change them. An unknown command has none.
Flags flags_of(const Args& args);
inline bool has_flag(const Args& args, Flags any) { return (flags_of(args) & any) != 0; }
inline bool may_take_long(const Args& args) { return !has_flag(args, kFast); }

// Precondition of both: the number of arguments is right.
std::vector<std::string> keys_in(const Args& args);
// Whether the command may change the key that has this place in keys_in().
bool writes_key(const Args& args, std::size_t place);

// The parts of the table, each from the file that has its functions.
std::vector<Command> bitmap_commands();
std::vector<Command> dump_commands();
std::vector<Command> field_ttl_commands();
std::vector<Command> geo_commands();
std::vector<Command> hash_commands();
std::vector<Command> hyperloglog_commands();
std::vector<Command> key_commands();
std::vector<Command> lcs_commands();
std::vector<Command> list_commands();
std::vector<Command> move_commands();
std::vector<Command> multi_sorted_set_commands();
std::vector<Command> multi_stream_commands();
std::vector<Command> multi_string_and_set_commands();
std::vector<Command> set_commands();
std::vector<Command> sort_commands();
std::vector<Command> sorted_set_commands();
std::vector<Command> stream_commands();
std::vector<Command> stream_group_commands();
std::vector<Command> string_commands();

}  // namespace kv::redis

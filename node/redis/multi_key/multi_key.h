// The commands of Redis clients about several keys, and those that move something from one key to another. Each is made of commands about
// one key (commands.h), whose answers tell it how to go on.
//
// If all keys are in one partition, one replica executes all of those commands, and nothing comes in
// between. Otherwise each goes to the partition of its key, and other clients may see a part of the result.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/table/commands.h"

namespace kv::redis {

// Carries out commands about one key. Answers come once each, at once or later on any thread.
// What a command calls later keeps a copy of the runner and of the arguments.
struct Runner {
  using Done = std::function<void(RedisReply)>;
  using AllDone = std::function<void(std::vector<RedisReply>)>;

  std::function<void(Args command, Done done)> run;
  std::function<void(std::vector<Args> commands, AllDone done)> run_all;
};

// A command that only nodes send: deletes all keys that a database has in one partition. Its
// argument says nothing. For a sharded database it is sent from format 2 on.
constexpr char kFlush[] = "flush";

// Null: it is about one key or none, as DEL is with one argument.
const Command* find_multi_key(const Args& args);

// DEL, EXISTS and the like: the sum of what the command answers for each key.
void count_each(const Runner& runner, const Args& args, const Runner::Done& done);

// Whether it does wait: XREAD and XREADGROUP do so only with BLOCK.
bool waits(const Args& args);

// Returns true for what a replica executes as several commands: a multi-key command, a transaction, a
// script or a flush.
bool is_multi_key(const Args& args);

// Returns the key whose partition executes the command. That is its first key, or its first argument
// if it names no key. Precondition: it has an argument.
std::string routing_key(const Args& args);

// Returns the keys of a multi-key command, and for each pattern of SORT a key with the same hash tag.
// Returns nothing if a pattern has no fixed hash tag, so that its keys may be anywhere.
std::optional<std::vector<std::string>> keys_to_place(const Args& args);

// Of COPY, after the names of the keys.
struct CopyWords {
  bool replaces = false;
  std::optional<std::int64_t> database{};  // none: that of the client
};
RedisReply read_copy_words(const Args& args, CopyWords& words);  // an error, or null
// args[1] to args[2], which may be in another database. Answers 1, or 0.
void copy_key(const Runner& from, const Runner& to, const Args& args, bool replaces,
              const Runner::Done& done);

// To another database, where the key must not be yet. Answers 1, or 0.
void move_key(const Runner& from, const Runner& to, const std::string& key,
              const Runner::Done& done);

// BLPOP, BLMOVE, XREAD ...
struct Waiting {
  long double seconds = 0;  // 0: for ever
  std::vector<std::string> keys;
  Args
      move{};  // LMOVE or RPOPLPUSH, which it waits for; empty: it takes from the first key that has something
  std::vector<Args> takes{};                                            // a command for each key
  std::function<RedisReply(std::string key, RedisReply reply)> show{};  // of an answer to them
  // XREAD or XREADGROUP, which is sent again when one of the streams has changed; and whether it waits at all.
  Args again{};
  std::string group{};  // of XREADGROUP
  bool waits = true;
};
RedisReply read_waiting(const Args& args, Waiting& waiting);  // an error, or null

// Of XREAD, with ids in the place of each $: what comes after now is to be shown.
void name_last_ids(const Runner& runner, const Waiting& waiting,
                   const std::function<void(Args args, RedisReply error)>& then);

// Null: no key has anything. `is_wanted`: asked when something has been taken; if not, it is put back.
void take_any(const Runner& runner, const Waiting& waiting, const std::function<bool()>& is_wanted,
              const Runner::Done& done);

// Like take_any(), but sends the blocking command `args` itself, so that one replica looks at all keys
// in one step. The keys must be in one partition.
void take_any_atomically(const Runner& runner, const Args& args, const Waiting& waiting,
                         const std::function<bool()>& is_wanted, const Runner::Done& done);

RedisReply read_waiting_read(const Args& args,
                             Waiting& waiting);  // the part of read_waiting() for XREAD

}  // namespace kv::redis

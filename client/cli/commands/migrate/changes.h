// What a command in the source's stream of writes does to each key. Pure.
#pragma once

#include "client/cli/commands/migrate/key_copy.h"

namespace kv::cli::migrate {

struct Change {
  enum class Kind {
    kOverwrite,  // has the same result whatever the key was
    kRemove,     // DEL or HDEL, which the source also sends for what expires
    kModify,     // is right only if Dunlin has the key as the source had it
    kCopy,       // is not replayed: the key is read from the source
  };
  Kind kind = Kind::kCopy;
  KeyId key{};
  Words command{};
  Words fields{};               // of a hash, whose earlier values or TTLs matter
  std::optional<KeyId> from{};  // the list that LMOVE takes from
  std::int64_t offset = 0;      // of the command's end
  bool is_repair = false;       // made by kv, and not by a client of the source
};

// The name is in capitals. Empty: the command is not known here.
std::vector<Change> changes_of(std::uint64_t database, const Words& command);

// About the bytes of memory that it takes.
std::size_t weight_of(const Change& change);

// Whether the command can give its key a TTL.
bool sets_ttl(const Words& command);

// What a change with `from` does to that list.
Change pop_of(const Change& move);

}  // namespace kv::cli::migrate

// The commands of Redis clients that are about one key: what each answers, and what it changes.
//
// A command is carried out at one replica of its key, in one step and one batch, so nothing comes between what it reads and what it
// writes there. Writes made at other replicas meanwhile merge with it (node/keyspace/layout/key_layout.h).
#pragma once

#include <cstddef>

#include "node/base/rng.h"
#include "node/redis/generic/scan.h"
#include "node/redis/key/key.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"

namespace kv::redis {

struct Call {
  const Args& args;
  Key& key;  // args[1]
  Rng& rng;
  ScanCursors& cursors;
};

// Commands that only nodes send: clients' names are in capital letters.
constexpr char kReserve[] =
    "reserve";  // LEFT or RIGHT: the position and value of that element, or null
constexpr char kRemoveReserved[] = "remove reserved";  // by its position
constexpr char kFreeReserved[] = "free reserved";
constexpr char kReplaceList[] = "replace list";  // whatever is there, by these elements
// What XREAD, XREADGROUP and XGROUP do with each of their keys (multi_key/streams.cc).
constexpr char kReadStream[] = "read stream";          // after an id, so many; 0: all
constexpr char kLastStreamId[] = "last stream id";     // that was ever given
constexpr char kReadGroup[] = "read group";            // group, consumer, id, so many, NOACK or ""
constexpr char kFindGroup[] = "find group";            // group, id: an error, if it cannot be read
constexpr char kChangeGroup[] = "change group";        // what follows XGROUP, without the key
constexpr char kDescribeStream[] = "describe stream";  // likewise XINFO
// Whether one of these may read or change more than so many parts of its stream.
bool may_take_many(Key& key, const Args& args, std::size_t most);
constexpr char kDump[] =
    "dump";  // the type, when it expires, and all that the key holds; null: there is none
constexpr char kDigest[] = "digest";  // of all that: a text that changes with it
constexpr char kFill[] = "fill";      // the same as arguments, in place of what there is
// In place of its time, where older nodes read 0: they were computed from the key itself, so a crash must not leave it with less.
constexpr char kFromItself[] = "from itself";
inline Args filling(const std::string& key, KeyType type, bool is_from_itself) {
  return {kFill, key, to_string(type), is_from_itself ? kFromItself : "0"};
}
// What PFCOUNT and PFMERGE do with each of their keys.
constexpr char kReadHyperLogLog[] = "read hyperloglog";  // null: there is none
constexpr char kJoinHyperLogLog[] = "join hyperloglog";  // with this one
// A command that may store places (geo.h) in another key, as it was given: what it answers, or members and scores.
constexpr char kFindPlaces[] = "find places";
// How many other replicas have all writes up to these: pairs of an actor and its last counter.
constexpr char kConfirmed[] = "confirmed";
// One line of a backup: the type, then the field, member or position, its value, and when the key expires. A key of another type is
// replaced; other fields, members and elements stay.
constexpr char kRestore[] = "restore";

// A DEL by the primary of a database that is over its size limit.
constexpr char kEvict[] = "evict";
// LPUSH, RPUSH and ZADD of what was popped for a client that has gone: a full database takes it too.
constexpr char kPutBackLeft[] = "lpush";
constexpr char kPutBackRight[] = "rpush";
constexpr char kPutBackScored[] = "zadd";

// The keys of one partition, args[2] of them after args[1]. The answer is the last one looked at, empty at the end, and then names and types.
// With args[3], only keys that begin with it; older nodes reject that.
constexpr char kListKeys[] = "list keys";
// KeyCounts::count() of one partition, from the cursor args[1]. The answer is the next cursor, the
// number, and one of these keys or null; it picks one if args[2] is 1. Older nodes reject it.
constexpr char kCountKeys[] = "count keys";
// Of one partition: the bytes that count against the database's size limit, the keys that its primary
// has evicted, and the limit and policy as that node knows them; 0 and "" if it knows no limit.
constexpr char kCountBytes[] = "count bytes";
// The clock of the primary, and its wall time, for a replica that serves reads.
constexpr char kReadClock[] = "read clock";
// Whether the primary has the command's `after` on its disk, and how many other replicas have.
constexpr char kCountOnDisk[] = "count on disk";

}  // namespace kv::redis

#include "jepsen-style-tests/workloads/commands.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/base/rng.h"

namespace kv::workload {
namespace {

// In a form, $k is one of the keys and $o the other; $v is the command's value, $n a small number, $t a time to live, $m one of a few names,
// $i the id of an early entry and $j of a late one, $l a name as a bound, and $s and $d a date far ahead in seconds and milliseconds.
// What follows "..." is repeated up to 12 times: the simulator writes such keys in parts.
struct DataType {
  std::vector<const char*> shows;   // all of a key
  std::vector<const char*> forms;   // what stands twice is drawn twice as often
  std::vector<const char*> more{};  // beyond the basic repertoire
};

// clang-format off
const std::vector<const char*> kOfAnyType{
    "DEL $k", "DEL $k", "DEL $k $o", "UNLINK $k", "EXISTS $k", "EXISTS $k $o", "TOUCH $k", "TYPE $k", "PEXPIRE $k $t", "PEXPIRE $k $t NX",
    "EXPIRE $k 1", "PERSIST $k", "RENAME $k $o", "RENAME $k $o", "RENAMENX $k $o", "COPY $k $o", "COPY $k $o REPLACE"};
const std::vector<const char*> kMoreOfAnyType{
    "EXPIREAT $k $s", "EXPIREAT $k 1", "PEXPIREAT $k $d GT", "PEXPIREAT $k $d LT", "PEXPIRE $k $t XX", "TTL $k", "PTTL $k", "PTTL $k",
    "EXPIRETIME $k", "PEXPIRETIME $k", "DUMP $k"};

// A blocking command names one key, because a node tries several one by one.
constexpr std::size_t kBasicTypes = 9;
const std::vector<DataType> kDataTypes{
    {{"GET $k"},
     {"SET $k $v", "SET $k $v", "SET $k $v", "SET $k $v NX", "SET $k $v XX", "SET $k $v PX $t", "SET $k $v KEEPTTL", "SET $k $v GET",
      "SETNX $k $v", "SETEX $k 1 $v", "PSETEX $k $t $v", "GETSET $k $v", "GETDEL $k", "GETEX $k PERSIST", "MGET $k $o", "MGET $k $o",
      "MSET $k $v $o $v", "MSETNX $k $v $o $v", "APPEND $k $n", "SETRANGE $k 0 $n", "GETRANGE $k 0 2", "STRLEN $k", "INCR $k", "INCR $k",
      "INCRBY $k $n", "DECR $k", "DECRBY $k $n"},
     {"INCRBYFLOAT $k 0.5", "INCRBYFLOAT $k $n", "SET $k $v PXAT $d", "SET $k $v EX 1", "GETEX $k PX $t", "GETEX $k EXAT $s", "SUBSTR $k 0 $n",
      "LCS $k $o LEN", "RESTORE $k 0 OF string $v", "RESTORE $k $t REPLACE OF string $v"}},
    {{"HGETALL $k"},
     {"HSET $k $m $v", "HSET $k $m $v", "HSET $k ... $m $v", "HMSET $k $m $v $m $v", "HSETNX $k $m $v", "HDEL $k $m", "HDEL $k ... $m",
      "HINCRBY $k $m $n", "HINCRBY $k $m $n", "HGET $k $m", "HMGET $k $m $m", "HKEYS $k", "HVALS $k", "HLEN $k", "HEXISTS $k $m"},
     {"HINCRBYFLOAT $k $m 0.5", "HSTRLEN $k $m", "HRANDFIELD $k 2", "HRANDFIELD $k -3", "HSCAN $k 0 COUNT 100",
      "RESTORE $k 0 REPLACE OF hash $m $v a 1 b 2"}},
    {{"LRANGE $k 0 -1"},
     {"LPUSH $k $v", "RPUSH $k $v", "RPUSH $k ... $m", "LPUSHX $k $v", "RPUSHX $k $v", "LPOP $k", "RPOP $k", "LMOVE $k $o LEFT RIGHT",
      "RPOPLPUSH $k $o", "LSET $k 0 $v", "LINSERT $k BEFORE $m $v", "LREM $k 0 $m", "LTRIM $k 1 $n", "LLEN $k", "LINDEX $k $n", "LPOS $k $m",
      "SORT $k ALPHA STORE $o"},
     {"LPOP $k $n", "RPOP $k 2", "LMPOP 2 $k $o LEFT COUNT 2", "LMOVE $k $o RIGHT RIGHT", "LINSERT $k AFTER $m $v", "LRANGE $k -3 -2",
      "SORT_RO $k ALPHA DESC LIMIT 1 $n", "BLPOP $k 0.002", "BRPOP $k 0.002", "BLMPOP 0.002 1 $k RIGHT COUNT 2",
      "BLMOVE $k $o LEFT LEFT 0.002", "BRPOPLPUSH $k $o 0.002", "RESTORE $k $t OF list $v $m $m $m"}},
    {{"SMEMBERS $k"},
     {"SADD $k $m", "SADD $k $m", "SADD $k ... $m", "SADD $k ... $m", "SREM $k $m", "SREM $k ... $m", "SMOVE $k $o $m", "SCARD $k",
      "SISMEMBER $k $m", "SMISMEMBER $k $m $m", "SUNION $k $o", "SINTER $k $o", "SDIFF $k $o", "SUNIONSTORE $k $k $o", "SUNIONSTORE $k $o",
      "SINTERSTORE $k $k $o", "SDIFFSTORE $k $o $k"},
     {"SPOP $k", "SPOP $k", "SPOP $k 2", "SRANDMEMBER $k", "SRANDMEMBER $k $n", "SRANDMEMBER $k -3", "SINTERCARD 2 $k $o",
      "SSCAN $k 0 COUNT 100", "RESTORE $k 0 OF set $m a b"}},
    {{"ZRANGE $k 0 -1 WITHSCORES"},
     {"ZADD $k $n $m", "ZADD $k $v $m", "ZADD $k ... $n $m", "ZINCRBY $k $n $m", "ZREM $k $m", "ZREM $k ... $m", "ZPOPMIN $k", "ZPOPMAX $k",
      "ZREMRANGEBYSCORE $k 0 $n", "ZREMRANGEBYRANK $k 1 $n", "ZSCORE $k $m", "ZCARD $k", "ZRANK $k $m", "ZCOUNT $k 0 $n",
      "ZUNIONSTORE $k 2 $k $o AGGREGATE MAX", "ZINTERSTORE $k 2 $k $o AGGREGATE MAX", "ZRANGESTORE $k $o 0 $n"},
     {"ZADD $k NX CH $n $m", "ZADD $k XX CH $v $m", "ZADD $k GT CH $n $m", "ZPOPMIN $k $n", "ZMPOP 2 $k $o MAX", "BZPOPMIN $k 0.002",
      "BZPOPMAX $k 0.002", "BZMPOP 0.002 1 $k MIN", "ZDIFFSTORE $k 2 $o $k", "ZRANGESTORE $k $o $n 0 BYSCORE REV", "ZMSCORE $k $m $m",
      "ZREVRANK $k $m", "ZREVRANGE $k 0 $n WITHSCORES", "ZRANGEBYSCORE $k $n +inf LIMIT 1 3", "ZREVRANGEBYSCORE $k +inf $n WITHSCORES",
      "ZUNION 2 $k $o WITHSCORES", "ZINTER 2 $k $o WITHSCORES", "ZDIFF 2 $k $o WITHSCORES", "ZINTERCARD 2 $k $o", "ZRANDMEMBER $k $n",
      "ZSCAN $k 0 COUNT 100", "RESTORE $k 0 REPLACE OF zset $m $v a 1"}},
    {{"XRANGE $k - +"},
     {"XADD $k 0-* f $v", "XADD $k 0-* f $v", "XADD $k 0-* f $v", "XADD $k 0-* f $v", "XLEN $k", "XDEL $k $i", "XTRIM $k MAXLEN $n",
      "XGROUP CREATE $k g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 1 STREAMS $k >", "XREADGROUP GROUP g c COUNT 1 STREAMS $k >",
      "XACK $k g $i"},
     {"XADD $k NOMKSTREAM MAXLEN $n 0-* f $v", "XTRIM $k MINID $i", "XSETID $k $j", "XGROUP CREATE $k g 0 MKSTREAM", "XGROUP SETID $k g 0",
      "XGROUP DELCONSUMER $k g d", "XGROUP DESTROY $k g", "XREADGROUP GROUP g d COUNT 1 STREAMS $k >", "XCLAIM $k g d 0 $i JUSTID",
      "XAUTOCLAIM $k g c 0 0 COUNT 1000 JUSTID", "XPENDING $k g", "XPENDING $k g", "XREVRANGE $k + -", "XREAD STREAMS $k $o $i 0",
      "XINFO STREAM $k"}},
    {{"BITCOUNT $k"},
     {"SETBIT $k $n 1", "SETBIT $k $n 1", "SETBIT $k $n 0", "GETBIT $k $n", "BITOP OR $k $k $o", "BITOP XOR $k $k $o"},
     {"BITFIELD $k SET u8 $n $n", "BITFIELD $k INCRBY u5 $n $n", "BITFIELD_RO $k GET u24 0", "BITFIELD_RO $k GET u24 0", "BITPOS $k 1",
      "BITOP AND $k $k $o", "BITOP NOT $k $o"}},
    {{"PFCOUNT $k"},
     {"PFADD $k $m", "PFADD $k $m", "PFADD $k $m $m", "PFCOUNT $k $o", "PFMERGE $k $o"}},
    {{"GET $k", "HGETALL $k", "LRANGE $k 0 -1", "SMEMBERS $k", "ZRANGE $k 0 -1 WITHSCORES"},
     {"SET $k $v", "SET $k $v NX", "INCR $k", "MGET $k $o", "MSET $k $v $o $v", "HSET $k $m $v", "HINCRBY $k $m $n", "RPUSH $k ... $m", "LPOP $k",
      "RPOPLPUSH $k $o", "SADD $k ... $m", "SREM $k $m", "SUNIONSTORE $k $o", "ZADD $k ... $n $m", "DEL $k", "DEL $k"},
     {"INCRBYFLOAT $k 0.5", "SPOP $k", "LMPOP 2 $k $o LEFT COUNT 2", "ZMPOP 2 $k $o MIN", "RESTORE $k 0 REPLACE OF list $v"}},
    // Ranges of names need equal scores.
    {{"ZRANGE $k 0 -1 WITHSCORES"},
     {"ZADD $k 0 $m", "ZADD $k 0 $m", "ZADD $k ... 0 $m", "ZADD $k ... 0 $m", "ZREM $k $m", "ZREMRANGEBYLEX $k $l $l",
      "ZRANGESTORE $k $o $l + BYLEX", "ZRANGEBYLEX $k $l +", "ZREVRANGEBYLEX $k $l - LIMIT 0 $n", "ZRANGE $k + $l BYLEX REV",
      "ZLEXCOUNT $k - $l"}},
    {{"ZRANGE $k 0 -1 WITHSCORES"},
     {"GEOADD $k $n $n $m", "GEOADD $k $n $n $m", "GEOADD $k ... $n $n $m", "GEOADD $k ... $n $n $m", "ZREM $k $m", "GEOPOS $k $m",
      "GEOHASH $k $m", "GEODIST $k $m $m km", "GEOSEARCH $k FROMLONLAT $n $n BYRADIUS 500 km", "GEORADIUS_RO $k $n $n 500 km",
      "GEORADIUSBYMEMBER_RO $k $m 500 km", "GEOSEARCHSTORE $k $o FROMMEMBER $m BYRADIUS 500 km", "GEORADIUS $k $n $n 500 km STORE $o",
      "GEORADIUSBYMEMBER $k $m 500 km STORE $o"}},
};
// clang-format on

const DataType& type_of(const SharedKeys& keys) {
  const bool is_basic = keys.repertoire == Repertoire::kBasic;
  return kDataTypes[keys.type % (is_basic ? kBasicTypes : kDataTypes.size())];
}

const char* draw_form(const SharedKeys& keys, Rng& rng) {
  const DataType& type = type_of(keys);
  const std::uint64_t share = rng.below(10);
  if (share == 2 || share == 3) return type.shows[rng.below(type.shows.size())];
  const std::vector<const char*>& basic = share < 2 ? kOfAnyType : type.forms;
  const std::vector<const char*>& more = share < 2 ? kMoreOfAnyType : type.more;
  const std::uint64_t drawn =
      rng.below(basic.size() + (keys.repertoire == Repertoire::kBasic ? 0 : more.size()));
  return drawn < basic.size() ? basic[drawn] : more[drawn - basic.size()];
}

Command filled(const char* form, const SharedKeys& keys, std::uint64_t which, std::uint64_t value,
               Rng& rng) {
  constexpr std::uint64_t kFarAheadSeconds = 4'102'444'800;  // the year 2100
  const auto fill = [&](const std::string& word) {
    if (word == "$k") return absl::StrCat(keys.name, "-", which);
    if (word == "$o") return absl::StrCat(keys.name, "-", 1 - which);
    if (word == "$v") return absl::StrCat(value);
    if (word == "$n") return absl::StrCat(rng.between(1, 9));
    if (word == "$t") return absl::StrCat(rng.between(20, 400));
    if (word == "$m") return absl::StrCat("m", rng.below(10));
    if (word == "$i") return absl::StrCat("0-", rng.between(1, 4));
    if (word == "$j") return absl::StrCat("0-", 100 + value);
    if (word == "$l") return absl::StrCat("[m", rng.below(10));
    if (word == "$s") return absl::StrCat(kFarAheadSeconds + rng.below(100));
    if (word == "$d") return absl::StrCat(1000 * (kFarAheadSeconds + rng.below(100)));
    return word;
  };
  const Command parts = absl::StrSplit(form, " ... ");
  Command command;
  for (std::size_t part = 0; part < parts.size(); ++part) {
    const Command words = absl::StrSplit(parts[part], ' ');
    for (std::int64_t times = part == 0 ? 1 : rng.between(2, 12); times > 0; --times)
      for (const std::string& word : words) command.push_back(fill(word));
  }
  return command;
}

// In Redis' RDB format, version 9. Precondition: fewer than 64 texts, each shorter than 64 bytes.
std::string payload_of(const std::string& type, const Command& texts) {
  const std::map<std::string, char> codes{
      {"string", 0}, {"list", 1}, {"set", 2}, {"zset", 3}, {"hash", 4}};
  const std::size_t width = type == "zset" || type == "hash" ? 2 : 1;
  std::string bytes(1, codes.at(type));
  if (type != "string") bytes += static_cast<char>(texts.size() / width);
  for (const std::string& text : texts) bytes += static_cast<char>(text.size()) + text;
  bytes += {'\x09', '\0'};
  std::uint64_t crc = 0;
  for (const char byte : bytes) {
    crc ^= static_cast<unsigned char>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x95ac9329ac4bc9b5 : 0);
  }
  for (int shift = 0; shift < 64; shift += 8) bytes += static_cast<char>(crc >> shift);
  return bytes;
}

// Executes the commands in its arguments. Each is preceded by the number of its words.
constexpr char kCommandsScript[] = R"(
local replies, at = {}, 1
while at <= #ARGV do
  local words = {unpack(ARGV, at + 1, at + ARGV[at])}
  at = at + 1 + #words
  if words[1] == 'ADJUST' then
    words = {'SET', words[2], (redis.call('GET', words[2]) or 0) + words[3]}
  end
  replies[#replies + 1] = redis.pcall(unpack(words))
end
return replies)";

}  // namespace

Command make_command(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value) {
  Rng rng(choice);
  const char* form = draw_form(keys, rng);
  const std::uint64_t which = rng.below(2);
  return filled(form, keys, which, value, rng);
}

std::string make_request(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value) {
  Rng rng(choice);
  const auto words = [](const Command& command) { return absl::StrJoin(command, " "); };
  const Command first = make_command(keys, rng.next(), value);
  if (keys.repertoire != Repertoire::kOfServer) return words(first);
  // Rare, because it hits the keys of all clients.
  if (rng.below(4000) == 0 && keys.may_flush) return "FLUSHDB";
  const std::uint64_t share = rng.below(40);
  if (share > 4) return words(first);
  const std::vector<Command> reads = showing(keys);
  if (share == 0) return absl::StrCat("EVAL_RO: ", words(reads.front()), ", ", words(reads.back()));
  const Command second = make_command(keys, rng.next(), value);
  const bool blocks = std::count(first.begin(), first.end(), "0.002") +
                          std::count(second.begin(), second.end(), "0.002") >
                      0;
  return absl::StrCat(share < 3 || blocks ? "MULTI: " : "EVAL: ", words(first), ", ",
                      words(second));
}

Command as_sent(Command command) {
  if (command[0] != "RESTORE") return command;
  const auto of = std::find(command.begin(), command.end(), "OF");
  std::string payload = payload_of(of[1], {of + 2, command.end()});
  command.erase(of, command.end());
  command.insert(command.begin() + 3, std::move(payload));
  return command;
}

std::vector<Command> commands_to_send(const std::string& request) {
  const Command parts = absl::StrSplit(request, ": ");
  std::vector<Command> commands;
  for (const absl::string_view words : absl::StrSplit(parts.back(), ", "))
    commands.push_back(as_sent(absl::StrSplit(words, ' ')));
  if (parts.size() == 1) return commands;
  if (parts[0] == "MULTI") {
    commands.insert(commands.begin(), Command{"MULTI"});
    commands.push_back({"EXEC"});
    return commands;
  }
  Command script{parts[0], kCommandsScript, "0"};
  // In a sharded database, a declared key must lead the script to the partition of its hash tag.
  if (const Command& first = commands.front(); first.size() > 1 && first[1].starts_with('{'))
    script = {parts[0], kCommandsScript, "1", first[1]};
  for (const Command& command : commands) {
    script.push_back(absl::StrCat(command.size()));
    script.insert(script.end(), command.begin(), command.end());
  }
  return {script};
}

std::vector<Command> showing(const SharedKeys& keys) {
  Rng unused(0);
  std::vector<Command> reads;
  for (std::uint64_t which = 0; which < 2; ++which)
    for (const char* form : type_of(keys).shows)
      reads.push_back(filled(form, keys, which, 0, unused));
  return reads;
}

}  // namespace kv::workload

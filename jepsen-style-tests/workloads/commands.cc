#include "jepsen-style-tests/workloads/commands.h"

#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/base/rng.h"

namespace kv::workload {
namespace {

// In a form, $k is one of the keys and $o the other; $v is the command's value, $n a small number, $t a time to live, $m one of a few names,
// and $i the id of an early entry. What follows "..." is repeated up to 12 times: the simulator writes such keys in parts.
struct DataType {
  std::vector<const char*> shows;  // all of a key
  std::vector<const char*> forms;  // what stands twice is drawn twice as often
};

// clang-format off
const std::vector<const char*> kOfAnyType{
    "DEL $k", "DEL $k", "DEL $k $o", "UNLINK $k", "EXISTS $k", "EXISTS $k $o", "TOUCH $k", "TYPE $k", "PEXPIRE $k $t", "PEXPIRE $k $t NX",
    "EXPIRE $k 1", "PERSIST $k", "RENAME $k $o", "RENAME $k $o", "RENAMENX $k $o", "COPY $k $o", "COPY $k $o REPLACE"};

const std::vector<DataType> kDataTypes{
    {{"GET $k"},
     {"SET $k $v", "SET $k $v", "SET $k $v", "SET $k $v NX", "SET $k $v XX", "SET $k $v PX $t", "SET $k $v KEEPTTL", "SET $k $v GET",
      "SETNX $k $v", "SETEX $k 1 $v", "PSETEX $k $t $v", "GETSET $k $v", "GETDEL $k", "GETEX $k PERSIST", "MGET $k $o", "MGET $k $o",
      "MSET $k $v $o $v", "MSETNX $k $v $o $v", "APPEND $k $n", "SETRANGE $k 0 $n", "GETRANGE $k 0 2", "STRLEN $k", "INCR $k", "INCR $k",
      "INCRBY $k $n", "DECR $k", "DECRBY $k $n"}},
    {{"HGETALL $k"},
     {"HSET $k $m $v", "HSET $k $m $v", "HSET $k ... $m $v", "HMSET $k $m $v $m $v", "HSETNX $k $m $v", "HDEL $k $m", "HDEL $k ... $m",
      "HINCRBY $k $m $n", "HINCRBY $k $m $n", "HGET $k $m", "HMGET $k $m $m", "HKEYS $k", "HVALS $k", "HLEN $k", "HEXISTS $k $m"}},
    {{"LRANGE $k 0 -1"},
     {"LPUSH $k $v", "RPUSH $k $v", "RPUSH $k ... $m", "LPUSHX $k $v", "RPUSHX $k $v", "LPOP $k", "RPOP $k", "LMOVE $k $o LEFT RIGHT",
      "RPOPLPUSH $k $o", "LSET $k 0 $v", "LINSERT $k BEFORE $m $v", "LREM $k 0 $m", "LTRIM $k 1 $n", "LLEN $k", "LINDEX $k $n", "LPOS $k $m",
      "SORT $k ALPHA STORE $o"}},
    {{"SMEMBERS $k"},
     {"SADD $k $m", "SADD $k $m", "SADD $k ... $m", "SADD $k ... $m", "SREM $k $m", "SREM $k ... $m", "SMOVE $k $o $m", "SCARD $k",
      "SISMEMBER $k $m", "SMISMEMBER $k $m $m", "SUNION $k $o", "SINTER $k $o", "SDIFF $k $o", "SUNIONSTORE $k $k $o", "SUNIONSTORE $k $o",
      "SINTERSTORE $k $k $o", "SDIFFSTORE $k $o $k"}},
    {{"ZRANGE $k 0 -1 WITHSCORES"},
     {"ZADD $k $n $m", "ZADD $k $v $m", "ZADD $k ... $n $m", "ZINCRBY $k $n $m", "ZREM $k $m", "ZREM $k ... $m", "ZPOPMIN $k", "ZPOPMAX $k",
      "ZREMRANGEBYSCORE $k 0 $n", "ZREMRANGEBYRANK $k 1 $n", "ZSCORE $k $m", "ZCARD $k", "ZRANK $k $m", "ZCOUNT $k 0 $n",
      "ZUNIONSTORE $k 2 $k $o AGGREGATE MAX", "ZINTERSTORE $k 2 $k $o AGGREGATE MAX", "ZRANGESTORE $k $o 0 $n"}},
    {{"XRANGE $k - +"},
     {"XADD $k 0-* f $v", "XADD $k 0-* f $v", "XADD $k 0-* f $v", "XADD $k 0-* f $v", "XLEN $k", "XDEL $k $i", "XTRIM $k MAXLEN $n",
      "XGROUP CREATE $k g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 1 STREAMS $k >", "XREADGROUP GROUP g c COUNT 1 STREAMS $k >",
      "XACK $k g $i"}},
    {{"BITCOUNT $k"},
     {"SETBIT $k $n 1", "SETBIT $k $n 1", "SETBIT $k $n 0", "GETBIT $k $n", "BITOP OR $k $k $o", "BITOP XOR $k $k $o"}},
    {{"PFCOUNT $k"},
     {"PFADD $k $m", "PFADD $k $m", "PFADD $k $m $m", "PFCOUNT $k $o", "PFMERGE $k $o"}},
    {{"GET $k", "HGETALL $k", "LRANGE $k 0 -1", "SMEMBERS $k", "ZRANGE $k 0 -1 WITHSCORES"},
     {"SET $k $v", "SET $k $v NX", "INCR $k", "MGET $k $o", "MSET $k $v $o $v", "HSET $k $m $v", "HINCRBY $k $m $n", "RPUSH $k ... $m", "LPOP $k",
      "RPOPLPUSH $k $o", "SADD $k ... $m", "SREM $k $m", "SUNIONSTORE $k $o", "ZADD $k ... $n $m", "DEL $k", "DEL $k"}},
};
// clang-format on

const DataType& type_of(const SharedKeys& keys) {
  return kDataTypes[keys.type % kDataTypes.size()];
}

Command filled(const char* form, const SharedKeys& keys, std::uint64_t which, std::uint64_t value,
               Rng& rng) {
  const auto fill = [&](const std::string& word) {
    if (word == "$k") return absl::StrCat(keys.name, "-", which);
    if (word == "$o") return absl::StrCat(keys.name, "-", 1 - which);
    if (word == "$v") return absl::StrCat(value);
    if (word == "$n") return absl::StrCat(rng.between(1, 9));
    if (word == "$t") return absl::StrCat(rng.between(20, 400));
    if (word == "$m") return absl::StrCat("m", rng.below(10));
    if (word == "$i") return absl::StrCat("0-", rng.between(1, 4));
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

}  // namespace

Command make_command(const SharedKeys& keys, std::uint64_t choice, std::uint64_t value) {
  Rng rng(choice);
  const DataType& type = type_of(keys);
  const std::uint64_t share = rng.below(10);
  const std::vector<const char*>& forms = share < 2   ? kOfAnyType
                                          : share < 4 ? type.shows
                                                      : type.forms;
  const char* form = forms[rng.below(forms.size())];
  const std::uint64_t which = rng.below(2);
  return filled(form, keys, which, value, rng);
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

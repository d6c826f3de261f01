// Each command costs what Redis' manual says, whatever the size and history of its key and of the
// database. Counts of reads and bytes are compared between databases, never times.
#include "node/redis/testing/costs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <new>
#include <set>

#include "absl/base/config.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/redis/exec.h"
#include "node/redis/scripts.h"
#include "node/redis/testing/multi_key.h"

// Sanitizers need their own.
#if !defined(ABSL_HAVE_ADDRESS_SANITIZER) && !defined(ABSL_HAVE_THREAD_SANITIZER)
[[gnu::noinline]] void* operator new(std::size_t bytes) {
  kv::redis::bytes_allocated += bytes;
  void* const memory = std::malloc(std::max<std::size_t>(bytes, 1));
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }
#endif

namespace kv::redis::costs_test {
namespace {

// ---- Known exceptions. One that is no longer needed fails the test, too. ------------------------

// Cases that read or write all of their key, because of the stored form (docs/redis.md): each
// element is stored under its key's name, and a consumer group has no count for each consumer.
constexpr char kGrowByDesign[] =
    "RENAME spare there;RENAMENX spare there;XINFO CONSUMERS stream g;XPENDING stream g;";

// ---- Cases --------------------------------------------------------------------------------------

enum class Class {
  kFlat,    // O(1) or O(log n), plus the few elements that it names or returns
  kPaged,   // the same, but the constant is that of a page, which a small key does not fill
  kLinear,  // O(n) or O(n log n)
};

// Keys that grow: string, hash, list, set, zset, geo, stream (with the group g, in which every
// entry is pending), log (a stream), spare and pool (sets), and the number of keys other:*.
// All collections have the elements 1 to 5.
// `before` and `after` are not counted; they leave the keys as they were. Lines end with ";".
struct Case {
  const char* line;
  const char* before = "";
  const char* after = "DEL new tmp";
  const char* row = nullptr;  // of the command table; null: the first word
};

const std::vector<Case>& flat_cases() {
  static const std::vector<Case> cases = {
      // Keys
      {"EXISTS hash list set zset stream"},
      {"TOUCH hash list"},
      {"TYPE zset"},
      {"TYPE string"},
      {"DEL new", "SET new v"},
      {"UNLINK new", "SET new v"},
      {"EXPIRE hash 100", "", "PERSIST hash"},
      {"PEXPIRE list 100000", "", "PERSIST list"},
      {"EXPIREAT set 2000", "", "PERSIST set"},
      {"PEXPIREAT zset 2000000", "", "PERSIST zset"},
      {"PERSIST hash", "EXPIRE hash 100"},
      {"TTL hash"},
      {"PTTL list"},
      {"EXPIRETIME set"},
      {"PEXPIRETIME stream"},
      {"RENAME spare there", "", "RENAME there spare"},
      {"RENAMENX spare there", "", "RENAME there spare"},
      {.line = "digest hash", .row = "WATCH"},
      {"DBSIZE", "DBSIZE"},
      {"KEYS li*t"},
      {"SCAN 0 MATCH li*"},
      // Strings
      {"SET word v"},
      {"SET new v EX 100"},
      {"SETNX new v"},
      {"SETEX new 100 v"},
      {"PSETEX new 100000 v"},
      {"GET word"},
      {"GETSET word v"},
      {"GETDEL new", "SET new v"},
      {"DELEX new IFEQ v", "SET new v"},
      {"DELIFEQ new v", "SET new v"},
      {"DIGEST word"},
      {"GETEX new EX 100", "SET new v"},
      {"MGET word number"},
      {"MSET word v new v"},
      {"MSETNX new v tmp v"},
      {"INCR number"},
      {"DECR number"},
      {"INCRBY number 2"},
      {"DECRBY number 2"},
      {"INCRBYFLOAT new 0.5"},
      {"PFADD new a", "PFADD new b"},
      {"PFCOUNT new", "PFADD new a"},
      {"PFMERGE tmp new", "PFADD new a"},
      // Hashes
      {"HSET hash 1 v x v", "", "HDEL hash x"},
      {"HMSET hash 1 v 2 v"},
      {"HSETNX hash x v", "", "HDEL hash x"},
      {"HDEL hash x", "HSET hash x v"},
      {"HGET hash 1"},
      {"HMGET hash 1 x"},
      {"HEXISTS hash 1"},
      {"HSTRLEN hash 1"},
      {"HLEN hash"},
      {"HEXPIRE hash 100 FIELDS 1 1", "", "HSET hash 1 v"},
      {"HPEXPIRE hash 100 FIELDS 1 1", "", "HSET hash 1 v"},
      {"HEXPIREAT hash 2000 FIELDS 1 1", "", "HSET hash 1 v"},
      {"HPEXPIREAT hash 2000000 FIELDS 1 1", "", "HSET hash 1 v"},
      {"HTTL hash FIELDS 1 1"},
      {"HPTTL hash FIELDS 1 1"},
      {"HEXPIRETIME hash FIELDS 1 1"},
      {"HPEXPIRETIME hash FIELDS 1 1"},
      {"HPERSIST hash FIELDS 1 1", "HEXPIRE hash 100 FIELDS 1 1"},
      {"HGETEX hash EX 100 FIELDS 1 1", "", "HSET hash 1 v"},
      {"HSETEX hash EX 100 FIELDS 1 x v", "", "HDEL hash x"},
      {"HGETDEL hash FIELDS 1 x", "HSET hash x v"},
      {"HRANDFIELD hash 2 WITHVALUES"},
      {"HINCRBY hash x 1", "", "HDEL hash x"},
      {"HINCRBYFLOAT hash x 0.5", "", "HDEL hash x"},
      // Lists
      {"LPUSH list x", "", "LPOP list"},
      {"RPUSH list x", "", "RPOP list"},
      {"LPUSHX list x", "", "LPOP list"},
      {"RPUSHX list x", "", "RPOP list"},
      {"LPOP list", "LPUSH list x"},
      {"RPOP list", "RPUSH list x"},
      {"BLPOP list 0", "LPUSH list x"},
      {"BRPOP list 0", "RPUSH list x"},
      {"LMPOP 1 list LEFT", "LPUSH list x"},
      {"BLMPOP 0 1 list LEFT", "LPUSH list x"},
      {"LMOVE list new LEFT LEFT", "LPUSH list x"},
      {"BLMOVE list new LEFT LEFT 0", "LPUSH list x"},
      {"RPOPLPUSH list new", "RPUSH list x"},
      {"BRPOPLPUSH list new 0", "RPUSH list x"},
      {"LLEN list"},
      {"LINDEX list -1"},
      {"LSET list 0 1"},
      {"LRANGE list -3 -1"},
      {"LTRIM list 1 -1", "LPUSH list x"},
      {"LPOS list x MAXLEN 3"},
      {"LREM list -1 x", "RPUSH list x"},
      {"LINSERT list BEFORE 1 x", "", "LPOP list"},
      // Sets
      {"SADD set x", "", "SREM set x"},
      {"SREM set x", "SADD set x"},
      {"SISMEMBER set 1"},
      {"SMISMEMBER set 1 x"},
      {"SCARD set"},
      {"SRANDMEMBER set 2"},
      {"SPOP pool", "SADD pool x"},
      {"SMOVE set new x", "SADD set x"},
      // Sorted sets
      {"ZADD zset 3 x", "", "ZREM zset x"},
      {"ZINCRBY zset 3 x", "", "ZREM zset x"},
      {"ZREM zset x", "ZADD zset 3 x"},
      {"ZCARD zset"},
      {"ZSCORE zset 1"},
      {"ZMSCORE zset 1 x"},
      {"ZRANK zset 5"},
      {"ZREVRANK zset 1"},
      {"ZCOUNT zset -inf +inf"},
      {"ZLEXCOUNT zset - +"},
      {"ZRANGE zset -3 -1"},
      {"ZREVRANGE zset 0 2"},
      {"ZRANGEBYSCORE zset -inf +inf LIMIT 1 2"},
      {"ZREVRANGEBYSCORE zset +inf -inf LIMIT 1 2"},
      {"ZRANGEBYLEX zset - + LIMIT 1 2"},
      {"ZREVRANGEBYLEX zset + - LIMIT 1 2"},
      {"ZRANGESTORE new zset 0 2"},
      {"ZRANDMEMBER zset 2"},
      {"ZREMRANGEBYRANK zset 0 0", "ZADD zset -1 x"},
      {"ZREMRANGEBYSCORE zset -inf -1", "ZADD zset -1 x"},
      {"ZREMRANGEBYLEX zset - [0", "ZADD zset -1 0"},
      {"ZPOPMIN zset", "ZADD zset -1 x"},
      {"ZPOPMAX zset", "ZADD zset inf x"},
      {"BZPOPMIN zset 0", "ZADD zset -1 x"},
      {"BZPOPMAX zset 0", "ZADD zset inf x"},
      {"ZMPOP 1 zset MIN", "ZADD zset -1 x"},
      {"BZMPOP 0 1 zset MIN", "ZADD zset -1 x"},
      {"GEOADD geo 1 1 x", "", "ZREM geo x"},
      {"GEODIST geo 1 2"},
      {"GEOHASH geo 1"},
      {"GEOPOS geo 1"},
      {"GEOSEARCH geo FROMMEMBER 1 BYRADIUS 1 m"},
      {"GEOSEARCHSTORE new geo FROMMEMBER 1 BYRADIUS 1 m"},
      {"GEORADIUS geo 0.1 0 1 km"},
      {"GEORADIUS_RO geo 0.1 0 1 km"},
      {"GEORADIUSBYMEMBER geo 1 1 m"},
      {"GEORADIUSBYMEMBER_RO geo 1 1 m"},
      // Streams
      {"XLEN stream"},
      {"XRANGE stream - + COUNT 2"},
      {"XREAD COUNT 2 STREAMS stream 0"},
      {"XPENDING stream g - + 2"},
      {"XPENDING stream g"},
      {"XINFO GROUPS stream"},
      {"XINFO CONSUMERS stream g"},
      {"XCLAIM stream g c 0 9000-1"},
      {"XGROUP CREATE stream h $", "", "XGROUP DESTROY stream h"},
      {"XACK stream h 9000-1",
       "XGROUP CREATE stream h 0;XREADGROUP GROUP h c COUNT 1 STREAMS stream >",
       "XGROUP DESTROY stream h"},
      {"XREADGROUP GROUP h c COUNT 2 STREAMS stream >", "XGROUP CREATE stream h 0",
       "XGROUP DESTROY stream h"},
      {"XADD stream 9001-1 f v", "", "XDEL stream 9001-1;XSETID stream 9001-0"},
      {"XADD stream MAXLEN ~ 10000 9001-1 f v", "", "XDEL stream 9001-1;XSETID stream 9001-0"},
      {"XDEL stream 9001-1", "XADD stream 9001-1 f v", "XSETID stream 9001-0"},
      {"XTRIM log MINID 9000-2"},
      {"XTRIM log MINID 9000-3"},
  };
  return cases;
}

const std::vector<Case>& paged_cases() {
  static const std::vector<Case> cases = {
      {"STRLEN string"},
      {"APPEND string x"},
      {"GETRANGE string 1 3"},
      {"SUBSTR string 1 3"},
      {"SETRANGE string 1 abc"},
      {"GETBIT string 9"},
      {"SETBIT string 9 1", "SETBIT string 9 0"},
      {"BITFIELD string INCRBY u8 8 1"},
      {"BITFIELD_RO string GET u8 8"},
      {"HSCAN hash 0"},
      {"SSCAN set 0"},
      {"ZSCAN zset 0"},
      {"RANDOMKEY", "DBSIZE"},
      {"DBSIZE", "DBSIZE;SET other:2 v"},
      {"XREVRANGE stream + - COUNT 2"},
      {"XSETID stream 9001-0"},
      {"XINFO STREAM stream"},
      {"XAUTOCLAIM stream g c 0 0 COUNT 2"},
      // By the size of the smallest key.
      {"SINTER set few"},
      {"SINTERCARD 2 set few"},
      {"SINTERSTORE new set few"},
      {"ZINTER 2 zset few"},
      {"ZINTERCARD 3 zset set few"},
      {"ZINTERSTORE new 2 zset few"},
  };
  return cases;
}

const std::vector<Case>& linear_cases() {
  static const std::vector<Case> cases = {
      {"DEL copy1", "COPY set copy1"},
      {"COPY hash copy2 REPLACE"},
      {"DUMP zset"},
      {"SORT list LIMIT 0 1"},
      {"SORT_RO set"},
      {"GET string"},
      {"BITCOUNT string"},
      {"BITPOS string 1"},
      {"BITOP NOT new string"},
      {"LCS string word LEN"},
      {"HGETALL hash"},
      {"HKEYS hash"},
      {"HVALS hash"},
      {"LRANGE list 0 -1"},
      {"LPOS list x"},
      {"SMEMBERS set"},
      {"SUNION set few"},
      {"SDIFF set few"},
      {"SUNIONSTORE copy3 set few"},
      {"SDIFFSTORE new few set"},
      {"ZUNION 2 zset few"},
      {"ZDIFF 2 zset few"},
      {"ZUNIONSTORE copy4 2 zset few"},
      {"ZDIFFSTORE new 2 few zset"},
      {"XRANGE stream - +"},
      {"KEYS *"},
  };
  return cases;
}

// Paged, and the last: it leaves nothing to measure.
const Case kFlushCase{"FLUSHDB"};

// Rows without a case, and why.
const std::map<std::string, std::vector<std::string>>& unmeasured() {
  static const std::map<std::string, std::vector<std::string>> rows = {
      {"uses no key",
       absl::StrSplit("ACL AUTH CLIENT COMMAND CONFIG DISCARD ECHO FUNCTION HELLO MULTI PING "
                      "PSUBSCRIBE PUBLISH PUBSUB PUNSUBSCRIBE QUIT READONLY READWRITE RESET SCRIPT "
                      "ROLE SELECT SENTINEL SUBSCRIBE TIME UNSUBSCRIBE UNWATCH WAIT WAITAOF",
                      ' ')},
      {"costs what the commands in it cost",
       {"EVAL", "EVALSHA", "EVALSHA_RO", "EVAL_RO", "EXEC", "FCALL", "FCALL_RO", kEval, kExec}},
      {"is DBSIZE or FLUSHDB of each database", {"INFO", "FLUSHALL"}},
      {"is COPY and DEL, across databases", {"MOVE"}},
      {"is about the node", {"ASKING", "CLUSTER", "LATENCY", "MODULE", "MONITOR", "SLOWLOG"}},
      {"is about shard channels", {"SPUBLISH", "SSUBSCRIBE", "SUNSUBSCRIBE"}},
      {"reads the size and one page, by commands that have a case", {"MEMORY", "OBJECT"}},
      {"costs what its arguments hold", {"RESTORE", kRestore}},
      {"is DEL, LPUSH, RPUSH or ZADD", {kEvict, kPutBackLeft, kPutBackRight, kPutBackScored}},
      {"reads a bounded number of leaves", {kCountBytes}},
      {"is a GET of a strict key", {"FENCE"}},
      {"reads only memory", {kShareCursor}},
      {"is about clocks", {kConfirmed, kCountOnDisk, kReadClock}},
      {"is a step of a command that has a case",
       {kChangeGroup, kCountKeys, kDescribeStream, kDigest, kDump, kFill, kFindGroup, kFindPlaces,
        kFlush, kFreeReserved, kJoinHyperLogLog, kLastStreamId, kListKeys, kReadGroup,
        kReadHyperLogLog, kReadStream, kRemoveReserved, kReplaceList, kReserve}}};
  return rows;
}

// ---- Measuring ----------------------------------------------------------------------------------

constexpr int kSmall = 5;
constexpr int kMedium = 200;
constexpr int kLarge = 4 * kMedium;
constexpr int kChurn = 2000;

using Names = std::set<std::string>;

Names names_in(const std::string& text, char separator = ' ') {
  return absl::StrSplit(text, separator, absl::SkipEmpty());
}

std::string row_of(const Case& each) {
  const std::string line = each.line;
  return each.row != nullptr ? each.row : line.substr(0, line.find(' '));
}

void run_lines(Database& db, const std::string& lines) {
  for (const auto line : absl::StrSplit(lines, ';', absl::SkipEmpty())) {
    const Args args = absl::StrSplit(line, ' ');
    const RedisReply reply = run_any(db, args);
    EXPECT_FALSE(reply.is_error()) << line << ": " << reply.text;
  }
}

// For each number in [1, count]: `before`, the number, `after`.
std::string each_of(int count, const std::string& before, const std::string& after = "") {
  std::string text;
  for (int i = 1; i <= count; ++i) absl::StrAppend(&text, before, i, after);
  return text;
}

// The collections exist throughout.
void churn(Database& db) {
  const std::string members = each_of(kChurn, " gone");
  run_lines(db, absl::StrCat("HSET hash", each_of(kChurn, " gone", " v"), ";HDEL hash", members));
  run_lines(db, absl::StrCat("SADD set", members, ";SREM set", members));
  run_lines(db, absl::StrCat("ZADD zset", each_of(kChurn, " 0 gone"), ";ZREM zset", members));
  run_lines(db, absl::StrCat("LPUSH list", members, ";LPOP list ", kChurn));
}

void fill(Database& db, int size, bool is_churned = false) {
  db.bucket().layout = BucketLayout::kSingle;
  const std::string members = each_of(size, " ");
  run_lines(db, absl::StrCat("SET word v;SET number 1;SADD few 1 2 x;SET string ",
                             std::string(static_cast<std::size_t>(size) * 100, 's'), ";HSET hash",
                             each_of(size, " ", " v"), ";RPUSH list", members, ";SADD set", members,
                             ";SADD spare", members, ";SADD pool", members, ";MSET",
                             each_of(size, " other:", " v")));
  std::string scores = "ZADD zset";
  std::string places = "GEOADD geo";
  for (int i = 1; i <= size; ++i) {
    absl::StrAppend(&scores, " ", i, " ", i);
    absl::StrAppend(&places, " ", i / 10.0, " 0 ", i);
  }
  run_lines(db, absl::StrCat(scores, ";", places, ";XGROUP CREATE stream g 0 MKSTREAM"));
  if (is_churned) {
    churn(db);
    run_lines(db, each_of(kChurn, "XADD stream 1-", " f v;") + "XTRIM stream MAXLEN 0");
  }
  run_lines(db, each_of(size, "XADD stream 9000-", " f v;") +
                    "COPY stream log;XREADGROUP GROUP g c STREAMS stream >;XSETID stream 9001-0");
}

// `is_warm`: it has run once before.
Costs measure(Database& db, const Case& each, bool is_warm) {
  Costs costs;
  for (int run = is_warm ? 0 : 1; run < 2; ++run) {
    run_lines(db, each.before);
    db.take_costs();
    db.begin_turn();
    run_lines(db, each.line);
    costs = db.take_costs();
    run_lines(db, each.after);
  }
  return costs;
}

// What is more than `times` that of `base`, beyond a few elements' worth; empty: nothing.
std::string excess(const Costs& costs, const Costs& base, double times) {
  struct Measure {
    const char* name;
    std::size_t Costs::*count;
    double slack;
  };
  constexpr std::array<Measure, 6> kMeasures = {{{"gets", &Costs::gets, 4},
                                                 {"scans", &Costs::scans, 2},
                                                 {"entries", &Costs::entries, 16},
                                                 {"bytes read", &Costs::bytes_read, 2048},
                                                 {"bytes written", &Costs::bytes_written, 256},
                                                 {"allocated", &Costs::bytes_allocated, 8192}}};
  std::string text;
  for (const Measure& each : kMeasures) {
    const double most = static_cast<double>(base.*each.count) * times + each.slack;
    if (static_cast<double>(costs.*each.count) > most)
      absl::StrAppend(&text, " ", each.name, " ", base.*each.count, " -> ", costs.*each.count, ";");
  }
  return text;
}

using Findings = std::map<std::string, std::string>;  // by row or line

void expect_exactly(const Findings& found, const Names& known, const char* what) {
  for (const auto& [row, details] : found)
    EXPECT_TRUE(known.contains(row)) << row << " " << what << ":" << details;
  // Sanitizer builds count no allocations, which are the only sign of some known costs.
  if (bytes_allocated == 0) return;
  for (const std::string& row : known)
    EXPECT_TRUE(found.contains(row)) << row << " no longer " << what << ": remove its exception";
}

TEST(CommandCosts, EveryRowHasACaseOrAReason) {
  Names covered{row_of(kFlushCase)};
  for (const auto* cases : {&flat_cases(), &paged_cases(), &linear_cases()})
    for (const Case& each : *cases) covered.insert(row_of(each));
  for (const auto& [reason, rows] : unmeasured())
    for (const std::string& row : rows) EXPECT_TRUE(covered.insert(row).second) << row;
  for (const Command& command : all_commands())
    EXPECT_EQ(covered.erase(std::string(command.name)), 1U) << command.name << " needs a case";
  EXPECT_EQ(absl::StrJoin(covered, " "), "") << "are not in the table";
}

TEST(CommandCosts, AreThoseOfRedisManual) {
  Database small;
  Database medium;
  Database large;
  Database churned;
  fill(small, kSmall);
  fill(medium, kMedium);
  fill(large, kLarge);
  fill(churned, kSmall, true);
  const Names read_key_ranges = names_in("DBSIZE FLUSHDB KEYS RANDOMKEY SCAN");
  Findings grow;
  Findings scan;
  const auto check = [&](const Case& each, Class kind) {
    const std::string row = row_of(each);
    const auto note_growth = [&](const char* where, const std::string& what) {
      if (!what.empty()) absl::StrAppend(&grow[each.line], where, what);
    };
    // What trims or flushes cannot be undone.
    const bool is_warm = row != "XTRIM" && row != "FLUSHDB";
    const Costs of_small = measure(small, each, is_warm);
    const Costs of_churned = measure(churned, each, is_warm);
    note_growth(" churned:", excess(of_churned, of_small, 1.5));
    // The engine in memory has no tombstones: RocksDB's would be skipped by a scan.
    if (!read_key_ranges.contains(row) && of_churned.scans > 0)
      absl::StrAppend(&scan[row], " ", each.line, ";");
    const bool is_linear = kind == Class::kLinear;
    const Costs base =
        kind == Class::kFlat ? of_small : measure(medium, each, is_warm && !is_linear);
    const Costs of_large = measure(large, each, is_warm && !is_linear);
    note_growth(" large:", excess(of_large, base, is_linear ? 1.5 * kLarge / kMedium : 1.5));
  };
  for (const Case& each : flat_cases()) check(each, Class::kFlat);
  for (const Case& each : paged_cases()) check(each, Class::kPaged);
  for (const Case& each : linear_cases()) check(each, Class::kLinear);
  check(kFlushCase, Class::kPaged);
  expect_exactly(grow, names_in(kGrowByDesign, ';'), "costs more than its class allows");
  expect_exactly(scan, {}, "scans for a warm key");
}

// Its base is larger than a cached record may be at first, and it has 1,250 segments.
TEST(CommandCosts, OfPartsOfAStringDoNotGrowWithIt) {
  Database small;
  Database large;
  for (const auto& [db, kib] : {std::pair{&small, 20}, std::pair{&large, 1250}}) {
    db->run(Args{"SET", "s", std::string(static_cast<std::size_t>(kib) * 1024, 's'), "EX", "900"});
    for (int i = 0; i < kib; ++i) db->run(absl::StrCat("SETRANGE s ", i * 1024, " x"));
  }
  const std::vector<Case> cases = {{"SETBIT s 9 1", "SETBIT s 9 0"},
                                   {"SETBIT s 30000000 1", "SETBIT s 30000000 0"},
                                   {"GETBIT s 99999"},
                                   {"BITFIELD s INCRBY u16 8190 1 GET u8 0"},
                                   {"SETRANGE s 2047 ab"},
                                   {"GETRANGE s -9 -1"},
                                   {"APPEND s x"},
                                   {"STRLEN s"},
                                   {"BITCOUNT s 1000 1100"},
                                   {"BITPOS s 1 5000"},
                                   {"TYPE s"},
                                   {"EXISTS s"},
                                   {"TTL s"},
                                   {"EXPIRE s 100", "PERSIST s"},
                                   {"TTL s", "EXPIRE s 100"},
                                   {"PERSIST s", "EXPIRE s 100"},
                                   {"digest s", "APPEND s x"},
                                   {"DBSIZE", "DBSIZE;APPEND s x"}};
  for (const Case& each : cases)
    EXPECT_EQ(excess(measure(large, each, true), measure(small, each, true), 1.1), "") << each.line;
}

TEST(CommandCosts, AnApproximateLimitCostsNothingUntilEntriesGo) {
  Database db;
  run_lines(db, each_of(150, "XADD s 1-", " f v;"));
  const Costs plain = measure(db, {"XADD s * f v"}, true);
  const Costs limited = measure(db, {"XADD s MAXLEN ~ 100 * f v"}, true);
  EXPECT_EQ(limited.gets, plain.gets);
  EXPECT_EQ(limited.scans, plain.scans);
  const Costs trimming = measure(db, {"XADD s MAXLEN ~ 50 * f v"}, false);
  EXPECT_EQ(db.run("XLEN s"), "55");
  EXPECT_EQ(db.run("XRANGE s - + COUNT 1"), R"([["1-101" ["f" "v"]]])");
  EXPECT_LT(trimming.entries, 120U) << "each is read once";
}

TEST(CommandCosts, LposReadsNoMoreThanItsMaxlen) {
  Database db;
  run_lines(db, "RPUSH l" + each_of(900, " "));
  EXPECT_LT(measure(db, {"LPOS l x MAXLEN 300"}, true).gets, 320U);
  EXPECT_EQ(db.run("LPOS l 300 MAXLEN 300"), "299");
  EXPECT_EQ(db.run("LPOS l 301 MAXLEN 300"), "nil");
  EXPECT_EQ(db.run("LPOS l 601 RANK -1 MAXLEN 300"), "600");
  EXPECT_EQ(db.run("LPOS l 600 RANK -1 MAXLEN 300"), "nil");
  EXPECT_EQ(db.run("LPOS l 1 RANK -1"), "0");
}

TEST(CommandCosts, AnIntersectionThatProbesLargeKeysHasTheSameResult) {
  Database db;
  run_lines(db, absl::StrCat("SADD big", each_of(200, " "), ";ZADD zbig", each_of(200, " 0.1 "),
                             ";SADD few x 7 200;ZADD zfew 1 x 2 7 3 200;SET word v;SADD more x",
                             each_of(20, " ")));
  EXPECT_EQ(run_any(db, "SINTER big few"), R"(["200" "7"])");
  EXPECT_EQ(run_any(db, "SINTER few big more"), R"(["7"])");
  EXPECT_EQ(run_any(db, "SINTERCARD 3 big more big"), "20");
  EXPECT_EQ(run_any(db, "SINTER big none"), "[]");
  EXPECT_EQ(run_any(db, "ZINTER 3 zbig zfew big WEIGHTS 10 1 100 WITHSCORES"),
            R"(["7" "103" "200" "104"])");
  EXPECT_EQ(run_any(db, "ZINTERCARD 2 more zbig"), "20");
  EXPECT_EQ(run_any(db, "ZINTERCARD 2 none zbig"), "0");
  for (const char* line : {"SINTER none big word", "SINTER few zbig", "ZINTER 3 none zbig word"})
    EXPECT_EQ(run_any(db, line), wrong_type().text) << line;
}

}  // namespace
}  // namespace kv::redis::costs_test

// What scripts made for Redis 7 find here: each answer below is the one that Redis 7.0 gives.
#include "node/runtime/lua51/redis_script.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <memory>
#include <stdexcept>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/testing/say.h"
#include "node/runtime/lua51/interpreter.h"
#include "node/runtime/lua51/script_log.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts::redis_script_test {
namespace {

using redis::say;
using testing::HasSubstr;
using testing::MatchesRegex;
using testing::StartsWith;

// A script that sees GET, SET, HGETALL and BAD.
class RedisScript : public testing::Test {
 protected:
  std::string run(const std::string& source, const redis::Args& arguments = {}) {
    const auto call = [this](const redis::Args& args) {
      if (args[0] == "SET") {
        values_[args[1]] = args[2];
        return RedisReply::ok();
      }
      if (args[0] == "HGETALL")
        return RedisReply::list(RedisReply::Kind::kMap,
                                {RedisReply::of("field"), RedisReply::of("value")});
      if (args[0] == "PUBLISH" || args[0] == "FLUSHDB") return RedisReply::of(0);
      if (args[0] != "GET") return RedisReply::error("WRONGTYPE bad");
      const auto it = values_.find(args[1]);
      return it == values_.end() ? RedisReply{} : RedisReply::of(it->second);
    };
    return say(run_within(max_ms_, source, {"key"}, arguments, call));
  }

  std::map<std::string, std::string> values_;
  std::int64_t max_ms_ = 1000;
};

// ---- Commands and answers -------------------------------------------------------------------------------------------

TEST_F(RedisScript, ReadsAndWritesThroughCommands) {
  EXPECT_EQ(run("return redis.call('set', KEYS[1], ARGV[1])", {"v"}), "OK");
  EXPECT_EQ(run("return redis.call('GET', KEYS[1])"), "\"v\"");
  EXPECT_EQ(run("return redis.call('GET', 'other')"), "nil");
  EXPECT_EQ(run("return redis.call('GET', 'other') == false"), "1");
}

TEST_F(RedisScript, WritesNumbersAsRedisDoes) {
  EXPECT_EQ(run("return 'w:' .. 10 / 2 .. ' ' .. 2^53 .. ' ' .. 1.5"),
            "\"w:5 9.007199254741e+15 1.5\"");
  run("redis.call('SET', 'a', 10 / 2) redis.call('SET', 'b', 1e15) redis.call('SET', 'c', 0.1)");
  EXPECT_EQ(values_["a"] + " " + values_["b"] + " " + values_["c"],
            "5 1000000000000000 0.10000000000000001");
  run("redis.call('SET', 'a', -tonumber('0')) redis.call('SET', 'b', 1 - 2^53) "
      "redis.call('SET', 'c', 1e17)");
  EXPECT_EQ(values_["a"] + " " + values_["b"] + " " + values_["c"], "-0 -9007199254740991 1e+17");
  EXPECT_EQ(run("return {ARGV[1] - '1', 2 * ARGV[1], ARGV[1] % 4, -ARGV[1], ARGV[1] / 3}", {"10"}),
            "[9 20 2 -10 3]");
}

TEST_F(RedisScript, AnswersAsRedisDoes) {
  EXPECT_EQ(run("return {3.99, -3.99, 1 / 0}"), "[3 -3 -9223372036854775808]");
  EXPECT_EQ(run("return {1, 'two', {3}, nil, 5}"), "[1 \"two\" [3]]");
  EXPECT_EQ(run("return true"), "1");
  EXPECT_EQ(run("return false"), "nil");
  EXPECT_EQ(run("return redis.status_reply('FINE')"), "FINE");
  EXPECT_EQ(run("return redis.error_reply('no')"), "ERR no");
  EXPECT_EQ(run("return redis.error_reply('-MY own')"), "MY own");
  EXPECT_EQ(run("return {err = 'bare\\r\\nlines'}"), "bare  lines");
  EXPECT_EQ(run("return redis.error_reply()"), "ERR wrong number or type of arguments");
  EXPECT_THAT(run("local t = {} t[1] = t return t"), HasSubstr("ERR reached lua stack limit"));
}

TEST_F(RedisScript, SeesAnswersOfTheThirdProtocolIfItWants) {
  EXPECT_EQ(run("return redis.call('HGETALL', 'h')"), "[\"field\" \"value\"]");
  EXPECT_EQ(run("redis.setresp(3) return redis.call('HGETALL', 'h').map.field"), "\"value\"");
  EXPECT_EQ(run("redis.setresp(3) return redis.call('GET', 'other') == nil"), "1");
  EXPECT_EQ(run("redis.setresp(3) return {false, true, {map = {a = false}}}"), "[0 1 [\"a\" 0]]");
  EXPECT_EQ(run("redis.setresp(3) return nil"), "nil");
  EXPECT_EQ(run("return {{verbatim_string = {format = 'txt', string = 'abc'}}, 5}"), "[\"abc\" 5]");
}

// ---- Errors: programs compare them ----------------------------------------------------------------------------------

TEST_F(RedisScript, AnErrorOfACommandEndsItUnlessItIsCaught) {
  EXPECT_EQ(run("\nredis.call('BAD') return 1"),
            "WRONGTYPE bad script: 84f8c794cfd3bc550e19a8095a4c946eeafb5fde, on @user_script:2.");
  EXPECT_EQ(run("return redis.pcall('BAD')"), "WRONGTYPE bad");
  EXPECT_EQ(run("return redis.pcall('BAD').err"), "\"WRONGTYPE bad\"");
  EXPECT_EQ(run("local ok, why = pcall(redis.call, 'BAD') return {tostring(ok), why}"),
            "[\"false\" \"WRONGTYPE bad\"]");
}

TEST_F(RedisScript, ItsTimeIsLookedAtForEachLongText) {
  max_ms_ = 100;
  const std::clock_t begin = std::clock();
  EXPECT_THAT(run("local s = ('x'):rep(4e6) while true do local x = s:reverse() end"),
              HasSubstr("it takes longer"));
  EXPECT_LT(std::clock() - begin, CLOCKS_PER_SEC / 2);
}

TEST_F(RedisScript, ItsTimeIsLookedAtForEachCommandAboutAllKeys) {
  int calls = 0;
  const auto slow = [&](const redis::Args&) {
    ++calls;
    for (const std::clock_t end = std::clock() + CLOCKS_PER_SEC / 50; std::clock() < end;) {
    }
    return RedisReply::of(1);
  };
  run_within(50, "while true do redis.call('DBSIZE') end", {}, {}, slow);
  EXPECT_LE(calls, 4);
}

TEST_F(RedisScript, EndsWhenACommandIsPutOff) {
  int calls = 0;
  const auto put_off = [&](const redis::Args&) {
    ++calls;
    return failed(RedisFailure::kRefused, "TRYAGAIN later");
  };
  run_within(100,
             "repeat local ok, r = pcall(redis.pcall, 'GET', 'a') until ok and not r.err return 1",
             {}, {}, put_off);
  EXPECT_EQ(calls, 1);
}

TEST_F(RedisScript, WhatItRaisesIsItsAnswer) {
  EXPECT_THAT(run("error('boom')"), StartsWith("ERR user_script:1: boom script: 82903a0434f1503e1"
                                               "52f89c03c9acd881a0e8150, on @user_script:1."));
  EXPECT_THAT(run("error({err = 'MY boom'})"), StartsWith("MY boom script: "));
  EXPECT_THAT(run("error({})"), StartsWith("ERR the script has raised a table without a text"));
  EXPECT_THAT(run("return x"), StartsWith("ERR user_script:1: Script attempted to access "
                                          "nonexistent global variable 'x' script: "));
  EXPECT_THAT(run("x = 1"),
              StartsWith("ERR user_script:1: Attempt to modify a readonly table script: "));
  EXPECT_THAT(run("local t return t.x"),
              StartsWith("ERR user_script:1: attempt to index local 't' (a nil value) script: "));
  EXPECT_THAT(run("table.insert({1}, 1, 2, 3)"),
              StartsWith("ERR user_script:1: wrong number of arguments to 'insert' script: "));
  EXPECT_THAT(run("local t = {5, 'a', 1} table.sort(t)"),
              MatchesRegex("ERR attempt to compare string with number script: [0-9a-f]+, on "
                           "@user_script:1."));
  EXPECT_THAT(run("return redis.call()"),
              StartsWith("ERR Please specify at least one argument for this redis lib call"));
  EXPECT_THAT(
      run("return redis.call('SET', 'a', true)"),
      StartsWith("ERR Lua redis lib command arguments must be strings or integers script: "));
}

TEST_F(RedisScript, WhatIsNoScriptIsAnError) {
  constexpr char kWhy[] =
      "ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'";
  EXPECT_EQ(run("return ("), kWhy);
  EXPECT_EQ(say(check_redis_script("return (")), kWhy);
  EXPECT_EQ(say(check_redis_script("return x")), "nil");
  EXPECT_THAT(run("\x1bLuaQ"), StartsWith("ERR Error compiling script"));
  EXPECT_EQ(run("return loadstring('\\27LuaQ')"), "nil");
}

TEST_F(RedisScript, TheFirstLineMaySayWhatItDoes) {
  EXPECT_EQ(run("#!lua\nreturn 1"), "1");
  EXPECT_THAT(run("#!lua flags=no-writes,no-cluster\nreturn redis.call('set', 'a', 1)"),
              StartsWith("ERR Write commands are not allowed from read-only scripts. script: "));
  for (const char* call : {"'flushdb'", "'publish', 'a', 'b'"})
    EXPECT_THAT(run(absl::StrCat("#!lua flags=no-writes\nreturn redis.call(", call, ")")),
                StartsWith("ERR Write commands are not allowed from read-only scripts. script: "));
  EXPECT_EQ(run("#!lua flags=\nreturn 1"), "1");
  EXPECT_EQ(run("#!lua flags=foo\nreturn 1"), "ERR Unexpected flag in script shebang: foo");
  EXPECT_EQ(run("#!js\nreturn 1"), "ERR Unexpected engine in script shebang: #!js");
  EXPECT_EQ(run("#!lua x=1\nreturn 1"), "ERR Unknown lua shebang option: x=1");
}

// ---- The library ----------------------------------------------------------------------------------------------------

TEST_F(RedisScript, FindsPatterns) {
  EXPECT_EQ(run("return {string.find('a12b', '%d+')}"), "[2 3]");
  EXPECT_EQ(run("return {('key = value'):match('^(%w+)%s*=%s*(%w+)$')}"), "[\"key\" \"value\"]");
  EXPECT_EQ(run("return {('hello'):gsub('l', {l = 'L'})}"), "[\"heLLo\" 2]");
  EXPECT_EQ(run("return {('abc'):gsub('%w', '%0%0', 2)}"), "[\"aabbc\" 2]");
  EXPECT_EQ(run("return {('abc'):gsub('', '-')}"), "[\"-a-b-c-\" 4]");
  EXPECT_EQ(run("return {('a,b,,c'):gsub('([^,]*),', function(x) return x:upper() .. ';' end)}"),
            "[\"A;B;;c\" 3]");
  EXPECT_EQ(run("local t = {} for k, v in ('a=1, b=2'):gmatch('(%w+)=(%w+)') do t[#t + 1] = k .. v "
                "end return t"),
            "[\"a1\" \"b2\"]");
  EXPECT_EQ(run("return {('x(a(b)c)y'):match('%b()'), ('THE (quick) fox'):find('%f[%a]%a+%f[%A]', "
                "5), ('aXbX'):match('(.-)X()')}"),
            "[\"(a(b)c)\" 6 \"a\" 3]");
  EXPECT_EQ(run("return {('a.b'):find('.', 2, true), (' x '):match('^%s*(.-)%s*$')}"), "[2 \"x\"]");
  EXPECT_EQ(run("return {('abab'):match('(ab)%1'), ('a-]b'):match('[]%-]+'), ('\\0a'):find('%z')}"),
            "[\"ab\" \"-]\" 1 1]");
  for (const auto& [pattern, why] :
       {std::pair("%", "malformed pattern (ends with '%')"),
        std::pair("[a", "malformed pattern (missing ']')"), std::pair("(a", "unfinished capture"),
        std::pair("a)", "invalid pattern capture"), std::pair("%1", "invalid capture index"),
        std::pair("%f", "missing '[' after '%f' in pattern")})
    EXPECT_THAT(run("return ('a'):match(ARGV[1])", {pattern}), HasSubstr(why)) << pattern;
}

TEST_F(RedisScript, KnowsLua51) {
  EXPECT_EQ(run("return {unpack({1, 2, 3}, 2)}"), "[2 3]");
  EXPECT_EQ(run("return select('#', unpack({1, 2, 3}, -2^31, -2^31 + 2))"), "3");
  EXPECT_EQ(run("return {table.maxn({1, 2, [9] = 3}), table.getn({1, 2}), next({}) == nil}"),
            "[9 2 1]");
  EXPECT_EQ(run("local t = setmetatable({}, {__index = function(_, k) return k .. '!' end}) return "
                "t.a"),
            "\"a!\"");
  EXPECT_EQ(run("return loadstring('return 5')()"), "5");
  EXPECT_EQ(
      run("local t = {1, 2, 3} table.insert(t, 2, 9) table.insert(t, 8) table.insert(t, 7, 5) "
          "return {table.remove(t, 1), table.remove(t), t[1], t[2], t[3], t[4] or 0, t[7], "
          "table.remove({}) or 0, table.remove(t, 99) or 0}"),
      "[1 8 9 2 3 0 5 0 0]");
  EXPECT_EQ(run("local n = 0 table.foreach({1, a = 2}, function(k, v) n = n + v end) return {n, "
                "table.foreachi({5, 6}, function(i, v) if i == 2 then return v end end)}"),
            "[3 6]");
  EXPECT_EQ(run("local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return t"),
            "[3 2 1]");
  EXPECT_EQ(
      run("local _, why = xpcall(function() error('a') end, function(e) return 'h:' .. e end) "
          "return why"),
      "\"h:user_script:1: a\"");
  EXPECT_EQ(run("return ('%5.1f|%d|%s'):format(2.25, 7.9, 'x') .. ('ab'):rep(2) .. ('x'):rep(-1)"),
            "\"  2.2|7|xabab\"");
}

TEST_F(RedisScript, OneSeedLeadsToTheNumbersOfRedis) {
  EXPECT_EQ(
      run("math.randomseed(3) return {'' .. math.random(), math.random(10), math.random(5, 6)}"),
      "[\"0.78323496216127\" 9 5]");
  EXPECT_NE(run("return math.random(1e9)"), run("return math.random(1e9)"));
}

TEST_F(RedisScript, FunctionsOfRedis) {
  EXPECT_EQ(run("return redis.sha1hex('')"), "\"da39a3ee5e6b4b0d3255bfef95601890afd80709\"");
  EXPECT_EQ(run("return {redis.replicate_commands(), redis.LOG_WARNING, redis.REPL_ALL}"),
            "[1 3 3]");
  EXPECT_EQ(run("return redis.log(redis.LOG_DEBUG, 'x')"), "nil");
  EXPECT_THAT(run("redis.set_repl()"),
              StartsWith("ERR redis.set_repl() requires two arguments. script: "));
  EXPECT_THAT(run("redis.log(9, 'x')"), StartsWith("ERR Invalid debug level. script: "));
}

TEST_F(RedisScript, Bits) {
  EXPECT_EQ(
      run("return {bit.band(0xff, 0x3c), bit.bor(1, 6), bit.bxor(5, 1), bit.bnot(0), "
          "bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-8, 1), bit.rol(0x12345678, 8)}"),
      "[60 7 4 -1 -2147483648 15 -4 878082066]");
  EXPECT_EQ(run("return bit.tohex(255) .. bit.tohex(-1, -4) .. bit.tobit(2^32 + 5)"),
            "\"000000ffFFFF5\"");
  EXPECT_EQ(run("return bit.tohex(1, -2147483648)"), "\"00000001\"");
}

TEST_F(RedisScript, Json) {
  EXPECT_EQ(run("return cjson.encode({1, 'x/\\n\\1', {}, 1.5, true, cjson.null})"),
            R"j("[1,"x\/\n\u0001",{},1.5,true,null]")j");
  EXPECT_EQ(
      run("return cjson.encode({[1] = 1, [3] = 3}) .. cjson.encode({a = 12345678901234567890})"),
      R"j("[1,null,3]{"a":1.2345678901235e+19}")j");
  EXPECT_EQ(run("local t = cjson.decode(ARGV[1]) return {t.a[2], t.b == cjson.null, t.c, t['1']}",
                {R"({"a": [1, 2.5], "b": null, "c": "\u00e9\ud83d\ude00", "1": 7})"}),
            "[2 1 \"\xc3\xa9\xf0\x9f\x98\x80\" 7]");
  for (const auto& [text, why] :
       {std::pair("", "Expected value but found T_END at character 1"),
        std::pair("{\"a\"}", "Expected colon but found T_OBJ_END at character 5"),
        std::pair("[1 2]", "Expected comma or array end but found T_NUMBER at character 4"),
        std::pair("1 2", "Expected the end but found T_NUMBER at character 3"),
        std::pair("\"a", "Expected value but found unexpected end of string at character 3"),
        std::pair("x", "Expected value but found invalid token at character 1")})
    EXPECT_THAT(run("return cjson.decode(ARGV[1])", {text}), HasSubstr(why)) << text;
  EXPECT_THAT(run("return cjson.encode({[50] = 1})"),
              HasSubstr("Cannot serialise table: excessively sparse array"));
  EXPECT_THAT(run("return cjson.encode(0 / 0)"),
              HasSubstr("Cannot serialise number: must not be NaN or Inf"));
  EXPECT_THAT(run("local t = {} for i = 1, 1100 do t = {t} end return cjson.encode(t)"),
              HasSubstr("Cannot serialise, excessive nesting (1001)"));
  EXPECT_THAT(run("return cjson.decode('-x')"), HasSubstr("found invalid number at character 1"));
  EXPECT_THAT(run("return cjson.decode(('['):rep(1001))"),
              HasSubstr("Found too many nested data structures (1001) at character 1001"));
}

// As hexadecimal digits.
constexpr char kHex[] =
    "local function hex(s) return (s:gsub('.', function(c) return bit.tohex(c:byte(), 2) end)) "
    "end ";

TEST_F(RedisScript, MessagePack) {
  EXPECT_EQ(
      run(std::string(kHex) + "return hex(cmsgpack.pack(127, 128, 65536, 2^53, -32, -33, -129, "
                              "1.5, 0.1, 2^63, true, cjson.null))"),
      "\"7fcc80ce00010000cf0020000000000000e0d0dfd1ff7fca3fc00000cb3fb999999999999aca5f000000"
      "c3c0\"");
  EXPECT_EQ(
      run(std::string(kHex) + "return hex(cmsgpack.pack({}, {1, 2}, {a = 1}, {1, nil, 3}, 'x'))"),
      "\"9092010281a161018201010303a178\"");
  EXPECT_EQ(run("return {cmsgpack.unpack(cmsgpack.pack(1, 'a', {2, -2^40}, ('x'):rep(40)))}"),
            "[1 \"a\" [2 -1099511627776] \"" + std::string(40, 'x') + "\"]");
  EXPECT_EQ(run("return {cmsgpack.unpack_one(cmsgpack.pack(1, 2))}"), "[1 1]");
  EXPECT_EQ(run("return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2), 5)}"), "[-1 1 2]");
  EXPECT_THAT(run("return cmsgpack.unpack('\\146\\1')"), HasSubstr("Missing bytes in input."));
  EXPECT_THAT(run("return cmsgpack.unpack('\\193')"), HasSubstr("Bad data format in input."));
}

TEST_F(RedisScript, Structs) {
  EXPECT_EQ(
      run(std::string(kHex) + "return hex(struct.pack('>I2<I2!4i4Bc0sxd', 1, 2, -3, 3, 'abc', "
                              "'z', 1.5))"),
      "\"00010200fdffffff036162637a000000000000000000f83f\"");
  EXPECT_EQ(run("return {struct.unpack('>I2si3Bc0', '\\1\\2abc\\0\\255\\255\\254\\2xyz')}"),
            "[258 \"abc\" -2 \"xy\" 13]");
  EXPECT_EQ(run("return struct.size('!8BdI')"), "20");
  EXPECT_THAT(run("return struct.unpack('I4', 'abc')"), HasSubstr("data string too short"));
  EXPECT_THAT(run("return struct.pack('I33', 1)"),
              HasSubstr("integral size 33 is larger than limit of 32"));
}

TEST_F(RedisScript, HasCoroutines) {
  EXPECT_EQ(run("local c = coroutine.create(function(a, b) local d = coroutine.yield(a + b) "
                "redis.call('SET', 'k', d) return 'end' end) "
                "local r = {coroutine.resume(c, 1, 2)} r[3] = coroutine.status(c) "
                "r[4] = select(2, coroutine.resume(c, 'x')) r[5] = coroutine.status(c) "
                "r[6] = select(2, coroutine.resume(c)) r[7] = redis.call('GET', 'k') return r"),
            "[1 3 \"suspended\" \"end\" \"dead\" \"cannot resume dead coroutine\" \"x\"]");
  EXPECT_EQ(run("local all = {} for i in coroutine.wrap(function() for i = 1, 3 do "
                "coroutine.yield(i) end end) do all[i] = i end return all"),
            "[1 2 3]");
  EXPECT_THAT(run("coroutine.wrap(function() error('bad') end)()"), HasSubstr("bad"));
  EXPECT_EQ(run("return {tostring(coroutine.running()), select(2, coroutine.resume("
                "coroutine.create(function() return type(coroutine.running()) end)))}"),
            "[\"nil\" \"thread\"]");
  EXPECT_THAT(run("coroutine.yield()"),
              HasSubstr("attempt to yield across metamethod/C-call boundary"));
}

TEST_F(RedisScript, CoroutinesShareTheLimitOfNestedCalls) {
  const std::string nested =
      "local function deep(n, f) if n == 0 then return f() end "
      "local ok, why = pcall(deep, n - 1, f) if not ok then error(why, 0) end end "
      "local function go(c) if c > 0 then deep(80, function() coroutine.wrap(go)(c - 1) end) end "
      "end go(tonumber(ARGV[1])) return 1";
  EXPECT_EQ(run(nested, {"2"}), "1");
  EXPECT_THAT(run(nested, {"3"}), HasSubstr("C stack overflow"));
}

TEST_F(RedisScript, LoadsWhatAFunctionGives) {
  EXPECT_EQ(
      run("local t = {'return ', '5'} return load(function() return table.remove(t, 1) end)()"),
      "5");
  EXPECT_EQ(run("return {select(2, load(function() return {} end))}"),
            "[\"reader function must return a string\"]");
  EXPECT_EQ(
      run("local n = 0 return load(function() n = n + 1 return n == 1 and '\\27Lua' or nil end)"),
      "nil");
}

TEST_F(RedisScript, NothingThatReachesOutIsThere) {
  for (const char* name : {"io", "os", "debug", "package", "require", "dofile", "loadfile", "print",
                           "newproxy", "getfenv", "setfenv"})
    EXPECT_EQ(run("return tostring(rawget(_G, ARGV[1]))", {name}), "\"nil\"") << name;
  EXPECT_EQ(run("return loadstring(string.dump(function() end))"), "nil");
}

// ---- One script after another -------------------------------------------------------------------

// By the interpreter that the next script gets.
std::size_t compiled_scripts() {
  std::unique_ptr<Interpreter> next = Interpreter::take();
  const std::size_t count = next->compiled();
  Interpreter::give_back(std::move(next));
  return count;
}

void drop_interpreters() {
  while (Interpreter::idle_bytes() > 0) Interpreter::take();
}

TEST_F(RedisScript, IsCompiledOnceWhicheverThreadRunsIt) {
  drop_interpreters();
  EXPECT_EQ(say(check_redis_script("return ARGV[1]")), "nil");
  EXPECT_EQ(run("return ARGV[1]", {"a"}), "\"a\"");
  EXPECT_EQ(run(only_reading("return ARGV[1]"), {"b"}), "\"b\"");
  std::thread([this] { EXPECT_EQ(run("return ARGV[2]", {"c", "d"}), "\"d\""); }).join();
  EXPECT_THAT(run("redis.call('BAD')"), StartsWith("WRONGTYPE"));
  EXPECT_THAT(run("return ("), StartsWith("ERR Error compiling"));
  EXPECT_EQ(compiled_scripts(), 3);
}

TEST_F(RedisScript, AnInterpreterThatMetABoundIsNotUsedAgain) {
  max_ms_ = 20;
  for (const char* source :
       {"while true do end", "pcall(function() local s = ('x'):rep(5e6) return s .. s end)"}) {
    drop_interpreters();
    run("return 1");
    run(source);
    EXPECT_EQ(Interpreter::idle_bytes(), 0) << source;
  }
}

TEST_F(RedisScript, CannotChangeWhatTheNextOneFinds) {
  // Every kind of table that can be reached, and every way to write to one.
  for (const char* table : {"_G", "redis", "string", "cjson", "getmetatable('')"})
    for (const char* change :
         {"t[next(t)] = nil", "rawset(t, 'new', 1)", "table.insert(t, 1)", "setmetatable(t, {})",
          "setmetatable({}, {__newindex = t})[next(t)] = 1",
          "coroutine.wrap(function() t[next(t)] = 1 end)()"}) {
      run("return 1");
      ASSERT_GT(Interpreter::idle_bytes(), 0);
      EXPECT_EQ(run(absl::StrCat("local t = ", table, " ", change, " return 1")), "1");
      EXPECT_EQ(Interpreter::idle_bytes(), 0) << table << ": " << change;
    }
  EXPECT_EQ(run("function string.twice(s) return s .. s end return #('a'):twice()"), "2");
  EXPECT_EQ(run("return string.twice"), "nil");
  EXPECT_EQ(run("ARGV = {7} return ARGV[1]"), "7");
  EXPECT_THAT(run("loadstring('x = 1')()"), HasSubstr("Attempt to modify a readonly table"));
  EXPECT_THAT(run("error(redis)"), StartsWith("ERR the script has raised a table"));
  EXPECT_EQ(run("return rawget(redis, 'where')"), "nil");
}

TEST_F(RedisScript, BeginsWithNothingOfTheOneBefore) {
  const std::string change =
      "KEYS.x = 1 ARGV[2] = 1 setmetatable(ARGV, {}) redis.setresp(3) math.randomseed(3) "
      "cjson.encode_number_precision(2) ";
  for (const char* end : {"return 1", "error('x')", "coroutine.wrap(error)()",
                          "local function f() return 1 + f() end f()"}) {
    run(only_reading(change + end), {"a"});
    EXPECT_EQ(run("return {KEYS.x or 0, #ARGV, getmetatable(ARGV) or 0, cjson.encode(1.2345), "
                  "redis.call('GET', 'none') == false, '' .. math.random() ~= '0.78323496216127', "
                  "redis.call('SET', 'a', 1)}"),
              "[0 0 0 \"1.2345\" 1 1 OK]")
        << end;
  }
  const auto put_off = [](const redis::Args&) {
    return failed(RedisFailure::kRefused, "TRYAGAIN");
  };
  run_within(100, "redis.call('GET', 'a')", {}, {}, put_off);
  EXPECT_EQ(run("return redis.call('GET', 'a')"), "\"1\"");
}

TEST_F(RedisScript, CannotTellTheStringsOfTheOneBeforeByItsMemory) {
  drop_interpreters();
  constexpr char kGuess[] =
      "local before = collectgarbage('count') local guess = ARGV[1] .. ARGV[2] "
      "return (collectgarbage('count') - before) * 1024";
  run(kGuess, {"a", "b"});  // Lua makes its buffer
  run("return 1", {"the secret"});
  const std::string right = run(kGuess, {"the ", "secret"});
  EXPECT_EQ(right, run(kGuess, {"the ", "sekret"}));
}

TEST_F(RedisScript, EachCallHasItsOwnMemory) {
  drop_interpreters();
  max_ms_ = 20'000;
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(run("local s = ('x'):rep(1e6) for i = 1, 50 do redis.call('SET', 'a', s) end"),
              "nil");
  EXPECT_EQ(compiled_scripts(), 1);
}

TEST_F(RedisScript, WhatIsKeptIsBounded) {
  drop_interpreters();
  max_ms_ = 20'000;
  const std::string megabyte(1 << 20, 'x');
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(run(absl::StrCat("return #'", megabyte, "' * 0 + ", i)), std::to_string(i));
    EXPECT_LE(Interpreter::idle_bytes(), kMaxKeptBytes);
  }
  run("for i = 1, 20 do KEYS[i] = ARGV[1] .. i end", {megabyte});
  EXPECT_LE(Interpreter::idle_bytes(), kMaxKeptBytes);

  // Each of these runs while the others do, and so has an interpreter of its own.
  int missing = 6;
  redis::RunCommand one_more;
  one_more = [&](const redis::Args&) {
    if (missing-- == 0) return RedisReply::ok();
    RedisReply reply;
    std::thread([&] {
      reply = run_within(max_ms_,
                         "for i = 1, 8 do KEYS[i] = ARGV[1] .. i end return redis.call('PING')", {},
                         {megabyte}, one_more);
    }).join();
    return reply;
  };
  EXPECT_EQ(say(one_more({})), "OK");
  EXPECT_GT(Interpreter::idle_bytes(), kMaxKeptBytes);
  EXPECT_LE(Interpreter::idle_bytes(), kMaxIdleBytes);
  drop_interpreters();
}

TEST_F(RedisScript, RunsOnSeveralThreadsAtOnce) {
  const auto echo = [](const redis::Args& args) { return RedisReply::of(args[1]); };
  std::vector<std::thread> threads(4);
  for (std::size_t i = 0; i < threads.size(); ++i)
    threads[i] = std::thread([&, i] {
      for (int round = 0; round < 2000; ++round) {
        const std::string own = absl::StrCat(i, ":", round);
        ASSERT_EQ(
            run_redis_script("return redis.call('ECHO', KEYS[1] .. ARGV[1])", {own}, {"!"}, echo)
                .text,
            own + "!");
      }
    });
  for (std::thread& thread : threads) thread.join();
}

// Stock Lua hashes none of the bytes in which they differ, and needs many times the limit.
TEST_F(RedisScript, HoldsManySimilarStrings) {
  EXPECT_EQ(run("local jobs, rest = {}, ('x'):rep(400) "
                "for i = 100000, 139999 do jobs[i .. rest] = i end "
                "return jobs[123456 .. rest]"),
            "123456");
}

// A string that is made again while the collector is about to free it must stay.
TEST_F(RedisScript, EqualStringsAreOneWhileGarbageIsCollected) {
  max_ms_ = 20'000;
  EXPECT_EQ(run("local kept = {} for i = 1, 100000 do local s = 's' .. i % 3001 "
                "if i % 7 == 0 then kept[i % 500] = {s, i % 3001} end "
                "local old = kept[i * 13 % 500] "
                "if old and old[1] ~= 's' .. old[2] then return i end end return 0"),
            "0");
}

// ---- Bounds ---------------------------------------------------------------------------------------------------------

TEST_F(RedisScript, EndsWithinItsTime) {
  max_ms_ = 20;
  for (const char* source :
       {"while true do end",
        "while true do pcall(function() while true do end end) end",
        "local function f() return pcall(f) end while true do f() end",
        "while true do xpcall(function() while true do end end, function() end) end",
        "xpcall(function() while true do end end, function() while true do end end)",
        "return (('a'):rep(50)):match(('a?'):rep(50) .. ('a'):rep(51))",
        "return (('a'):rep(100000)):match('.-.-.-b')",
        "local s = ('a'):rep(1000000) while true do s:gsub('a', 'b') end",
        "local s = ('x'):rep(4000000) while true do s:upper() end",
        "local s, t = ('\\0'):rep(1000000), ('\\0'):rep(999999) .. 'x' while s < t do end",
        "local s = ('1'):rep(1000000) while s + 0 > 0 do end",
        "local t = {} for i = 1, 100000 do t[i] = i end while true do table.insert(t, 1, 0) end",
        "local t = {} for i = 1, 100000 do t[i] = i % 7 end while true do table.sort(t) end",
        "local s = '[' .. ('0,'):rep(100000) .. '0]' while true do cjson.decode(s) end",
        "local t = {} for i = 1, 1000 do t[i] = i end while true do cmsgpack.pack(t) end",
        "table.insert({}, -2147483648, 1)",
        "local s = '' for i = 0, 29 do s = s .. ('[2^%d]=1,[2^30-2^%d]=1,'):format(i, i) end "
        "local t = loadstring('return {' .. s .. '}')() pcall(table.foreachi, t, redis.breakpoint) "
        "table.remove(t, 1)",
        "local t = {} for i = 1, 100 do t[i] = i end while true do pcall(table.sort, t, function() "
        "return true end) end",
        "local s = (' '):rep(4000000) for i = 1, 300 do tonumber(s) end",
        "local s = ('1'):rep(4000000) for i = 1, 300 do tonumber(s, 2) end",
        "return ('a'):rep(9000):find('[' .. ('b'):rep(50000) .. ']')",
        "return ('a'):rep(9000):find('%f[' .. ('b'):rep(50000) .. ']')",
        "while true do loadstring('return 1') end",
        "load(function() return ' ' end) while true do load(function() end) end",
        "coroutine.wrap(function() while true do end end)()",
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        "while true do coroutine.wrap(function() end)() end",
        "local f = coroutine.wrap(function() while true do coroutine.yield() end end) "
        "while true do f() end",
        "coroutine.wrap(function() local s = ('x'):rep(4000000) while true do s:upper() end end)()",
        "while true do redis.call('GET', 'a') end"})
    EXPECT_THAT(run(source), HasSubstr("it takes longer than 20 ms, the limit")) << source;
}

// Each `and` walks through the jumps of all before it. To the end, this would take many minutes.
TEST_F(RedisScript, CompilingEndsWithinItsTime) {
  std::string slow = "local a return a";
  for (int i = 0; i < 120'000; ++i) slow += " and a";
  const std::uint64_t before = bounds_met().time;
  constexpr char kWhy[] = "ERR Error compiling script (new function): it takes longer than ";
  EXPECT_THAT(say(check_redis_script(slow)), StartsWith(kWhy));
  max_ms_ = 50;
  EXPECT_THAT(run(slow), StartsWith(kWhy));
  for (const char* source : {"return loadstring(ARGV[1])", "return pcall(loadstring, ARGV[1])",
                             "return load(function() return table.remove(ARGV) end)"})
    EXPECT_THAT(run(source, {slow}), HasSubstr("it takes longer than 50 ms")) << source;
  EXPECT_EQ(bounds_met().time - before, 5);
}

TEST_F(RedisScript, ItsGarbageIsNotItsMemory) {
  max_ms_ = 60'000;
  const std::string holds =
      "local s, kept = ('x'):rep(1e6), {} for i = 1, tonumber(ARGV[1]) do kept[i] = s .. i end ";
  for (const char* garbage :
       {"local log = '' for i = 1, 400 do log = log .. s:sub(1, 2000) end",
        "for i = 1, 60 do local g = s .. s .. i end",
        "for i = 1, 200 do local g = {} for j = 1, 5000 do g[j] = j end end",
        "for i = 1, 100 do cmsgpack.pack({s, i}) end",
        "local t = {} for i = 1, 1000 do t[i] = s:sub(1, 2000) end "
        "for i = 1, 20 do t[1] = i table.concat(t) end",
        "coroutine.wrap(function() for i = 1, 100 do local g = i .. s end end)()"})
    for (const char* megabytes : {"1", "50"}) {
      drop_interpreters();
      EXPECT_EQ(run(holds + garbage + " return #kept", {megabytes}), megabytes) << garbage;
    }
  drop_interpreters();
  EXPECT_EQ(run(holds + "for i = 1, 20000 do kept[i] = {i} end "
                        "for i = 1, 150 do local g = s .. i end return 1",
                {"0"}),
            "1")
      << "it holds 3 MB";
  drop_interpreters();
  const std::uint64_t before = bounds_met().memory;
  EXPECT_EQ(run(holds + "kept = {} for i = 1, 60 do kept[i] = i .. s end return 1", {"60"}), "1");
  EXPECT_THAT(run(holds + "return #kept", {"68"}), HasSubstr("not enough memory"));
  EXPECT_THAT(run("return #cjson.decode('[' .. ('{},'):rep(2e6) .. '{}]')"),
              HasSubstr("not enough memory"));
  EXPECT_EQ(bounds_met().memory - before, 2);
}

TEST_F(RedisScript, ItsHeapIsChargedWhileItRunsAndOtherClientsDoNotEndIt) {
  constexpr std::size_t kMebibyte = 1 << 20;
  MemoryBudget budget({.client_bytes = 16 * kMebibyte});
  budget.add(MemoryKind::kTransactions, 16 * kMebibyte);
  const redis::RunScript charged = charged_to(budget, memory_of_script(52 * kMebibyte));
  std::size_t seen = 0;
  const auto holding = [&](const char* mebibytes) {
    drop_interpreters();
    return say(charged(
        "local s, kept = ('x'):rep(2^10):rep(2^10), {} "
        "for i = 1, tonumber(ARGV[1]) do kept[i] = s .. i end redis.call('GET', 'k') return #kept",
        {}, {mebibytes}, [&](const redis::Args&) {
          seen = budget.used(MemoryKind::kRunningScripts);
          return RedisReply();
        }));
  };
  EXPECT_EQ(holding("17"), "17");
  EXPECT_GE(seen, 17 * kMebibyte);
  EXPECT_THAT(holding("22"), HasSubstr("not enough memory")) << "20 MiB, and 32 for garbage";
  EXPECT_EQ(budget.used(MemoryKind::kRunningScripts), 0U);
  EXPECT_EQ(memory_of_script(std::nullopt), kMaxMemoryBytes);
  EXPECT_EQ(memory_of_script(1), kMaxBlockBytes);
}

TEST_F(RedisScript, ALongScanGetsMoreTimeWhileItsWritesFit) {
  const auto answer = [](const redis::Args& args) {
    return RedisReply::texts(RedisReply::Kind::kArray, {args.at(1), ""});
  };
  const std::string endless = "redis.call('SCAN', ARGV[1]) while true do end";
  EXPECT_THAT(say(run_within(50, endless, {}, {"7"}, answer)), HasSubstr("longer than 250 ms"));
  EXPECT_THAT(say(run_within(50, endless, {}, {"0"}, answer)), HasSubstr("longer than 50 ms"));

  MemoryBudget budget({.client_bytes = 1 << 20});
  std::size_t seen = 0;
  const RedisReply reply = charged_to(budget, 2 << 20)(
      "redis.call('SCAN', ARGV[1]) for i = 1, 4000 do redis.call('SET', i, 1) end", {}, {"7"},
      [&](const redis::Args& args) {
        seen = budget.used(MemoryKind::kRunningScripts);
        return answer(args);
      });
  EXPECT_THAT(reply.text, HasSubstr("not enough memory for more writes"));
  EXPECT_GE(seen, 2U << 20);
  EXPECT_EQ(budget.used(MemoryKind::kRunningScripts), 0U);
}

TEST_F(RedisScript, AFunctionLeavesNothingToOtherCalls) {
  FunctionLibrary library{
      "#!lua name=l\nlocal n = 0 server.register_function('F', function(keys, args) "
      "n = n + 1 loadstring(args[1])() return {n, keys[1], server.call('SET', 'a', 1)} end)"};
  ASSERT_EQ(say(read_library(library, true)), "nil");
  const std::string call = script_calling(library, library.functions.at(0));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(run(call, {""}), "[1 \"key\" OK]");
  for (const char* change : {"string.x = 1", "rawset(_G, 'x', 1)", "setmetatable(bit, {})",
                             "table.insert(math, 1)", "coroutine.wrap(function() bit.x = 1 end)()"})
    EXPECT_THAT(run(call, {change}), HasSubstr("readonly table")) << change;
  EXPECT_THAT(run(call, {"return KEYS"}), HasSubstr("nonexistent global variable 'KEYS'"));
  EXPECT_THAT(run(only_reading(call), {""}), HasSubstr("Write commands are not allowed"));
  EXPECT_EQ(run("string.x = KEYS[1] return string.x"), "\"key\"") << "a script may still do so";
  EXPECT_EQ(run("#!lua function=f\n"), "ERR Missing library metadata");
}

TEST_F(RedisScript, ItsLogIsBoundedAndTellsWhatIsLeftOut) {
  max_ms_ = 60'000;
  ScriptLog& log = ScriptLog::of_node();
  auto minute = ScriptLog::Clock::now();
  const auto logged_by = [&](const char* source) {
    log.tick(minute += std::chrono::hours(1));
    testing::internal::CaptureStderr();
    run(source);
    log.tick(minute += std::chrono::hours(1));
    return testing::internal::GetCapturedStderr();
  };
  const std::uint64_t before = log.lines_left_out();
  const std::string many =
      logged_by("for i = 1, 3000 do redis.log(redis.LOG_NOTICE, 'a', 'b') end");
  EXPECT_EQ(std::count(many.begin(), many.end(), '\n'), ScriptLog::kLinesAMinute + 1);
  EXPECT_THAT(many, HasSubstr("script: a b\n"));
  EXPECT_THAT(many, HasSubstr("left out 2000 lines of redis.log (6000 bytes)"));
  EXPECT_EQ(log.lines_left_out() - before, 2000);

  const std::string large =
      logged_by("for i = 1, 900 do redis.log(redis.LOG_WARNING, ('x'):rep(5000)) end");
  EXPECT_LT(large.size(), 2 * ScriptLog::kBytesAMinute);
  EXPECT_THAT(large, HasSubstr("x... (3976 more bytes)\n"));
  EXPECT_THAT(large, HasSubstr("left out 772 lines"));

  EXPECT_THAT(logged_by("for i = 1, 3000 do redis.log(redis.LOG_DEBUG, 'a') end "
                        "redis.log(redis.LOG_NOTICE, 'shown')"),
              testing::EndsWith("script: shown\n"))
      << "lines below the log's level use up nothing";
}

TEST_F(RedisScript, EndsWithinItsMemory) {
  max_ms_ = 100;
  for (const char* source :
       {"local s = 'x' while true do s = s .. s end",
        "local t = {} while true do t[#t + 1] = coroutine.create(function() end) end",
        "local function f() coroutine.wrap(f)() end f()",
        "local function deep(n, f) if n == 0 then return f() end return pcall(deep, n - 1, f) end "
        "local function f() coroutine.wrap(function() deep(190, f) end)() end f() error('end')",
        "local function f() return pcall(coroutine.wrap(function() f() end)) end error(f())",
        "return ('x'):rep(1e9)", "return ('x'):rep(1000000):gsub('x', ('y'):rep(1000))",
        "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(100000) .. i end",
        "local t = {} for i = 1, 1e9 do t = {t} end",
        "local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)",
        "local t = {} for i = 1, 15 do t = {t, t, t, t, t, t} end return cmsgpack.pack(t)",
        "return struct.pack(('c0'):rep(100), unpack((function() local t = {} for i = 1, 100 do "
        "t[i] = "
        "('x'):rep(1000000) end return t end)()))"})
    EXPECT_THAT(run(source), StartsWith("ERR ")) << source;
  max_ms_ = 5000;
  EXPECT_EQ(run("local n = 0 for i = 1, 70 do n = n + #(('x'):rep(1000000) .. i) end return n"),
            "70000131")
      << "what is no longer used is free";
  EXPECT_THAT(run("return unpack({}, 1, 1e8)"), HasSubstr("too many results to unpack"));
  EXPECT_THAT(run("return unpack({}, -2^31, 2^31 - 1)"), HasSubstr("too many results to unpack"));
  EXPECT_THAT(run("return unpack({}, 0, 2^31 - 1)"), HasSubstr("too many results to unpack"));
}

// Until not even a text of two characters fits. KEYS keeps it all from becoming garbage.
constexpr char kFill[] =
    "local t, kept, n = {where = 1}, {'@user_script' .. ':' .. 1, '@user_script', ':', '1', ''}, "
    "5 "
    "for i = 6, 1000 do kept[i] = 0 end "
    "for size = 22, 5, -1 do repeat n = n + 1 local ok, s = pcall(string.rep, 'x', 2 ^ size + n) "
    "kept[n] = ok and s until not ok end "
    "repeat n = n + 1 local ok, s = pcall(string.char, n % 256, 7) kept[n] = ok and s until not "
    "ok KEYS[1] = kept pcall(function() for i = 1001, 9999 do kept[i] = 0 end end) ";

// In C++, beside what Lua itself counts.
TEST_F(RedisScript, WhatItMakesTheNodeCopyIsItsMemory) {
  constexpr char kBegin[] = "local s = ('x'):rep(4e6) local t = {} for i = 1, 30 do t[i] = s end ";
  max_ms_ = 20'000;
  for (const char* then :
       {"return redis.pcall('GET', unpack(t))", "return t",
        "for i = 1, 30 do redis.call('PUBLISH', 'a', s) end",
        "for i = 1, 30 do redis.call('SET', 'a', s) end", "t = {} t[1] = t t[2] = t return t",
        "return {map = t}", "return s:gsub('^.*', ('%0'):rep(30))",
        "s = s .. 'yx' local function f(n) s:gsub('x+', function(x) if #x == 1 and n > 0 then f(n "
        "- "
        "1) end end) end f(30)"})
    EXPECT_THAT(run(std::string(kBegin) + then), HasSubstr("not enough memory")) << then;
  EXPECT_EQ(run(std::string(kBegin) + "for i = 1, 30 do redis.call('GET', s) end return 1"), "1");
  EXPECT_EQ(run(std::string(kBegin) + "redis.log(redis.LOG_DEBUG, unpack(t)) return 1"), "1");
}

TEST_F(RedisScript, EndsWithAnErrorWhenNoMemoryIsLeft) {
  max_ms_ = 5000;
  for (const char* then : {"error(n)", "error({err = 'MY ' .. n})", "return t"})
    EXPECT_THAT(run(std::string(kFill) + then), HasSubstr(", not enough memory")) << then;
  EXPECT_THAT(run(std::string(kFill) + "error(t)"), StartsWith("ERR "));
  redis::Args arguments;
  for (char c = 'a'; c < 'u'; ++c) arguments.emplace_back(4'000'000, c);
  EXPECT_THAT(run("return 1", arguments), HasSubstr("not enough memory"));
}

TEST_F(RedisScript, AnErrorThatNothingCatchesIsAnException) {
  State state;
  EXPECT_THROW(lua_error(state.lua()), std::runtime_error);
}

TEST_F(RedisScript, NestingIsBounded) {
  EXPECT_THAT(run(std::string(10'000, '(')), StartsWith("ERR Error compiling script"));
  EXPECT_THAT(run("local function f() return 1 + f() end return f()"), HasSubstr("stack overflow"));
  EXPECT_THAT(run("return cmsgpack.unpack(('\\145'):rep(1000000))"), StartsWith("ERR "));
  EXPECT_THAT(run("return ('a'):rep(1000):match(('a?'):rep(100000))"), StartsWith("ERR "));
}

}  // namespace
}  // namespace kv::scripts::redis_script_test

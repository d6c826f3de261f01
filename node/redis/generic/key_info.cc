#include "node/redis/generic/key_info.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"

namespace kv::redis {
namespace {

constexpr std::size_t kSampled =
    512;  // elements; as many as the largest that Redis keeps as a list

// Its elements, or some of a large one; of a hash and a sorted set with their values.
struct KeySample {
  std::string type;
  std::size_t size = 0;  // elements; of a string bytes
  std::vector<std::string> parts{};
};

std::string encoding_of(const KeySample& key) {
  constexpr std::size_t kShort = 64;
  const auto are_all = [&](const auto& is) {
    return std::all_of(key.parts.begin(), key.parts.end(), is);
  };
  const auto is_number = [](const std::string& part) { return to_number(part).has_value(); };
  const bool are_short = are_all([](const std::string& part) { return part.size() <= kShort; });
  if (key.type == "string")
    return key.size <= 20 && are_all(is_number) ? "int" : key.size <= 44 ? "embstr" : "raw";
  if (key.type == "list") return "quicklist";
  if (key.type == "set") return key.size <= 512 && are_all(is_number) ? "intset" : "hashtable";
  if (key.type == "hash") return key.size <= 512 && are_short ? "listpack" : "hashtable";
  if (key.type == "zset") return key.size <= 128 && are_short ? "listpack" : "skiplist";
  return key.type;
}

// Of names and values, as far as the sample tells.
std::int64_t estimated_bytes(const std::string& name, const KeySample& key) {
  if (key.type == "string") return static_cast<std::int64_t>(name.size() + key.size);
  std::size_t bytes = 0;
  for (const std::string& part : key.parts) bytes += part.size();
  const std::size_t width = key.type == "hash" || key.type == "zset" ? 2 : 1;
  const std::size_t sampled = std::max<std::size_t>(key.parts.size() / width, 1);
  return static_cast<std::int64_t>(name.size() + bytes * std::max(key.size, sampled) / sampled);
}

// The commands that give its size, and some of it.
std::vector<Args> sampling(const std::string& type, const std::string& key) {
  const std::string count = std::to_string(kSampled);
  if (type == "string") return {{"STRLEN", key}, {"GETRANGE", key, "0", "63"}};
  if (type == "list") return {{"LLEN", key}, {"LRANGE", key, "0", std::to_string(kSampled - 1)}};
  if (type == "hash") return {{"HLEN", key}, {"HSCAN", key, "0", "COUNT", count}};
  if (type == "set") return {{"SCARD", key}, {"SSCAN", key, "0", "COUNT", count}};
  if (type == "zset") return {{"ZCARD", key}, {"ZSCAN", key, "0", "COUNT", count}};
  if (type == "stream") return {{"XLEN", key}, {"XRANGE", key, "-", "+", "COUNT", count}};
  return {};
}

// Of an entry of a stream, with all that is in it.
std::string text_in(const RedisReply& part) {
  std::string text = part.text;
  for (const RedisReply& item : part.items) text += text_in(item);
  return text;
}

using UseSample = std::function<RedisReply(const KeySample&)>;

// Null: there is no such key.
void sample_key(const Runner& runner, const std::string& key, const UseSample& use,
                const Runner::Done& done) {
  runner.run({"TYPE", key}, [runner, key, use, done](const RedisReply& type) {
    if (type.is_error()) return done(type);
    if (type.text == "none") return done({});
    auto commands = sampling(type.text, key);
    if (commands.empty()) return done(use({type.text}));
    runner.run_all(std::move(commands), [type, use, done](std::vector<RedisReply> found) {
      for (const RedisReply& each : found)
        if (each.is_error()) return done(each);
      KeySample sample{type.text, static_cast<std::size_t>(found[0].number)};
      const bool is_page = type.text != "stream" && found[1].items.size() == 2 &&
                           found[1].items[1].kind == RedisReply::Kind::kArray;
      if (found[1].kind == RedisReply::Kind::kText) sample.parts.push_back(found[1].text);
      for (const RedisReply& part : is_page ? found[1].items[1].items : found[1].items)
        sample.parts.push_back(text_in(part));
      done(use(sample));
    });
  });
}

}  // namespace

bool is_key_info(const Args& args) {
  if (args.size() < 3) return false;
  const auto is = [&](const char* subcommand) { return is_word(args[1], subcommand); };
  if (args[0] == "OBJECT")
    return args.size() == 3 && (is("ENCODING") || is("IDLETIME") || is("REFCOUNT") || is("FREQ"));
  return args[0] == "MEMORY" && is("USAGE") &&
         (args.size() == 3 ||
          (args.size() == 5 && is_word(args[3], "SAMPLES") && to_number(args[4]).has_value()));
}

void run_key_info(const Runner& runner, const Args& args, const Runner::Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "USAGE")
    return sample_key(
        runner, args[2],
        [name = args[2]](const KeySample& key) {
          return RedisReply::of(estimated_bytes(name, key));
        },
        done);
  if (what == "ENCODING")
    return sample_key(
        runner, args[2], [](const KeySample& key) { return RedisReply::of(encoding_of(key)); },
        done);
  runner.run({"EXISTS", args[2]}, [what, done](const RedisReply& exists) {
    if (exists.is_error()) return done(exists);
    if (exists.number == 0) return done({});
    if (what == "FREQ")
      return done(RedisReply::error(
          "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
          "that when switching between policies at runtime LRU and LFU data will take some time to "
          "adjust."));
    // Access times are not stored. IDLETIME is 0, so a tool that deletes idle keys deletes nothing.
    done(RedisReply::of(what == "REFCOUNT" ? 1 : 0));
  });
}

}  // namespace kv::redis

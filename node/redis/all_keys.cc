#include "node/redis/all_keys.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/redis/commands.h"
#include "node/redis/glob.h"
#include "node/redis/scan.h"

namespace kv::redis {
namespace {

constexpr std::size_t kMostKeys = 100'000;  // it is one step: other clients wait
constexpr std::size_t kAtOnce = 1000;

using Visit = std::function<RedisReply(const KeyPage::Found& key)>;

// An error, or null.
RedisReply each(const AllKeys& keys, const Visit& visit) {
  std::size_t count = 0;
  std::string after;
  do {
    auto page = keys.page(after, kAtOnce);
    if (!page.ok())
      return RedisReply::error(absl::StrCat("ERR ", std::string(page.status().message())));
    count += page->keys.size();
    if (count > kMostKeys)
      return RedisReply::error(
          absl::StrCat("ERR a script can look at ", kMostKeys, " keys, and the database has more"));
    for (const KeyPage::Found& key : page->keys)
      if (RedisReply error = visit(key); error.is_error()) return error;
    after = std::move(page->last);
  } while (!after.empty());
  return {};
}

// An error, or those that fit.
RedisReply names(const AllKeys& keys, const ScanWords& words) {
  std::vector<RedisReply> found;
  RedisReply error = each(keys, [&](const KeyPage::Found& key) {
    if ((!words.pattern.has_value() || matches(*words.pattern, key.name)) &&
        (!words.type.has_value() || absl::AsciiStrToLower(*words.type) == to_string(key.type)))
      found.push_back(RedisReply::of(key.name));
    return RedisReply{};
  });
  return error.is_error() ? std::move(error)
                          : RedisReply::list(RedisReply::Kind::kArray, std::move(found));
}

RedisReply scan(const Args& args, const AllKeys& keys) {
  ScanWords words;
  if (!to_number(args[1]).has_value()) return RedisReply::error("ERR invalid cursor");
  if (RedisReply error = read_scan_words(args, 2, true, words); error.is_error()) return error;
  RedisReply found = names(keys, words);
  if (found.is_error()) return found;
  return RedisReply::list(RedisReply::Kind::kArray, {RedisReply::of("0"), std::move(found)});
}

RedisReply size(const AllKeys& keys) {
  std::int64_t count = 0;
  RedisReply error = each(keys, [&](const KeyPage::Found&) {
    ++count;
    return RedisReply{};
  });
  return error.is_error() ? error : RedisReply::of(count);
}

// One of the first.
RedisReply any(const AllKeys& keys) {
  const auto page = keys.page("", kAtOnce);
  if (!page.ok() || page->keys.empty()) return {};
  return RedisReply::of(page->keys[keys.rng.below(page->keys.size())].name);
}

// All or, if they are too many, none.
RedisReply flush(const AllKeys& keys) {
  if (RedisReply counted = size(keys); counted.is_error()) return counted;
  RedisReply error = each(keys, [&](const KeyPage::Found& key) {
    return keys.run({"DEL", key.name});
  });
  return error.is_error() ? error : RedisReply::ok();
}

}  // namespace

bool is_about_all(const Args& args) {
  const Command* command = find_command(args.front());
  return command != nullptr && command->has(kAllKeys) && fits(command->arity, args.size());
}

RedisReply run_about_all(const Args& args, const AllKeys& keys) {
  const std::string& name = args.front();
  if (name == "KEYS") return names(keys, {args[1]});
  if (name == "SCAN") return scan(args, keys);
  if (name == "DBSIZE") return size(keys);
  return name == "RANDOMKEY" ? any(keys) : flush(keys);
}

}  // namespace kv::redis

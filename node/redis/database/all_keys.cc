#include "node/redis/database/all_keys.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/glob.h"
#include "node/redis/key/names.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

constexpr std::size_t kAtOnce = 1000;

using Visit = std::function<RedisReply(const KeyPage::Found& key)>;

RedisReply error_of(const absl::Status& status) {
  return RedisReply::error(absl::StrCat("ERR ", std::string(status.message())));
}

RedisReply too_many_keys(const AllKeys& keys) {
  return RedisReply::error(absl::StrCat("ERR a script can look at ", keys.most_keys,
                                        " keys, and the database has more"));
}

// An error, or null.
RedisReply each(const AllKeys& keys, const Visit& visit) {
  std::size_t count = 0;
  std::string after;
  do {
    auto page = keys_after(keys.database, after, kAtOnce);
    if (!page.ok()) return error_of(page.status());
    count += page->keys.size();
    if (count > keys.most_keys) return too_many_keys(keys);
    for (const KeyPage::Found& key : page->keys)
      if (RedisReply error = visit(key); error.is_error()) return error;
    after = std::move(page->last);
  } while (!after.empty());
  return {};
}

struct MatchingKeys {
  std::vector<RedisReply> names;
  std::string last;  // that was looked at; empty: no more follow
};

// Stops once it has looked at more than `most_keys`, or has found more than a script can hold.
absl::StatusOr<MatchingKeys> match_keys(const AllKeys& keys, const ScanWords& words,
                                        std::string after, std::size_t most_keys) {
  constexpr std::size_t kMostBytesOfNames = 64 * 1024 * 1024;
  const std::string prefix = literal_prefix(words.pattern.value_or(""));
  MatchingKeys found{{}, std::move(after)};
  std::size_t count = 0;
  std::size_t bytes = 0;
  do {
    auto page = keys_after(keys.database, found.last, kAtOnce, prefix);
    if (!page.ok()) return page.status();
    for (KeyPage::Found& key : page->keys) {
      if (++count > most_keys || bytes > kMostBytesOfNames) return found;
      found.last = stored_key(key.name);
      if ((words.pattern.has_value() && !matches(*words.pattern, key.name)) ||
          (words.type.has_value() && absl::AsciiStrToLower(*words.type) != to_string(key.type)))
        continue;
      bytes += key.name.size();
      found.names.push_back(RedisReply::of(std::move(key.name)));
    }
    found.last = std::move(page->last);
  } while (!found.last.empty());
  return found;
}

RedisReply names(const AllKeys& keys, const ScanWords& words) {
  auto found = match_keys(keys, words, "", keys.most_keys);
  if (!found.ok()) return error_of(found.status());
  if (!found->last.empty()) return too_many_keys(keys);
  return RedisReply::list(RedisReply::Kind::kArray, std::move(found->names));
}

// Lua prints a number with 14 digits, so that is all that a script's cursor has.
std::uint64_t cursor_for_script(const std::string& key) {
  return 1 + stable_hash("script " + key) % 99'999'999'999'999;
}

// Scripts rely on getting all keys by one call, with any cursor, while there are few enough.
RedisReply scan(const Args& args, const AllKeys& keys) {
  ScanWords words;
  const auto number = to_number(args[1]);
  if (!number.has_value()) return RedisReply::error("ERR invalid cursor");
  if (RedisReply error = read_scan_words(args, 2, true, words); error.is_error()) return error;
  const auto cursor = static_cast<std::uint64_t>(*number);
  const std::string after = keys.cursors.use(cursor).value_or("");
  const bool continues = !after.empty() && cursor_for_script(after) == cursor;
  // One more key is read, to tell whether any follows.
  const std::size_t page_size = std::min(kAtOnce - 1, keys.most_keys);
  auto found = continues ? match_keys(keys, words, after, page_size)
                         : match_keys(keys, words, "", keys.most_keys);
  if (!found.ok()) return error_of(found.status());
  if (found->last.empty()) return scan_reply(0, std::move(found->names));
  if (found->names.size() > page_size) {  // unpack() takes a page
    found->names.resize(page_size);
    found->last = stored_key(found->names.back().text);
  }
  const std::uint64_t next = cursor_for_script(found->last);
  keys.cursors.keep(next, std::move(found->last));
  return scan_reply(next, std::move(found->names));
}

// Of as many pages as it takes to read `most_keys`, which a later call need not read again.
absl::StatusOr<KeyCounts::Page> tally(const AllKeys& keys, std::size_t most_keys, bool picks) {
  KeyCounts::Page all;
  std::size_t read = 0;
  // Keys that have expired are read, too, but are not held against the limit.
  const auto enough = static_cast<std::int64_t>(picks ? 0 : most_keys);
  do {
    auto page = keys.counts.count(keys.database, all.next, picks ? &keys.rng : nullptr);
    if (!page.ok()) return page.status();
    all.tally.add(std::move(page->tally), keys.rng);
    all.next = std::move(page->next);
    read += keys.counts.keys_at_once();
  } while (!all.next.empty() && (read <= most_keys || all.tally.keys <= enough));
  return all;
}

RedisReply size(const AllKeys& keys) {
  const auto all = tally(keys, keys.most_keys, false);
  if (!all.ok()) return error_of(all.status());
  if (all->next.empty()) return RedisReply::of(all->tally.keys);
  return RedisReply::error(absl::StrCat("ERR a script can count ", keys.most_keys,
                                        " keys, and more have yet to be counted: send DBSIZE "
                                        "outside a script first"));
}

// Among those that are counted by then: a script has little time.
RedisReply any(const AllKeys& keys) {
  const auto all = tally(keys, keys.most_keys / 10, true);
  if (!all.ok()) return error_of(all.status());
  return all->tally.picked.has_value() ? RedisReply::of(*all->tally.picked) : RedisReply{};
}

// All or, if they are too many to be deleted one by one, none.
RedisReply flush(const AllKeys& keys) {
  if (keys.flush_at_once != nullptr)
    if (std::optional<RedisReply> reply = keys.flush_at_once(); reply.has_value()) return *reply;
  const auto all = tally(keys, 2 * keys.most_keys, false);  // it also reads expired keys
  if (!all.ok()) return error_of(all.status());
  if (!all->next.empty() || static_cast<std::size_t>(all->tally.keys) > keys.most_keys)
    return too_many_keys(keys);
  RedisReply error = each(keys, [&](const KeyPage::Found& key) {
    return keys.run({"DEL", key.name});
  });
  return error.is_error() ? error : RedisReply::ok();
}

// Returns the database's first flush key that falls into the partition, or nullopt if none does.
std::optional<std::string> flush_key_in(Partition partition, const storage::Bucket& database,
                                        const KeyCounts::PartitionOf& partition_of) {
  // So many tries miss a partition that keys can fall into with a probability below e^-64.
  constexpr std::size_t kMostTries = 64 * kMaxPartitions;
  for (std::uint32_t number = 0; number < kMostTries; ++number)
    if (std::string key = layout::flush_key(database, number); partition_of(key) == partition)
      return key;
  return std::nullopt;
}

}  // namespace

std::optional<RedisReply> flush_at_once(Keyspace& keyspace, Transaction& tx, HlcClock& hlc,
                                        const storage::Bucket& database, const Orders& orders,
                                        const KeyCounts::PartitionOf& partition_of,
                                        std::vector<Delta>& deltas) {
  const auto is_worth =
      keyspace.lazy_deletes().is_worth_flush(tx.view, database, orders.writes_at_once());
  if (!is_worth.ok()) return error_of(is_worth.status());
  if (!*is_worth) return std::nullopt;
  const auto flush_key = flush_key_in(keyspace.replica().partition(), database, partition_of);
  if (!flush_key.has_value())
    return RedisReply::error("ERR this partition cannot hold the database. Nothing was changed");
  auto delta = keyspace.lazy_deletes().flush_database(tx, hlc, *flush_key);
  if (!delta.ok()) return error_of(delta.status());
  deltas.push_back(*std::move(delta));
  return RedisReply::ok();
}

bool has_valid_flush_mode(const Args& args) {
  return args.size() == 1 ||
         (args.size() == 2 && (is_word(args[1], "SYNC") || is_word(args[1], "ASYNC")));
}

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

RedisReply check_fits_one_step(const Args& args, const AllKeys& keys) {
  const bool lists = args.front() == "KEYS" && args.size() == 2;
  const bool deletes_each =
      args.front() == "FLUSHDB" && keys.database.keyspace.replica().voted_format() < 2;
  if (!lists && !deletes_each) return {};
  const auto next = visit_names(
      keys.database,
      storage::keys_with_prefix(keys.database.database, lists ? literal_prefix(args[1]) : ""),
      keys.most_keys, [](const std::string&) { return absl::OkStatus(); });
  if (!next.ok()) return error_of(next.status());
  if (next->empty()) return {};
  return failed(RedisFailure::kInPieces,
                absl::StrCat(kDiscardedBecause, args.front(), " would have to visit more than ",
                             keys.most_keys, " keys. Send it outside the transaction"));
}

RedisReply list_keys(const Args& args, const DatabaseView& keys) {
  const auto count = args.size() == 3 || args.size() == 4 ? to_number(args[2]) : std::nullopt;
  if (!count.has_value() || *count < 1) return syntax_error();
  auto page =
      keys_after(keys, args[1], static_cast<std::size_t>(*count), args.size() == 4 ? args[3] : "");
  if (!page.ok()) return error_of(page.status());
  std::vector<RedisReply> items{RedisReply::of(std::move(page->last))};
  for (KeyPage::Found& found : page->keys) {
    items.push_back(RedisReply::of(std::move(found.name)));
    items.push_back({RedisReply::Kind::kStatus, to_string(found.type)});
  }
  return RedisReply::list(RedisReply::Kind::kArray, std::move(items));
}

RedisReply count_keys(const Args& args, const DatabaseView& keys, KeyCounts& counts, Rng& rng) {
  if (args.size() != 3) return syntax_error();
  const auto page = counts.count(keys, args[1], args[2] == "1" ? &rng : nullptr);
  if (!page.ok()) return error_of(page.status());
  const KeyTally& found = page->tally;
  return RedisReply::list(RedisReply::Kind::kArray,
                          {RedisReply::of(page->next), RedisReply::of(found.keys),
                           found.picked.has_value() ? RedisReply::of(*found.picked) : RedisReply{},
                           RedisReply::of(found.expiring), RedisReply::of(found.expiry_sum_s)});
}

}  // namespace kv::redis

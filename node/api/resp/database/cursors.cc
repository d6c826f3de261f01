#include "node/api/resp/database/cursors.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "node/api/resp/calls.h"
#include "node/base/hash.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/redis/glob.h"
#include "node/redis/key/names.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using KeyPage = RedisCalls::KeyPage;

// The number of different digests of a node's partitions.
constexpr std::uint64_t kOwnershipDigests = 4096;

// The cursors below `partitions` stand for the beginnings of the partitions.
std::uint64_t cursor_at(const storage::Bucket& database, std::uint32_t partition,
                        const std::string& after, std::uint32_t partitions) {
  if (after.empty()) return partition;
  const std::uint64_t digests = database.layout == BucketLayout::kSlots ? kOwnershipDigests : 1;
  const std::uint64_t hashes = redis::kCursorLimit / digests / partitions - 1;
  return (1 + stable_hash(after) % hashes) * partitions + partition;
}

std::string prefix_of_scan(const Cursors::Scan& scan) {
  return redis::literal_prefix(scan.words.pattern.value_or(""));
}

std::size_t page_size_of(const Cursors::Scan& scan) {
  constexpr std::int64_t kMost = 10'000;
  return static_cast<std::size_t>(std::min(scan.words.count, kMost));
}

// The shared cache is in the memory of one partition's primary. This bucket stores nothing.
Task<RedisReply> ask_shared_cursors(const RedisCalls& calls, const Shards& shards,
                                    const Cursors::Scan& scan, const redis::Args& next) {
  constexpr std::int64_t kPatienceMs = 1000;
  const storage::Bucket bucket{PolicyKind::kRedis, layout::kCursorsBucket};
  ClientCommand command;
  command.partition = calls.partition_of(bucket, scan.database.name);
  command.database = bucket.name;
  command.args = {redis::kShareCursor, scan.database.name, std::to_string(scan.cursor)};
  command.args.insert(command.args.end(), next.begin(), next.end());
  command.deadline = after_ms(monotonic_now(), kPatienceMs);
  return Task<RedisReply>([&shards, command](const Task<RedisReply>::Done& done) {
    submit_command(shards, command,
                   [done](ClientCommandReply reply) { done(std::move(reply.reply)); });
  });
}

// An error, or the cursor's key; "": there is none.
Task<RedisReply> search_cursor(const RedisCalls& calls, Cursors::Scan scan, std::string prefix) {
  const std::uint32_t partitions = calls.partitions(scan.database);
  const auto partition = static_cast<std::uint32_t>(scan.cursor % partitions);
  KeyPage page;
  page.next.partition = partition;
  while (page.next.partition == partition) {
    page = co_await calls.page_after(scan.database, page, prefix);
    if (page.error.is_error()) co_return page.error;
    for (const RedisCalls::Found& key : page.keys) {
      std::string stored = redis::stored_key(key.name);
      if (cursor_at(scan.database, partition, stored, partitions) == scan.cursor)
        co_return RedisReply::of(std::move(stored));
    }
  }
  co_return RedisReply::of("");
}

// A page may end at a deleted key, which no search would find. False: it has to.
bool end_at_live_key(const RedisCalls& calls, const storage::Bucket& database, KeyPage& page) {
  if (page.next.after.empty()) return true;
  if (page.keys.empty()) return false;
  const std::string& last = page.keys.back().name;
  const bool is_in_same_partition =
      calls.partition_of(database, last) == calls.partition_of(database, page.next.after);
  page.next.after = is_in_same_partition ? redis::stored_key(last) : "";
  return true;
}

RedisReply reply_to_scan(std::uint64_t next, KeyPage& page, const redis::ScanWords& words) {
  std::vector<RedisReply> names;
  for (RedisCalls::Found& key : page.keys)
    if ((!words.pattern.has_value() || redis::matches(*words.pattern, key.name)) &&
        (!words.type.has_value() || absl::AsciiStrToLower(*words.type) == key.type))
      names.push_back(RedisReply::of(std::move(key.name)));
  return redis::scan_reply(next, std::move(names));
}

}  // namespace

std::optional<std::string> Cursors::use(std::uint64_t cursor) {
  const MutexLock lock(mutex_);
  return keys_.use(cursor);
}

void Cursors::keep(std::uint64_t cursor, const std::string& key) {
  const MutexLock lock(mutex_);
  keys_.keep(cursor, key);
}

RedisReply Cursors::parse(const redis::Args& args, Scan& scan) {
  const auto cursor = redis::to_number(args[1]);
  if (!cursor.has_value() || *cursor < 0) return RedisReply::error("ERR invalid cursor");
  scan.cursor = static_cast<std::uint64_t>(*cursor);
  return redis::read_scan_words(args, 2, true, scan.words);
}

Task<Cursors::Start> Cursors::find_start(const RedisCalls& calls, const Shards& shards, Scan scan) {
  Start start;
  if (scan.cursor < calls.partitions(scan.database)) co_return start;
  if (std::optional<std::string> known = use(scan.cursor); known.has_value()) {
    start.after = *std::move(known);
    co_return start;
  }
  const redis::Args no_next;
  const std::string prefix = prefix_of_scan(scan);
  RedisReply key = co_await ask_shared_cursors(calls, shards, scan, no_next);
  start.has_searched = key.kind != RedisReply::Kind::kText;
  if (start.has_searched) key = co_await search_cursor(calls, scan, prefix);
  if (key.is_error())
    start.error = std::move(key);
  else
    start.after = std::move(key.text);
  co_return start;
}

std::uint64_t Cursors::issue(const RedisCalls& calls, const Shards& shards, const Scan& scan,
                             const Position& next) {
  const std::uint32_t partitions = calls.partitions(scan.database);
  const std::uint64_t cursor = cursor_at(scan.database, next.partition, next.after, partitions);
  if (cursor >= partitions) {
    keep(cursor, next.after);
    const redis::Args shared{std::to_string(cursor), next.after};
    ask_shared_cursors(calls, shards, scan, shared).start([](const RedisReply&) {});
  }
  return cursor;
}

Task<RedisReply> Cursors::next_page(const RedisCalls& calls, const Shards& shards, Scan scan) {
  std::uint64_t digests = 1;
  std::uint64_t digest = 0;
  if (calls.sees_owned_only(scan.database)) {
    digests = kOwnershipDigests;
    digest = stable_hash(absl::StrJoin(calls.visible_partitions(scan.database), " ")) % digests;
  }
  scan.cursor = scan.cursor % digests == digest ? scan.cursor / digests : 0;

  const Start start = co_await find_start(calls, shards, scan);
  if (start.error.is_error()) co_return start.error;
  const std::string prefix = prefix_of_scan(scan);
  const Position from{static_cast<std::uint32_t>(scan.cursor % calls.partitions(scan.database)),
                      start.after};
  KeyPage page = co_await calls.list_keys(scan.database, from, page_size_of(scan), prefix);
  // The next cursor may need a search too, and the scan has to get on.
  while (!end_at_live_key(calls, scan.database, page) && start.has_searched)
    page = co_await calls.page_after(scan.database, page, prefix);
  if (page.error.is_error()) co_return page.error;
  const std::uint64_t next =
      page.has_more ? issue(calls, shards, scan, page.next) * digests + digest : 0;
  co_return reply_to_scan(next, page, scan.words);
}

redis::Args Cursors::page_command(const Scan& scan, const Start& start) {
  return {redis::kListKeys, start.after, std::to_string(page_size_of(scan)), prefix_of_scan(scan)};
}

RedisReply Cursors::reply_from_page(const RedisCalls& calls, const Shards& shards, const Scan& scan,
                                    RedisReply listed) {
  if (listed.is_error()) return listed;
  KeyPage page;
  page.add(std::move(listed));
  end_at_live_key(calls, scan.database, page);
  return reply_to_scan(issue(calls, shards, scan, page.next), page, scan.words);
}

}  // namespace kv

#include "node/api/resp/database/cursors.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "node/api/resp/calls.h"
#include "node/base/hash.h"
#include "node/redis/glob.h"
#include "node/redis/key/names.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using KeyPage = RedisCalls::KeyPage;

// The cursors below `partitions` stand for the beginnings of the partitions.
std::uint64_t cursor_at(std::uint32_t partition, const std::string& after,
                        std::uint32_t partitions) {
  if (after.empty()) return partition;
  const std::uint64_t hashes = redis::kCursorLimit / partitions - 1;
  return (1 + stable_hash(after) % hashes) * partitions + partition;
}

// The shared cache is in the memory of one partition's primary. This bucket stores nothing.
Task<RedisReply> ask_shared_cursors(const RedisCalls& calls, const Shards& shards,
                                    const Cursors::Scan& scan, const redis::Args& next) {
  constexpr std::int64_t kPatienceMs = 1000;
  const storage::Bucket bucket{PolicyKind::kRedis, "cursors of Redis clients"};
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
      if (cursor_at(partition, stored, partitions) == scan.cursor)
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

Task<RedisReply> Cursors::next_page(const RedisCalls& calls, const Shards& shards, Scan scan) {
  const std::uint32_t partitions = calls.partitions(scan.database);
  const std::string prefix = redis::literal_prefix(scan.words.pattern.value_or(""));
  std::optional<std::string> after = scan.cursor < partitions ? std::string() : use(scan.cursor);
  bool has_searched = false;
  if (!after.has_value()) {
    const redis::Args no_next;
    RedisReply key = co_await ask_shared_cursors(calls, shards, scan, no_next);
    has_searched = key.kind != RedisReply::Kind::kText;
    if (has_searched) key = co_await search_cursor(calls, scan, prefix);
    if (key.is_error()) co_return key;
    after = std::move(key.text);
  }

  constexpr std::int64_t kMost = 10'000;
  const Position from{static_cast<std::uint32_t>(scan.cursor % partitions), *std::move(after)};
  const auto count = static_cast<std::size_t>(std::min(scan.words.count, kMost));
  KeyPage page = co_await calls.list_keys(scan.database, from, count, prefix);
  // The next cursor may need a search too, and the scan has to get on.
  while (!end_at_live_key(calls, scan.database, page) && has_searched)
    page = co_await calls.page_after(scan.database, page, prefix);
  if (page.error.is_error()) co_return page.error;

  const std::uint64_t next =
      page.has_more ? cursor_at(page.next.partition, page.next.after, partitions) : 0;
  if (next >= partitions) {
    keep(next, page.next.after);
    const redis::Args shared{std::to_string(next), page.next.after};
    ask_shared_cursors(calls, shards, scan, shared).start([](const RedisReply&) {});
  }
  co_return reply_to_scan(next, page, scan.words);
}

}  // namespace kv

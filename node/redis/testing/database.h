// A database at one replica with a disk of its own, for tests: run("SET k v") says what redis-cli would.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>
#include <optional>
#include <sstream>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "node/base/check.h"
#include "node/keyspace/index/index_builder.h"
#include "node/keyspace/testing/keyspace_on_disk.h"
#include "node/keyspace/visible_range.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/database/key_listing.h"
#include "node/redis/key/key_writer.h"
#include "node/redis/table/commands.h"
#include "node/redis/testing/costs.h"
#include "node/redis/testing/say.h"
#include "node/replica/garbage_collection.h"
#include "node/ring/topology.h"

namespace kv::redis {

// Of a database in which small keys count as large.
constexpr std::size_t kLeavesAtOnce = 16;

constexpr std::size_t kCacheBytes = 16 << 20;

class Database {
 public:
  // `leaves_at_once`: larger keys are read over several turns, and deleted by one write.
  explicit Database(std::size_t number = 0, std::size_t replicas = 1,
                    std::size_t leaves_at_once = 2048, const KeyCounts::Limits& counts = {},
                    std::size_t cache_bytes = kCacheBytes)
      : replica_(number, replicas, cache_bytes, {.small_leaves = leaves_at_once}),
        orders_({.leaves_at_once = leaves_at_once}),
        counts_(
            replica_.keyspace_events().leaves, [](std::string_view) { return Partition{0}; },
            counts) {
    replica_.reopen(kLatestFormat);
    set_wall(1'000'000);
  }

  void set_wall(std::int64_t ms) {
    wall_.ms = ms;
    replica_.set_wall_ms(ms);
  }
  void set_region(std::uint64_t number) { region_ = number; }
  WallMs wall() const { return wall_; }
  void restart() {
    replica_.keyspace_events().leaves.note_all();
    replica_.reopen();
  }
  void forget_cursors() { cursors_ = {}; }
  sim::KeyspaceOnDisk& replica() { return replica_; }
  Keyspace& keyspace() { return replica_.keyspace(); }
  storage::Bucket& bucket() { return bucket_; }

  RedisReply run(const Args& args) {
    if (is_about_all(args)) return run_as_script(args);
    const Command* command = find_command(args.at(0));
    KV_CHECK(command != nullptr && command->run != nullptr, "a command about one key");
    if (!fits(command->single_key_arity(), args.size()))
      return wrong_number_of_arguments(command->name);
    PartialRead partial;
    while (true) {
      const auto reply = try_to_run(*command, args, partial);
      if (reply.has_value()) return *reply;
      ++turns_;
      orders_.begin_turn();
    }
  }
  std::string run(const std::string& line) {
    std::istringstream words(line);
    Args args;
    for (std::string word; words >> word;) args.push_back(word);
    return say(run(args));
  }

  // None: it has to wait for a later turn.
  std::optional<RedisReply> try_to_run(const Args& args) {
    PartialRead partial;
    return try_to_run(*find_command(args.at(0)), args, partial);
  }
  void begin_turn() { orders_.begin_turn(); }
  std::size_t turns() const { return turns_; }  // that commands have waited for

  Costs take_costs() { return std::exchange(costs_, {}); }  // of commands since the last call
  KeyCounts& counts() { return counts_; }

  // As the commands of earlier versions did it.
  void write(const storage::Leaf& leaf, const std::string& value) {
    replica_.change([&](Transaction& tx) {
      const std::string key = storage::leaf_key(bucket_, "k", leaf);
      KV_CHECK(replica_->write(tx, replica_.hlc(), {.key = key, .value = value}).ok(),
               "a disk without faults");
    });
  }

  std::string stored(const storage::Leaf& leaf) {
    const storage::WriteBatch none;
    const auto object = replica_->read(storage::View(replica_.engine(), none),
                                       storage::leaf_key(bucket_, "k", leaf));
    return object->versions.at(0).value.value_or("");
  }

  // What the last command has written.
  const std::vector<Delta>& deltas() const { return deltas_; }
  void apply(const std::vector<Delta>& deltas) {
    for (const Delta& delta : deltas) replica_.apply(delta);
  }

  template <typename Read>
  std::invoke_result_t<Read, const DatabaseView&> with_keys(const Read& read) {
    const storage::WriteBatch none;
    const CountedReads counted(replica_.engine(), costs_);
    const storage::View view(counted, none);
    return read(DatabaseView{keyspace(), view, wall_, bucket_, &orders_});
  }

  // Names and types of `count` keys after `after`, and the last one looked at.
  std::string keys_after(const std::string& after, std::size_t count,
                         const std::string& prefix = "") {
    const auto page = with_keys(
        [&](const DatabaseView& keys) { return redis::keys_after(keys, after, count, prefix); });
    KV_CHECK(page.ok(), "a disk without faults");
    std::string text;
    for (const KeyPage::Found& found : page->keys)
      text += found.name + ":" + to_string(found.type) + " ";
    return text + "| " + page->last;
  }

  void keep_up(std::size_t deletes = 1000) {
    replica_->note_durable(replica_->clock());
    replica_.change([&](Transaction& tx) {
      KV_CHECK(prune_log(*replica_, tx, wall_, 1000).ok(), "a disk without faults");
      KV_CHECK(drop_due(*replica_, tx, wall_, 1000).ok(), "a disk without faults");
      KV_CHECK(keyspace().delete_expired(tx, replica_.hlc(), wall_, deletes).ok(),
               "a disk without faults");
      KV_CHECK(keyspace().segments().delete_orphans(tx, replica_.hlc(), 1000).ok(),
               "a disk without faults");
      KV_CHECK(keyspace().lazy_deletes().collect_garbage(tx, replica_.hlc(), 1000).ok(),
               "a disk without faults");
    });
  }
  // Does the background work on stored indexes, for up to `leaves` leaves.
  void build_indexes(std::size_t leaves = 1'000'000) {
    replica_.change([&](Transaction& tx) {
      KV_CHECK(kv::build_indexes(keyspace(), tx, leaves).ok(), "a disk without faults");
    });
  }
  // As a scan finds them, `page` at a time.
  std::vector<Item> items_shown(std::size_t page = 1000) {
    const storage::WriteBatch none;
    const storage::View view(replica_.engine(), none);
    std::vector<Item> all;
    for (bool more = true; more;) {
      std::vector<Item> items;
      const std::string from = all.empty() ? "" : storage::next_key(all.back().key);
      more = false;
      KV_CHECK(
          read_visible_range(keyspace(), view, wall_, from, "", page, 1 << 20, items, more).ok(),
          "a disk without faults");
      more |= items.size() > page;
      if (items.size() > page) items.resize(page);
      all.insert(all.end(), items.begin(), items.end());
    }
    return all;
  }
  // The other one is away.
  void cut_log(std::uint64_t max_entries) {
    replica_.change([&](Transaction& tx) {
      KV_CHECK(kv::cut_log(*replica_, tx, std::vector<bool>(2, false), max_entries, 1000).ok(),
               "a disk without faults");
    });
  }
  // What the other one holds on its disk.
  void hear(Database& other) {
    replica_->note_peer(other.replica_.index(), other.replica_->clock(), other.replica_->durable());
  }
  std::size_t stored_objects() {
    std::size_t objects = 0;
    const absl::Status scanned =
        replica_.engine().scan(storage::Family::kObjects, "", "", [&](auto, auto) {
          ++objects;
          return true;
        });
    KV_CHECK(scanned.ok(), "a disk without faults");
    return objects;
  }

 private:
  RedisReply run_as_script(const Args& args) {
    const auto run_one = [&](const Args& one) { return run(one); };
    const auto flush = [&] {
      std::optional<RedisReply> reply;
      deltas_.clear();
      change_counted([&](Transaction& tx) {
        reply = flush_at_once(
            keyspace(), tx, replica_.hlc(), bucket_, orders_,
            [](std::string_view) { return Partition{0}; }, deltas_);
      });
      return reply;
    };
    return with_keys([&](const DatabaseView& keys) {
      return run_about_all(args, {.database = keys,
                                  .counts = counts_,
                                  .run = run_one,
                                  .rng = rng_,
                                  .cursors = cursors_,
                                  .flush_at_once = flush});
    });
  }

  template <typename Change>
  void change_counted(const Change& change) {
    replica_.change([&](Transaction& plain) {
      const CountedReads counted(replica_.engine(), costs_);
      Transaction tx{storage::View(counted, plain.batch), plain.batch, plain.wall};
      change(tx);
      keyspace().flush(tx.batch);
      for (const auto& [key, made] : tx.batch.changes())
        costs_.bytes_written += key.second.size() + made.value.value_or("").size();
    });
  }

  // None: its key is being read.
  std::optional<RedisReply> try_to_run(const Command& command, const Args& args,
                                       PartialRead& partial) {
    std::optional<RedisReply> reply;
    std::vector<LeafWrite> rest;
    deltas_.clear();
    change_counted([&](Transaction& tx) {
      Key key(keyspace(), tx.view, wall_, bucket_, args.at(1), &orders_, false);
      key.elements().continue_from(partial);
      key.set_region(region_);
      Call call{args, key, rng_, cursors_};
      reply = command.run(call);
      if (key.orders().is_deferred()) reply.reset();
      if (!reply.has_value() || reply->is_error()) return;
      const absl::Status applied =
          KeyWriter(key, keyspace(), tx, replica_.hlc(), deltas_).apply(true);
      if (key.orders().is_deferred()) return reply.reset();
      if (!applied.ok()) reply = RedisReply::error("ERR " + std::string(applied.message()));
      if (applied.ok()) rest = key.writes().take_pending();
    });
    while (!rest.empty())
      change_counted([&](Transaction& tx) {
        Key key(keyspace(), tx.view, wall_, bucket_, args.at(1), &orders_, false);
        const absl::Status done =
            KeyWriter(key, keyspace(), tx, replica_.hlc(), deltas_).resume(std::move(rest));
        KV_CHECK(done.ok(), "a disk without faults");
        rest = key.writes().take_pending();
        ++turns_;
      });
    return reply;
  }

  sim::KeyspaceOnDisk replica_;
  Orders orders_;
  KeyCounts counts_;
  Costs costs_;
  std::size_t turns_ = 0;
  storage::Bucket bucket_{PolicyKind::kRedis, "redis0"};
  WallMs wall_;
  std::uint64_t region_ = 0;
  Rng rng_{1};
  ScanCursors cursors_;
  std::vector<Delta> deltas_;
};

// Time passes; both keep up, exchange what the other lacks, and say what they hold.
inline void live_on(Database& a, Database& b, std::int64_t ms, int turns = 6) {
  for (Database* db : {&a, &b}) db->set_wall(db->wall().ms + ms);
  for (int i = 0; i < turns; ++i) {
    a.keep_up();
    b.keep_up();
    a.replica().repair_from(b.replica());
    b.replica().repair_from(a.replica());
    a.hear(b);
    b.hear(a);
  }
}

// What each line is answered, one after another in a database of their own: also where every key counts as large.
inline void expect(std::initializer_list<std::pair<const char*, std::string>> steps) {
  for (const std::uint32_t format : {2U, kLatestFormat})
    for (const std::size_t leaves_at_once : {2048, 1}) {
      Database db(0, 1, leaves_at_once);
      db.replica().reopen(format);
      for (const auto& [line, answer] : steps)
        EXPECT_EQ(db.run(line), answer)
            << line << ", with " << leaves_at_once << " leaves at once, in format " << format;
    }
}

}  // namespace kv::redis

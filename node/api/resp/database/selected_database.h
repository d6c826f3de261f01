// SelectedDatabase: the database that a client has chosen with SELECT.
//
// A database is a bucket, which can be created or dropped at any time. This class caches the
// bucket's kind (strict or not, and its layout) until the catalog changes.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include "node/api/resp/calls.h"
#include "node/api/resp/client_list.h"
#include "node/redis/table/arguments.h"

namespace kv {

class SelectedDatabase {
 public:
  // Selects database 0. All arguments must outlive this object.
  SelectedDatabase(const Buckets& buckets, const RedisCalls& calls, const RedisClientInfo& info)
      : buckets_(buckets), calls_(calls), info_(info) {}

  int number() const { return number_; }
  // Returns the name of the database's bucket.
  std::string name() const { return redis_database(number_); }
  void select(int number) { number_ = number; }

  // Returns true if open() has found the bucket, and the catalog has not changed since.
  bool is_open() const { return opened_stamp_ == current_stamp(); }
  // Looks the bucket up unless is_open(), and then calls `then` on any thread. Instead of `then` it
  // calls `done` with the error if the lookup fails, or with null if the connection has ended.
  void open(const RedisCalls::Done& done, std::function<void()> then);

  // These describe the bucket that open() found last. If there was none, they describe the
  // bucket that the first write will create.
  storage::Bucket bucket() const;
  bool is_strict() const { return is_strict_; }
  BucketLayout layout() const { return layout_; }
  bool is_single_partition() const { return layout_ == BucketLayout::kSingle; }

 private:
  // Combines the catalog's version and the database number into one value, which is never 0.
  std::uint64_t current_stamp() const;

  const Buckets& buckets_;
  const RedisCalls& calls_;
  const RedisClientInfo& info_;
  int number_ = 0;
  std::atomic<std::uint64_t> opened_stamp_{
      0};  // The last lookup's stamp, or 0 if it found nothing.
  std::atomic<BucketLayout> layout_{BucketLayout::kHashed};
  std::atomic<bool> is_strict_{false};
};

inline bool is_database_number(std::int64_t number) {
  return number >= 0 && number < kRedisDatabases;
}
// Returns the error for a number that fails is_database_number().
RedisReply no_such_database();

// Returns the number of the database that is selected after the command `args`, if `before` was
// selected before it. Only a valid SELECT changes it.
int database_after(const redis::Args& args, int before);

}  // namespace kv

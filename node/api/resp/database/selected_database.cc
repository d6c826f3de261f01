#include "node/api/resp/database/selected_database.h"

#include <utility>

namespace kv {

std::uint64_t SelectedDatabase::current_stamp() const {
  const std::uint64_t changes = buckets_.catalog_changes();
  return (1 + changes) * kRedisDatabases + static_cast<std::uint64_t>(number_);
}

storage::Bucket SelectedDatabase::bucket() const {
  storage::Bucket database{is_strict_ ? PolicyKind::kStrict : PolicyKind::kRedis, name()};
  database.layout = layout_;
  return database;
}

void SelectedDatabase::open(const RedisCalls::Done& done, std::function<void()> then) {
  if (is_open()) return then();
  calls_.open(name(), [this, done, stamp = current_stamp(), then = std::move(then)](
                          const storage::Bucket& database, bool exists, RedisReply error) {
    if (error.is_error() || info_.has_ended) return done(std::move(error));
    layout_ = database.layout;
    is_strict_ = database.policy == PolicyKind::kStrict;
    opened_stamp_ = exists ? stamp : 0;
    then();
  });
}

RedisReply no_such_database() { return RedisReply::error("ERR DB index is out of range"); }

int database_after(const redis::Args& args, int before) {
  const std::int64_t number = args[0] == "SELECT" ? redis::to_number(args[1]).value_or(-1) : -1;
  return is_database_number(number) ? static_cast<int>(number) : before;
}

}  // namespace kv

#include "node/redis/key/key.h"

#include "node/base/limits.h"
#include "node/redis/key/names.h"

namespace kv::redis {

Key::Key(const Keyspace& keyspace, const storage::View& view, WallMs now,
         const storage::Bucket& database, const std::string& name, Orders* orders, bool at_once)
    : view_(keyspace, view, now, database, stored_key(name)),
      orders_(view_, orders, at_once),
      elements_(view_, orders_),
      writes_(view_) {
  if (orders != nullptr) view_.use_index(orders_);
  // A single-partition database puts a marker before each name, which counts against the limit.
  writes_.check_size("key", view_.stored_name().size(),
                     kMaxKeyBytes - (database.is_single_partition() ? storage::kWhole.size() : 0));
}

}  // namespace kv::redis

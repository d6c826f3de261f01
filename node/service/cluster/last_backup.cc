#include "node/service/cluster/last_backup.h"

#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/resolution/object.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// No request can name a bucket with a space.
std::string last_backup_key() {
  return storage::storage_key({PolicyKind::kLww, "last backup"}, "time");
}

std::int64_t backup_time_in(const ClientReadReply& reply) {
  if (reply.items.empty() || reply.items.front().versions.empty()) return 0;
  const auto& versions = reply.items.front().versions;
  const Version* const latest = latest_of(versions);
  std::int64_t ms = 0;
  return absl::SimpleAtoi(latest->value.value_or(""), &ms) ? ms : 0;
}

}  // namespace

// At ONE, since a region that is cut off makes backups too.
void LastBackup::record(Instant deadline,
                        const std::function<void(const v1::Failure&)>& done) const {
  const ClientWrite write{{.key = last_backup_key(),
                           .value = absl::StrCat(wall_now().ms),
                           .level = Level::kOne,
                           .durability = Durability::kDisk},
                          0,
                          partition_,
                          deadline};
  const auto answer = [done](const ClientWriteReply& reply) {
    done(reply.result.outcome == Outcome::kApplied ? v1::Failure() : to_failure(reply.result, ""));
  };
  if (!shard_.submit(write, answer)) done(not_applied(queue_full()));
}

void LastBackup::refresh() {
  const std::uint64_t changes = shard_.catalog_changes();
  if (read_at_ == changes || is_reading_.exchange(true)) return;
  const ClientGet get{0, partition_, last_backup_key(), Level::kOne,
                      after_ms(monotonic_now(), kDefaultDeadlineMs)};
  const auto answer = [this, changes](const ClientReadReply& reply) {
    if (reply.code == absl::StatusCode::kOk) {
      wall_ms_ = backup_time_in(reply);
      read_at_ = changes;
    }
    is_reading_ = false;
  };
  if (!shard_.submit(get, answer)) is_reading_ = false;
}

}  // namespace kv

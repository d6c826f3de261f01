#include "node/service/auth/catalog.h"

#include "node/base/limits.h"
#include "node/service/convert.h"
#include "node/storage/keys.h"

namespace kv::auth {

void Catalog::read_from(std::string from, std::vector<ReadItem> found, Level level,
                        Instant deadline, const ReadDone& done) const {
  ClientScan scan{0,
                  partition_,
                  std::move(from),
                  storage::prefix_end(Records::prefix()),
                  static_cast<std::uint32_t>(kMaxScanPageItems),
                  static_cast<std::uint32_t>(kMaxScanPageBytes),
                  level,
                  deadline};
  const auto answer = [=, this, before = std::move(found)](ClientReadReply page) {
    page.items.insert(page.items.begin(), before.begin(), before.end());
    if (page.code != absl::StatusCode::kOk || !page.more) return done(std::move(page));
    read_from(storage::next_key(page.last), std::move(page.items), level, deadline, done);
  };
  if (shard_.submit(std::move(scan), answer)) return;
  ClientReadReply refused;
  refused.code = queue_full().code();
  refused.message = std::string(queue_full().message());
  done(std::move(refused));
}

void Catalog::write(const std::vector<Records::Write>& writes, Level level, Instant deadline,
                    const WriteDone& done) const {
  if (writes.empty()) return done({});
  const auto after_rest = [done](v1::Failure failure) {
    if (failure.code() == 0) return done(failure);
    failure.set_code(static_cast<int>(absl::StatusCode::kDeadlineExceeded));
    failure.set_outcome(v1::Failure::UNKNOWN);
    failure.set_message("a part of the change was made: retry it. The rest: " + failure.message());
    done(failure);
  };
  const auto after_first = [=, this](const ClientWriteReply& written) {
    if (written.result.outcome != Outcome::kApplied) return done(to_failure(written.result, ""));
    write({writes.begin() + 1, writes.end()}, level, deadline, after_rest);
  };
  ClientWrite first{{.key = writes.front().key,
                     .value = writes.front().value,
                     .token = writes.front().token,
                     .level = level,
                     .durability = Durability::kDisk},
                    0,
                    partition_,
                    deadline};
  if (!shard_.submit(std::move(first), after_first)) done(not_applied(queue_full()));
}

}  // namespace kv::auth

// What a replica stores for strict keys. When it may do so is for node/strict/ to say.
#include <algorithm>

#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Between two attempts to have a value expire.
constexpr std::int64_t kSoonestAgainMs = 3'000;
constexpr std::int64_t kLatestAgainMs = 30'000;

}  // namespace

void Replica::vote(Transaction& tx, const std::string& key, Object held, const Version& version) {
  if (version.dot == next_dot()) KV_ISSUED((Delta{key, version, Clock{version.dot}}));
  const Traits before = traits_of(key, held);
  const bool is_new = !state_.clock.contains(version.dot);
  held.versions = {version};
  held.voted = version.hlc;
  mark_processed(tx.batch, key, Clock{version.dot}, perishables_of(held));
  save(tx.batch, key, std::move(held), before);
  if (is_new) tx.batch.announce(storage::object_key(partition_, key), Clock{version.dot});
}

void Replica::reserve(Hlc ballot) {
  state_.reserved = std::max(state_.reserved, ballot);
  touch();
}

void Replica::set_forgot(bool forgot) {
  state_.forgot = forgot;
  touch();
}

// That may fail for want of a majority, so it comes to mind again, ever more seldom.
void Replica::ask_to_expire(storage::WriteBatch& batch, const std::string& key,
                            const Version& version, WallMs now) {
  const std::int64_t late_ms = now.ms - version.expires.ms;
  drop_later(batch, key, WallMs{now.ms + std::clamp(late_ms, kSoonestAgainMs, kLatestAgainMs)});
  if (news_ != nullptr)
    news_->to_expire.push_back(
        {partition_, key, version.expires, late_ms >= kSoonestAgainMs, version.value->size()});
}

void Replica::expire_after(Transaction& tx, const std::string& key, std::int64_t ms) {
  if (ms < kSoonestAgainMs) drop_later(tx.batch, key, WallMs{tx.wall.ms + ms});
}

}  // namespace kv

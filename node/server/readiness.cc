#include "node/server/readiness.h"

#include <future>
#include <memory>

#include "node/runtime/shard/clock.h"

namespace kv {

Monitoring::Obstacle Readiness::obstacle(bool lacks_users) const {
  using Obstacle = Monitoring::Obstacle;
  if (!ring_.is_member(self_)) return Obstacle::kNoMember;
  if (tls_.has_certificates() && tls_.certificates()->ends_ms() <= machine_wall().ms)
    return Obstacle::kCertificateExpired;
  if (lacks_users) return Obstacle::kUsersUnknown;
  return lacks_data_ ? Obstacle::kNoData : Obstacle::kNone;
}

void Readiness::check_data(bool has_peer) {
  lacks_data_ = finds_data_lacking(has_peer);
  publish();
}

void Readiness::set_lacks_users(bool lacks) {
  if (lacks_users_.exchange(lacks) != lacks) publish();
}

void Readiness::publish() {
  const MutexLock lock(mutex_);
  clients_.set_serving(obstacle(lacks_users_) == Monitoring::Obstacle::kNone);
}

// While its replicas are rebuilt, the node serves through others. The catalog is small: it is
// filled as soon as one of them has data.
bool Readiness::finds_data_lacking(bool has_peer) const {
  const auto count = static_cast<std::uint32_t>(shards_.all().size());
  for (std::uint32_t shard = 0; shard < count; ++shard) {
    const auto lacks = std::make_shared<std::promise<bool>>();
    std::future<bool> answer = lacks->get_future();
    shards_.all()[shard]->look([=, this](const Core& core) {
      const Ring& shown = core.ring();
      bool is_lacking = false;
      for (std::uint32_t p = shard; p < shown.all_partitions(); p += count) {
        const Partition partition{static_cast<std::uint16_t>(p)};
        is_lacking |= (!has_peer || partition == shown.catalog()) &&
                      shown.is_replica(partition, self_) && shown.replicas(partition).size() > 1 &&
                      !core.inspect().is_in_sync(partition);
      }
      lacks->set_value(is_lacking);
    });
    if (answer.get()) return true;
  }
  return false;
}

}  // namespace kv

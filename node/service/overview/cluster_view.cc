#include "node/service/overview/cluster_view.h"

#include <algorithm>
#include <utility>

#include "node/runtime/shard/clock.h"
#include "node/service/overview/sums.h"

namespace kv {
namespace {

constexpr std::size_t kAtOnce = 16;  // nodes that are asked

}  // namespace

void ClusterView::stop() {
  MutexLock lock(mutex_);
  to_ask_.clear();
  answered_.wait(lock.native(), [this] {
    mutex_.assert_held();
    return under_way_ == 0;
  });
}

void ClusterView::look(std::function<void()> done) {
  const std::vector<Peer> peers = sources_.peers();
  std::size_t lanes = 0;
  {
    const MutexLock lock(mutex_);
    const bool is_asking = under_way_ > 0;
    const bool is_fresh = elapsed_us(asked_at_, monotonic_now()) < sources_.fresh_us;
    if (is_asking || !is_fresh) waiting_.push_back(std::exchange(done, nullptr));
    if (is_asking) return;
    if (!is_fresh) lanes = begin(peers);
  }
  if (done != nullptr) return done();
  sources_.list_buckets([this](std::vector<v1::Bucket> buckets) {
    if (!buckets.empty()) {
      const MutexLock lock(mutex_);
      buckets_ = std::move(buckets);
    }
    resume();
  });
  for (; lanes > 0; --lanes) resume();
}

// Returns how many questions may begin.
std::size_t ClusterView::begin(const std::vector<Peer>& peers) {
  asked_at_ = monotonic_now();
  to_ask_ = {sources_.self};
  std::map<std::string, Known> known;
  known[sources_.self] = std::move(known_[sources_.self]);
  for (const Peer& peer : peers) {
    Known& before = known[peer.id] = std::move(known_[peer.id]);
    if (peer.is_connected)
      to_ask_.push_back(peer.id);
    else
      before.state = "down";
  }
  known_ = std::move(known);
  const std::size_t lanes = std::min(kAtOnce, to_ask_.size());
  under_way_ = lanes + 1;  // the list of buckets
  return lanes;
}

// After each answer: asks the next node. Who finds none to ask ends, and the last of them tells those who look.
void ClusterView::resume() {
  MutexLock lock(mutex_);
  if (!to_ask_.empty()) {
    const std::string id = std::move(to_ask_.back());
    to_ask_.pop_back();
    lock.unlock();
    sources_.ask(id, [this, id](Answer answer) { handle_answer(id, std::move(answer)); });
    return;
  }
  while (under_way_ == 1 && !waiting_.empty()) {
    const auto looking = std::exchange(waiting_, {});
    lock.unlock();
    for (const auto& done : looking) done();
    lock.lock();
  }
  --under_way_;
  answered_.notify_all();  // with the mutex held: this may be destroyed once it is free
}

void ClusterView::handle_answer(const std::string& id, Answer answer) {
  {
    const MutexLock lock(mutex_);
    Known& known = known_[id];
    known.state = answer.state;
    if (answer.state == "up") {
      known.seen_ms = wall_now().ms;
      known.overview = std::move(answer.overview);
    }
  }
  resume();
}

v1::ClusterOverview ClusterView::overview() const {
  v1::ClusterOverview out;
  out.set_now_ms(wall_now().ms);
  out.set_self(sources_.self);
  *out.mutable_cluster() = sources_.cluster();
  const MutexLock lock(mutex_);
  for (const v1::Bucket& bucket : buckets_) *out.add_buckets() = bucket;
  for (const auto& [id, known] : known_) {
    auto* node = out.add_nodes();
    node->set_id(id);
    node->set_state(known.state);
    node->set_seen_ms(known.seen_ms);
    *node->mutable_overview() = known.overview;
  }
  add_sums(&out);
  return out;
}

}  // namespace kv

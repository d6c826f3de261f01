#include "node/service/overview/overview_report.h"

#include <algorithm>
#include <set>
#include <utility>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

constexpr std::int64_t kListBucketsMs = 500;

bool is_unremarkable(const v1::StatusResponse::Peer& peer) {
  return peer.alive() && peer.debt_dots() == 0 && peer.transfers_owed() == 0;
}

// A node hears only rarely what a peer in another region has. The lag of that region counts instead.
void clear_far_lag(v1::StatusResponse& status) {
  std::set<std::string> far;
  for (const auto& member : status.members())
    if (member.region() != status.region()) far.insert(member.id());
  for (auto& peer : *status.mutable_peers()) {
    if (!far.contains(peer.id())) continue;
    peer.clear_debt_dots();
    peer.clear_debt_age_ms();
  }
}

}  // namespace

OverviewReport::OverviewReport(const StatusReport& status, const Ring& ring, NodeIndex self,
                               const storage::Engine& engine, BucketContents::Sample sample,
                               std::function<std::string()> redis_address)
    : status_(status),
      redis_address_(std::move(redis_address)),
      ring_(ring),
      self_(self),
      history_([&status] { return status.activity(); }),
      contents_(engine, ring, std::move(sample), [this] { return counted_here(); }) {}

void OverviewReport::collect(std::function<void(v1::NodeOverview)> done) {
  status_.collect([this, done = std::move(done)](const StatusReport::MakeStatus& make_status) {
    v1::NodeOverview out;
    *out.mutable_status() = make_status();
    clear_far_lag(*out.mutable_status());
    out.mutable_status()->clear_members();
    auto& peers = *out.mutable_status()->mutable_peers();
    peers.erase(std::remove_if(peers.begin(), peers.end(), is_unremarkable), peers.end());
    history_.fill(out.mutable_activity());
    contents_.fill(&out);
    out.set_redis_address(redis_address_());
    done(std::move(out));
  });
}

// Of the nodes that hold a partition and can be reached the first counts what is in it.
BucketContents::Counts OverviewReport::counted_here() const {
  return [this, all = status_.links()](Partition partition) {
    for (const NodeIndex node : ring_.holders(partition)) {
      if (node == self_) return true;
      if (node.value < all.size() && all[node.value].is_alive) return false;
    }
    return false;
  };
}

void list_for_overview(const Buckets& buckets, std::function<void(std::vector<v1::Bucket>)> done) {
  const auto answer = [done = std::move(done)](const std::vector<storage::Bucket>& found,
                                               const v1::Failure&) {
    std::vector<v1::Bucket> all;
    for (const storage::Bucket& bucket : found) {
      all.push_back(to_proto(bucket));
      all.back().clear_merge();
    }
    done(std::move(all));
  };
  buckets.list(after_ms(monotonic_now(), kListBucketsMs), answer, Level::kOne);
}

}  // namespace kv

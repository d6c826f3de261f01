#include "node/service/cluster/layout.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/base/hash.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

// What is hashed of one of its keys, around the key itself.
v1::LayoutResponse::Bucket placed(const storage::Bucket& bucket, std::uint32_t n) {
  const std::string key = "k";
  const std::string hashed = storage::is_collection(bucket.policy)
                                 ? storage::prefix_of(bucket, key)
                                 : storage::storage_key(bucket, key);
  const std::size_t at = storage::storage_key(bucket, "").size();
  v1::LayoutResponse::Bucket out;
  out.set_name(bucket.name);
  out.set_prefix(hashed.substr(0, at));
  out.set_suffix(hashed.substr(at + key.size()));
  out.set_n(n);
  out.set_separator(bucket.separator);
  return out;
}

// The replicas of the partitions from `first` on.
void add_space(const Ring& ring, std::uint32_t n, const std::vector<std::uint32_t>& places,
               v1::LayoutResponse& layout) {
  const std::uint32_t first = ring.first_partition(n).value;
  const auto replicas = [&](std::uint32_t i) -> const std::vector<NodeIndex>& {
    return ring.replicas(Partition{static_cast<std::uint16_t>(first + i)});
  };
  std::size_t least = n;
  for (std::uint32_t i = 0; i < ring.partitions(); ++i) least = std::min(least, replicas(i).size());
  auto* space = layout.add_spaces();
  space->set_n(static_cast<std::uint32_t>(least));
  for (std::uint32_t i = 0; i < ring.partitions(); ++i)
    for (std::size_t r = 0; r < least; ++r) space->add_replicas(places[replicas(i)[r].value]);
}

// All but the buckets and the version.
v1::LayoutResponse layout_of(const Ring& ring, const Layout::AddressOf& address_of) {
  v1::LayoutResponse layout;
  layout.set_partitions(ring.partitions());
  // A node that was given up as lost is still named where its partitions have not arrived elsewhere.
  std::vector<std::uint32_t> places(ring.nodes().size());
  const std::vector<Member>& members = ring.topology().members;
  for (std::uint32_t place = 0; place < members.size(); ++place) {
    places[ring.node_at(static_cast<std::uint16_t>(place)).value] = place;
    auto* member = layout.add_members();
    member->set_id(members[place].id);
    member->set_client_address(address_of(members[place].id));
    member->set_zone(members[place].zone);
    member->set_region(members[place].region);
  }
  for (const std::uint32_t n : ring.offered()) add_space(ring, n, places, layout);
  return layout;
}

}  // namespace

void Layout::tell(const v1::LayoutRequest& request, Instant deadline,
                  InspectionDone<v1::LayoutResponse> done) const {
  auto answer = [this, known = request.known(), done = std::move(done)](
                    const std::vector<storage::Bucket>& buckets, const v1::Failure&) {
    const Ring ring(ring_);  // one version
    v1::LayoutResponse response = layout_of(ring, address_of_);
    response.set_cluster(cluster_);
    for (const storage::Bucket& bucket : buckets)
      if (bucket.policy != PolicyKind::kRedis)
        *(bucket.separator.empty() ? response.add_buckets() : response.add_grouped_buckets()) =
            placed(bucket, bucket.n > 0 ? bucket.n : static_cast<std::uint32_t>(ring.n()));
    response.set_version(stable_hash(response.SerializeAsString()) | 1);
    if (response.version() == known) {
      v1::LayoutResponse same;
      same.set_cluster(response.cluster());
      same.set_version(known);
      response = std::move(same);
    }
    response.set_id(self_);
    done(std::move(response), {});
  };
  buckets_.list(deadline, std::move(answer), Level::kLocal);
}

}  // namespace kv

// Which nodes hold which keys, as clients are told. While partitions go to other nodes they may have different numbers of replicas:
// clients are told of as many as all have. Thread-safe.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "kv/v1/admin.pb.h"
#include "node/service/buckets/buckets.h"
#include "node/service/cluster/inspection.h"

namespace kv {

class Layout {
 public:
  // Where clients reach a node.
  using AddressOf = std::function<std::string(const std::string& id)>;

  // `ring` and `buckets` outlive it.
  Layout(const Ring& ring, const Buckets& buckets, std::string cluster, std::string self,
         AddressOf address_of)
      : ring_(ring),
        buckets_(buckets),
        cluster_(std::move(cluster)),
        self_(std::move(self)),
        address_of_(std::move(address_of)) {}

  void tell(const v1::LayoutRequest& request, Instant deadline,
            InspectionDone<v1::LayoutResponse> done) const;

 private:
  const Ring& ring_;
  const Buckets& buckets_;
  const std::string cluster_;
  const std::string self_;
  const AddressOf address_of_;
};

}  // namespace kv

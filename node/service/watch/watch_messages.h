// What both kinds of watch send to their clients.
#pragma once

#include <functional>

#include "kv/v1/kv.pb.h"
#include "node/feed/cluster_watch.h"
#include "node/feed/feed.h"

namespace kv {

using DeliverWatch = std::function<void(absl::StatusOr<v1::WatchResponse>)>;

v1::WatchResponse to_response(const Watch& watch, const FeedPage& page);
v1::WatchResponse to_response(const ClusterWatch::Page& page);

}  // namespace kv

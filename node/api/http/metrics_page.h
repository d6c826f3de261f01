// What a node measures, in the text format of Prometheus. Pure.
//
// Every number of StatusResponse is a metric by itself: `reads.hedges` is dunlin_reads_hedges_total, `uptime_ms` is
// dunlin_uptime_seconds, and `debt_dots` of a peer is dunlin_peer_debt_dots{peer="n2"}.
#pragma once

#include <cstdint>
#include <string>

#include "kv/v1/admin.pb.h"
#include "node/service/admission/request_meter.h"
#include "node/service/redis_metrics.h"

namespace kv {

// `memory_limit_bytes`, `last_backup_ms`: 0 if not known.
std::string metrics_page(const v1::StatusResponse& status, const RequestMeter& requests,
                         std::uint64_t memory_limit_bytes = 0, const RedisMetrics& redis = {},
                         std::int64_t last_backup_ms = 0);

}  // namespace kv

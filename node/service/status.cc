#include "node/service/status.h"

#include "node/storage/keys.h"

namespace kv {

#define KV_COPY(name) out->set_##name(from.name);

namespace {

void copy(const AntiEntropyCounters& from, v1::StatusResponse::AntiEntropy* out) {
  KV_ANTI_ENTROPY_COUNTERS(KV_COPY)
}
void copy(const ReadCounters& from, v1::StatusResponse::Reads* out) { KV_READ_COUNTERS(KV_COPY) }
void copy(const ScrubCounters& from, v1::StatusResponse::Scrub* out) { KV_SCRUB_COUNTERS(KV_COPY) }
void copy(const StrictCounters& from, v1::StatusResponse::Strict* out) {
  KV_STRICT_COUNTERS(KV_COPY)
}

}  // namespace

void to_proto(const CoreStatus& from, v1::StatusResponse* out) {
  KV_CORE_COUNTERS(KV_COPY)
  KV_COPY(skewed)
  KV_COPY(clock_skew_ms)
  copy(from.anti_entropy, out->mutable_anti_entropy());
  copy(from.reads, out->mutable_reads());
  copy(from.scrub, out->mutable_scrub());
  copy(from.strict, out->mutable_strict());
  for (const auto& [name, backlog] : from.maintenance_backlog) {
    v1::StatusResponse::MaintenanceTask* const task = out->add_maintenance_tasks();
    task->set_name(name);
    task->set_backlog(backlog);
  }
  for (const FullKey& key : from.full_keys) {
    v1::StatusResponse::FullKey* const full = out->add_full_keys();
    full->set_bucket(std::string(storage::bucket_of(key.key)));
    full->set_key(std::string(storage::user_key_of(key.key)));
    full->set_siblings(key.siblings);
    full->set_bytes(key.bytes);
  }
  for (const auto& [name, status] : from.databases) {
    v1::StatusResponse::Database* const database = out->add_databases();
    database->set_name(name);
    database->set_max_bytes(status.max_bytes);
    database->set_used_bytes(status.used_bytes);
    database->set_evicted_keys(status.evicted_keys);
    database->set_rejected_commands(status.rejected_commands);
  }
}

void to_proto(const PeerStatus& from, v1::StatusResponse::Peer* out) {
  KV_PEER_COUNTERS(KV_COPY)
  out->set_debt_age_ms(static_cast<std::uint64_t>(from.debt_age_ms));
}

void to_proto(const MergeCounters& from, v1::StatusResponse::Merges* out) {
  KV_MERGE_COUNTERS(KV_COPY)
}

void to_proto(const RequestMeter& from, v1::StatusResponse::Requests* out) {
  for (const std::int64_t bound : RequestMeter::kBoundsUs)
    out->add_bounds_us(static_cast<std::uint64_t>(bound));
  for (auto* counts : {out->mutable_reads(), out->mutable_writes()})
    counts->Resize(RequestMeter::kBoundsUs.size() + 1, 0);
  for (std::size_t kind = 0; kind < kRequestKinds.size(); ++kind) {
    const RequestKind each{static_cast<std::uint8_t>(kind)};
    const bool reads =
        each == RequestKind::kGet || each == RequestKind::kLeaves || each == RequestKind::kScan;
    auto* counts = reads ? out->mutable_reads() : out->mutable_writes();
    const RequestMeter::Latencies latencies = from.latencies(each);
    for (std::size_t i = 0; i < latencies.requests.size(); ++i)
      counts->Set(static_cast<int>(i), counts->Get(static_cast<int>(i)) + latencies.requests[i]);
  }
}

}  // namespace kv

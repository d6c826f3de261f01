// What a node reports about itself: for `kv status`, the metrics and the web page. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/v1/admin.pb.h"
#include "kv/v1/overview.pb.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/tls/setup.h"
#include "node/service/admission/request_meter.h"
#include "node/service/auth/authorizer.h"
#include "node/service/operations/operations.h"

namespace kv {

class StatusReport {
 public:
  struct Link {
    bool is_alive = false;
    bool is_tls = false;
    std::int64_t unreachable_ms = 0;
    std::optional<std::int64_t> clock_skew_ms{};
    std::int64_t round_trip_us = 0;  // as in LinkStatus, like the next two
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
  };
  // What is given by reference outlives the report. The functions are called on any thread.
  struct Parts {
    std::string cluster;
    std::string id;
    std::uint64_t incarnation;
    std::string data_dir;
    Instant started;
    const Ring& ring;
    const storage::Engine& engine;
    const Shards& shards;
    tls::Setup& tls;
    const auth::Authorizer& authorizer;
    const Operations& operations;
    const RequestMeter& meter;
    const MemoryBudget& memory;
    std::function<std::vector<Link>()> links;  // by NodeIndex
    std::function<std::string(const std::string& id)> client_address_of;
    std::function<bool(const Ring&)> can_rejoin;  // after the loss of its disk
    std::function<std::uint32_t()> disk_format;
    std::function<std::uint64_t()> write_stall_ms;
    // These are null for a node without a Redis port.
    std::function<std::string()> redis_address{};
    std::function<std::uint64_t()> redis_commands{};
    std::function<std::vector<std::uint64_t>()> redis_latencies{};  // classes of RequestMeter
  };
  using MakeStatus = std::function<v1::StatusResponse()>;

  explicit StatusReport(Parts parts) : parts_(std::move(parts)) {}

  // Asks all shards, and calls back on the thread of one. To make the status takes a while, so the
  // caller chooses the thread for that.
  void collect(const std::function<void(MakeStatus)>& done) const;

  std::vector<Link> links() const { return parts_.links(); }
  v1::Activity activity() const;  // totals since the start

 private:
  v1::StatusResponse make(const std::vector<CoreStatus>& statuses) const;
  void add_members(const Ring& now, const CoreStatus& core, v1::StatusResponse& out) const;

  const Parts parts_;
};

}  // namespace kv

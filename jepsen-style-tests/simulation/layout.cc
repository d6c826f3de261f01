// Clusters of many nodes that hold no data: what their layout costs.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <bit>
#include <fstream>
#include <iostream>
#include <string>

#include "jepsen-style-tests/simulation/commands.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/core/testing/cluster.h"
#include "node/ring/topology_codec.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kRestMs = 5'000;
constexpr std::int64_t kPatienceMs = 600'000;
// A heartbeat, or its answer, as connections carry it (node/api/peer/control.h).
constexpr std::uint64_t kHeartbeatBytes = 26;

std::uint64_t memory_in_use() {
  std::ifstream file("/proc/self/statm");
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  file >> size >> resident;
  return resident * 4096;
}

// A cluster of `nodes` members, and of one node that is to join it.
class Layout {
 public:
  Layout(std::size_t nodes, std::uint32_t partitions)
      : nodes_(nodes), memory_before_(memory_in_use()), cluster_(options_for(nodes, partitions)) {}

  std::string measure() {
    await("all nodes know each other", [&] { return is_ready(); });
    const std::uint64_t memory = (memory_in_use() - memory_before_) / nodes_;
    const Sent before = sent();
    cluster_.run_for(kRestMs);
    const Sent at_rest = since(before);

    ClientChange one_more;
    one_more.change.adds = {{cluster_.ring().nodes().back().id, ""}};
    const std::int64_t agreed_ms = change(std::move(one_more));
    const Sent before_joining = sent();
    const Instant committed = cluster_.now();
    ClientChange commit;
    commit.kind = ClientChange::Kind::kCommit;
    commit.version = cluster_.ring().version();
    change(std::move(commit));
    std::size_t document = 0;
    await("the node has joined", [&] {
      if (cluster_.now() < next_look_) return false;
      next_look_ = after_ms(cluster_.now(), 20);
      document = std::max(document, encode_topology(cluster_.ring().topology()).size());
      return cluster_.ring().topology().plan.state == kv::Plan::State::kDone &&
             cluster_.inspect().is_settled();
    });
    const double rest_s = kRestMs / 1000.0;
    const auto per_node = [&](std::uint64_t count) {
      return static_cast<double>(count) / static_cast<double>(nodes_);
    };
    return absl::StrFormat(
        "| %d | %d ms | %.0f KiB | %.1f MiB | %.0f | %.1f KiB | %.1f s | %.1f MiB |", nodes_,
        agreed_ms, static_cast<double>(document) / 1024, static_cast<double>(memory) / (1 << 20),
        per_node(at_rest.messages) / rest_s, per_node(at_rest.bytes) / rest_s / 1024,
        static_cast<double>(elapsed_us(committed, cluster_.now())) / 1e6,
        per_node(since(before_joining).bytes) / (1 << 20));
  }

 private:
  struct Sent {
    std::uint64_t messages;
    std::uint64_t bytes;
  };

  static ClusterOptions options_for(std::size_t nodes, std::uint32_t partitions) {
    ClusterOptions options;
    options.shards.assign(nodes + 1, 1);
    options.members = nodes;
    options.partitions = partitions;
    options.core.votes = true;
    options.distant_heartbeats = 4;
    return options;
  }

  Sent sent() const {
    return {cluster_.network().messages_sent() + cluster_.heartbeats().sent(),
            cluster_.network().bytes_sent() + cluster_.heartbeats().sent() * kHeartbeatBytes};
  }
  Sent since(const Sent& before) const {
    const Sent now = sent();
    return {now.messages - before.messages, now.bytes - before.bytes};
  }

  template <typename Condition>
  void await(const char* what, const Condition& condition) {
    const bool reached = cluster_.run_until(condition, kPatienceMs);
    KV_CHECK(reached, what);
    std::cerr << nodes_ << " nodes, " << cluster_.now().us / 1000 << " ms: " << what << std::endl;
  }

  bool is_ready() {
    if (cluster_.now() < next_look_) return false;
    next_look_ = after_ms(cluster_.now(), 50);
    for (std::size_t node = 0; node < nodes_; ++node) {
      if (!cluster_.inspect().remembers_votes(node)) return false;
      const CoreStatus status = cluster_.inspect().status(node);
      if (status.replicas_unfit > 0) return false;
    }
    return true;
  }

  // Until every member shows the version that it has made.
  std::int64_t change(ClientChange change) {
    const Instant began = cluster_.now();
    const std::uint64_t version = cluster_.ring().version() + 1;
    change.deadline = after_ms(began, 60'000);
    cluster_.clients().change(0, std::move(change));
    await("all members know the next version", [&] {
      while (shown_ < nodes_ && cluster_.nodes().version(shown_) >= version) ++shown_;
      return shown_ == nodes_;
    });
    shown_ = 0;
    return elapsed_us(began, cluster_.now()) / 1000;
  }

  const std::size_t nodes_;
  const std::uint64_t memory_before_;
  Cluster cluster_;
  Instant next_look_;
  std::size_t shown_ = 0;  // so many, from the first on
};

}  // namespace

int measure_layout(const std::vector<std::size_t>& nodes, std::uint32_t partitions) {
  if (!std::has_single_bit(partitions) || partitions > kMaxPartitions) {
    std::cerr << "--partitions is " << partitions << "; expected a power of two up to "
              << kMaxPartitions << "\n";
    return 2;
  }
  std::cout
      << "| nodes | agree on a version | document | memory of a node | messages a second | sent "
         "a second | one more joins in | sent for it by each node |\n"
         "|---|---|---|---|---|---|---|---|\n";
  // Each in a process of its own, whose memory is that cluster's.
  for (const std::size_t count : nodes) {
    std::cout.flush();
    const pid_t child = fork();
    KV_CHECK(child >= 0, "another process can be started");
    if (child == 0) {
      std::cout << Layout(count, partitions).measure() << std::endl;
      _exit(0);
    }
    int status = 0;
    if (waitpid(child, &status, 0) != child || status != 0) return 1;
  }
  return 0;
}

}  // namespace kv::sim

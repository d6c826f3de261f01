#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>
#include <numeric>
#include <optional>
#include <utility>

#include "client/cli/commands/cluster/health.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/terminal.h"
#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

using Clock = std::chrono::steady_clock;
using Milliseconds = std::chrono::milliseconds;
using Counts = std::vector<std::uint64_t>;

// What has come since `before`; all of it if the node has started anew meanwhile.
Counts since(const Counts& before, const Counts& now) {
  Counts more = now;
  if (before.size() != now.size()) return more;
  for (std::size_t i = 0; i < now.size(); ++i)
    if (now[i] < before[i]) return now;
  for (std::size_t i = 0; i < now.size(); ++i) more[i] -= before[i];
  return more;
}

std::uint64_t sum(const Counts& counts) {
  return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

// The bound that so great a share of the requests kept; none: there were none.
std::optional<std::uint64_t> quantile_us(const Counts& bounds_us, const Counts& counts,
                                         double share) {
  const auto wanted = static_cast<std::uint64_t>(share * static_cast<double>(sum(counts)));
  std::uint64_t seen = 0;
  for (std::size_t i = 0; i < counts.size() && i < bounds_us.size(); ++i) {
    seen += counts[i];
    if (seen > wanted) return bounds_us[i];
  }
  return sum(counts) == 0 || bounds_us.empty() ? std::nullopt : std::optional(bounds_us.back());
}

std::string ms(std::optional<std::uint64_t> us) {
  return us.has_value() ? absl::StrFormat("<%g ms", static_cast<double>(*us) / 1000) : "-";
}

// One node between two looks.
struct Activity {
  std::uint64_t reads = 0;  // a second, with the next two
  std::uint64_t writes = 0;
  std::uint64_t redis = 0;
  std::optional<std::uint64_t> p50_us{};
  std::optional<std::uint64_t> p99_us{};
};

class Top : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.duration("--interval", interval_, "Time between refreshes [1s]");
    flags.number("--count", count_, 0, UINT64_MAX, "Exit after this many refreshes [never]");
  }

  absl::Status check(const Options&) override {
    if (interval_ >= std::chrono::milliseconds(100)) return absl::OkStatus();
    return absl::InvalidArgumentError("--interval must be at least 100ms");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const Interrupt interrupt;
    Keyboard keyboard(console);
    // The first look is to compare with.
    if (const auto denial = client::denial_among(look(client, options)); denial.has_value())
      return report(*denial, false, options.output, console);
    for (std::uint64_t looks = 0; count_ == 0 || looks < count_; ++looks) {
      const Clock::time_point next = looked_ + interval_;
      bool quits = false;
      while (Clock::now() < next && !interrupt.seen() && !quits)
        quits = keyboard.next(std::min(std::chrono::ceil<Milliseconds>(next - Clock::now()),
                                       Milliseconds(50))) == 'q';
      if (interrupt.seen() || quits) break;
      const std::vector<client::NodeStatus> nodes = look(client, options);
      if (options.output == OutputFormat::kJson) {
        console.out << to_line(as_json(nodes));
      } else {
        // In place: from the top left corner, over what was there.
        const char* const before = console.out_is_terminal ? "\x1b[H\x1b[J" : "";
        console.out << before << as_table(nodes, console) << (console.out_is_terminal ? "" : "\n");
      }
      console.out.flush();
      if (!console.out.good()) break;
    }
    return finish_output(kOk, options.output, console);
  }

 private:
  std::vector<client::NodeStatus> look(client::Client& client, const Options& options) {
    std::vector<client::NodeStatus> nodes = client.status(options.timeout);
    const Clock::time_point now = Clock::now();
    looked_ = now;
    activities_.clear();
    for (const client::NodeStatus& node : nodes) {
      if (!node.report.has_value()) continue;
      const client::NodeReport::Requests& requests = node.report->requests;
      const auto [before, at] = std::exchange(before_[node.id], {requests, now});
      const double seconds = std::chrono::duration<double>(now - at).count();
      const Counts reads = since(before.reads, requests.reads);
      const Counts writes = since(before.writes, requests.writes);
      Counts all = reads;
      for (std::size_t i = 0; i < std::min(all.size(), writes.size()); ++i) all[i] += writes[i];
      const auto a_second = [&](std::uint64_t count) {
        return static_cast<std::uint64_t>(std::llround(static_cast<double>(count) / seconds));
      };
      // What is in a batch counts, not the batch.
      const Counts batched =
          since({before.batches, before.batched_reads, before.batched_writes},
                {requests.batches, requests.batched_reads, requests.batched_writes});
      const std::uint64_t single_writes = sum(writes) - std::min(sum(writes), batched[0]);
      activities_[node.id] = {.reads = a_second(sum(reads) + batched[1]),
                              .writes = a_second(single_writes + batched[2]),
                              .redis = a_second(since({before.redis}, {requests.redis})[0]),
                              .p50_us = quantile_us(requests.bounds_us, all, 0.5),
                              .p99_us = quantile_us(requests.bounds_us, all, 0.99)};
    }
    return nodes;
  }

  static std::uint64_t owed_for_ms(const client::NodeReport& report) {
    std::uint64_t ms = 0;
    for (const client::NodeReport::Peer& peer : report.peers) ms = std::max(ms, peer.debt_age_ms);
    return ms;
  }

  std::string as_table(const std::vector<client::NodeStatus>& nodes, const Console& console) const {
    Table table({"NODE", "STATE", "READS/S", "WRITES/S", "REDIS/S", "P50", "P99", "LAG", "FOR",
                 "CLOCK", "KEYS", "MEMORY"});
    for (const client::NodeStatus& node : nodes) {
      const std::string id = node.id.empty() ? node.address : node.id;
      if (!node.report.has_value()) {
        table.add({id, "unreachable"});
        continue;
      }
      const client::NodeReport& report = *node.report;
      const Activity& now = activities_.at(node.id);
      const std::uint64_t dots = owed(report);
      table.add({id, report.skewed ? "skewed" : "alive", with_commas(now.reads),
                 with_commas(now.writes), with_commas(now.redis), ms(now.p50_us), ms(now.p99_us),
                 with_commas(dots),
                 dots == 0 ? "-" : human_duration(std::chrono::milliseconds(owed_for_ms(report))),
                 absl::StrFormat("%+d ms", report.clock_skew_ms), with_commas(report.keys),
                 human_bytes(report.memory_bytes)});
    }
    // It may have been made wider or narrower meanwhile.
    if (console.out_is_terminal)
      table.fit(terminal_width(console.width),
                {"MEMORY", "KEYS", "FOR", "CLOCK", "REDIS/S", "P50", "LAG"});
    return table.take();
  }

  Json as_json(const std::vector<client::NodeStatus>& nodes) const {
    Json list = Json::array();
    for (const client::NodeStatus& node : nodes) {
      Json one = {{"id", node.id}, {"address", node.address}};
      one["state"] = !node.report.has_value() ? "unreachable"
                     : node.report->skewed    ? "skewed"
                                              : "alive";
      if (node.report.has_value()) {
        const Activity& now = activities_.at(node.id);
        one["reads_per_s"] = now.reads;
        one["writes_per_s"] = now.writes;
        one["redis_per_s"] = now.redis;
        if (now.p50_us.has_value()) one["p50_us"] = *now.p50_us;
        if (now.p99_us.has_value()) one["p99_us"] = *now.p99_us;
        one["owed_dots"] = owed(*node.report);
        one["owed_for_ms"] = owed_for_ms(*node.report);
        one["clock_skew_ms"] = node.report->clock_skew_ms;
      }
      list.push_back(std::move(one));
    }
    return {{"nodes", std::move(list)}};
  }

  std::chrono::milliseconds interval_{1000};
  std::uint64_t count_ = 0;
  Clock::time_point looked_{};
  std::map<std::string, std::pair<client::NodeReport::Requests, Clock::time_point>>
      before_;  // by id
  std::map<std::string, Activity> activities_;
};

}  // namespace

CommandEntry top_command() {
  constexpr const char* kHelp = R"help(
Shows what each node does now, and again every second, in place. q or Ctrl-C ends it.

  READS/S, WRITES/S  reads and writes of clients that ended in the last
                     interval, also those in batches
  REDIS/S            commands of Redis clients
  P50, P99           the median and the 99th percentile of their latency
  LAG, FOR           replication lag: writes that other nodes are not known to
                     have, and the age of the oldest
  CLOCK              the node's clock minus the majority's

On a narrow terminal some columns are left out.

Without a terminal each refresh is printed below the last. With -o json each is
one object: nodes[], with id, address, state, reads_per_s, writes_per_s,
redis_per_s, p50_us, p99_us, owed_dots, owed_for_ms and clock_skew_ms.
)help";
  return {"top", "Show live throughput and latency of each node", kHelp, make_command<Top>};
}

}  // namespace kv::cli

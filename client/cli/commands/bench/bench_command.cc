// bench: stores records, keeps requests under way for a while, prints how many were answered and how fast, and tidies up.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>

#include <cmath>
#include <thread>

#include "client/cli/commands/bench/data_set.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/import/screen.h"
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/text/human.h"
#include "client/src/load/generator.h"
#include "client/src/regions.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

using client::load::kKinds;
using client::load::LoadGenerator;
using client::load::LoadReport;
using client::load::Outcomes;

double in_microseconds(std::chrono::nanoseconds time) {
  return std::round(static_cast<double>(time.count()) / 100) / 10;
}

std::string in_milliseconds(std::chrono::nanoseconds time) {
  return absl::StrFormat("%.3f", static_cast<double>(time.count()) / 1e6);
}

double per_second(std::uint64_t operations, std::chrono::nanoseconds time) {
  return time.count() == 0
             ? 0
             : static_cast<double>(operations) * 1e9 / static_cast<double>(time.count());
}

Outcomes sum(const LoadReport& report) {
  Outcomes sum;
  for (const Outcomes& each : report.by_kind) {
    sum.latency.add(each.latency);
    sum.errors += each.errors;
    sum.absent += each.absent;
  }
  return sum;
}

Json quantiles(const client::load::Histogram& latency) {
  return {{"p50", in_microseconds(latency.quantile(0.5))},
          {"p99", in_microseconds(latency.quantile(0.99))},
          {"p999", in_microseconds(latency.quantile(0.999))},
          {"max", in_microseconds(latency.max())}};
}

// If nobody has named any, or none of the region, those that the cluster has there.
std::vector<std::string> measured_nodes(const Options& options, client::Client& client) {
  if (!options.are_default_endpoints && options.region.empty()) return options.endpoints;
  const std::vector<client::NodeStatus> nodes = client.status(options.timeout);
  std::string region = client::first_region(nodes, options.endpoints);
  if (region.empty() && !options.are_default_endpoints) return options.endpoints;
  if (!region.empty() && !options.region.empty()) region = options.region;
  std::vector<std::string> members;
  std::vector<std::string> named;
  for (const client::NodeStatus& node : nodes) {
    if (!region.empty() && client::region_of(nodes, node.id) != region) continue;
    members.push_back(node.address);
    if (!options.are_default_endpoints && std::ranges::count(options.endpoints, node.address) > 0)
      named.push_back(node.address);
  }
  if (!named.empty()) return named;
  // For a region that does not exist the first request says so.
  return members.empty() ? options.endpoints : members;
}

class Bench : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags
        .choice("WORKLOAD", workload_,
                names({"put", "get", "mixed", "a", "b", "c", "d", "e", "f", "group"}), "What to do")
        .required();
    flags.number("--records", records_, 1, client::load::kMaxRecords,
                 "Records to work on [100000]");
    flags.number("--value-size", value_size_, 0, client::kMaxValueBytes,
                 "Bytes of each value [100]");
    const Choices<client::load::Keys> keys = {{"uniform", client::load::Keys::kUniform},
                                              {"zipfian", client::load::Keys::kZipfian},
                                              {"latest", client::load::Keys::kLatest}};
    keys_given_ =
        flags.choice("--keys", keys_, keys, "Which records are asked for most [as WORKLOAD says]");
    flags.number("--callers", callers_, 1, 10'000, "Concurrent requests [32]");
    flags.number("--pipeline", pipeline_, 1, client::kMaxBatchOperations,
                 "Operations in each request [1]");
    flags.number("--rate", rate_, 1, 10'000'000,
                 "Operations per second, of all callers together [unlimited]");
    flags.seconds("--seconds", duration_, "How long to measure [10]");
    flags.seconds("--warmup", warmup_, "Warm-up time [2]");
    flags.durability(durability_, "What writes survive: the process, or power loss [os]");
    flags.choice("--policy", policy_, names({"lww", "strict"}),
                 "Policy of the records' bucket [lww]");
    flags.on("--unary", unary_, "Make a gRPC call for each operation, without streams");
    flags.on("--no-request-ids", no_request_ids_, "Send writes without request ids");
    flags.on("--keep", keep_, "Leave the records there for the next run");
  }

  absl::Status check(const Options&) override {
    mix_ = *client::load::mix_of(workload_);
    if (keys_given_.given()) mix_.keys = keys_;
    if (pipeline_ > 1 && mix_.has(client::load::Kind::kScan))
      return absl::InvalidArgumentError("--pipeline: a scan takes a request of its own");
    if (pipeline_ * (value_size_ + client::load::kKeyBytes) > client::kMaxBatchBytes)
      return absl::InvalidArgumentError(
          "--pipeline: so many values of --value-size do not fit into one request");
    if (duration_.count() == 0) return absl::InvalidArgumentError("--seconds must be more than 0");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    client::load::Workload workload(mix_, records_);
    const auto generator =
        LoadGenerator::create({.endpoints = measured_nodes(options, client),
                               .bucket = bench_bucket(policy_, mix_.is_grouped),
                               .level = level_or(options, client::Level::kQuorum),
                               .durability = durability_,
                               .timeout = options.timeout,
                               .callers = callers_,
                               .pipeline = pipeline_,
                               .rate = rate_,
                               .value_size = value_size_,
                               .warmup = warmup_,
                               .duration = duration_,
                               .credentials = options.credentials,
                               .unary_only = unary_,
                               .request_ids = !no_request_ids_},
                              workload);
    if (!generator.ok()) {
      return report({.code = generator.status().code(),
                     .message = absl::StrCat(generator.status().message(),
                                             "; --endpoints names the nodes to measure"),
                     .reached = false},
                    false, options.output, console);
    }
    const Interrupt interrupt;
    Screen screen(console);
    DataSet data(client, {.records = records_,
                          .value_size = value_size_,
                          .level = level_or(options, client::Level::kQuorum),
                          .timeout = options.timeout,
                          .policy = policy_,
                          .is_grouped = mix_.is_grouped});
    const auto show = [&screen](const char* what, std::uint64_t done, std::uint64_t total) {
      if (!screen.wants_progress()) return;
      screen.progress(absl::StrCat(what, with_commas(done),
                                   total > 0 ? " of " + with_commas(total) : "", " records"));
    };
    const auto preparing = [&](std::uint64_t done, std::uint64_t total) {
      show(total > 0 ? "storing " : "removing what an earlier run has left: ", done, total);
      return !interrupt.seen();
    };
    ExitCode code = kOk;
    if (const auto failure = data.prepare(preparing); failure.has_value()) {
      screen.clear();
      code = report(*failure, true, options.output, console);
    } else if (!interrupt.seen()) {
      code = measure(options, **generator, interrupt, screen, console);
    }
    const auto removing = [&](std::uint64_t done, std::uint64_t total) {
      show("removing ", done, total);
      return true;
    };
    const auto left = data.finish(workload.records() - records_, keep_, removing);
    screen.clear();
    if (left.has_value()) {
      console.err << "kv: not all records could be removed; the next kv bench will do it\n";
      code = worse(code, report(*left, true, options.output, console));
    }
    code = finish_output(code, options.output, console);
    return interrupt.seen() ? kInterrupted : code;
  }

 private:
  ExitCode measure(const Options& options, LoadGenerator& generator, const Interrupt& interrupt,
                   Screen& screen, Console& console) {
    generator.start();
    show_until_end(generator, interrupt, screen);
    const LoadReport result = generator.finish();
    screen.clear();
    if (options.output == OutputFormat::kJson)
      print_json(options, result, console);
    else
      print_table(result, console);
    ExitCode code = kOk;
    for (const auto& [failure, times] : result.failures) {
      code = worse(code, exit_code_of(failure));
      if (options.output == OutputFormat::kJson) {
        Json json = failure_json(failure, true);
        json["times"] = times;
        console.err << to_line(json);
      } else {
        console.err << "kv: " << with_commas(times) << " errors: " << failure_text(failure) << "\n";
      }
    }
    return code;
  }

  // A line a second on a terminal: what the last second brought.
  void show_until_end(LoadGenerator& generator, const Interrupt& interrupt, Screen& screen) const {
    using Clock = std::chrono::steady_clock;
    constexpr std::chrono::milliseconds kLook{50};
    const auto started = Clock::now();
    auto shown = started;
    std::uint64_t before = 0;
    for (auto now = started; now < started + warmup_ + duration_; now = Clock::now()) {
      if (interrupt.seen()) return generator.stop();
      if (now - shown >= std::chrono::seconds(1) && screen.wants_progress()) {
        const auto [answered, failed] = generator.answered();
        const auto left =
            std::chrono::ceil<std::chrono::seconds>(started + warmup_ + duration_ - now);
        screen.progress(absl::StrCat(
            now < started + warmup_ ? "warming up  " : "measuring  ",
            with_commas(static_cast<std::uint64_t>(per_second(answered - before, now - shown))),
            " operations/s  ", with_commas(failed), " errors  ", left.count(), " s left"));
        before = answered;
        shown = now;
      }
      std::this_thread::sleep_for(
          std::min<Clock::duration>(kLook, started + warmup_ + duration_ - now));
    }
  }

  void print_table(const LoadReport& result, Console& console) const {
    Table table({"operation", "answered", "per second", "p50 ms", "p99 ms", "p99.9 ms", "max ms",
                 "errors"});
    const auto add = [&](const std::string& name, const Outcomes& outcomes) {
      const client::load::Histogram& latency = outcomes.latency;
      const auto rate = static_cast<std::uint64_t>(per_second(latency.count(), result.measured));
      table.add({name, with_commas(latency.count()), with_commas(rate),
                 in_milliseconds(latency.quantile(0.5)), in_milliseconds(latency.quantile(0.99)),
                 in_milliseconds(latency.quantile(0.999)), in_milliseconds(latency.max()),
                 with_commas(outcomes.errors)});
    };
    const Outcomes all = sum(result);
    int kinds = 0;
    for (std::size_t i = 0; i < kKinds; ++i) {
      if (mix_.percent[i] == 0) continue;
      add(std::string(client::load::name_of(static_cast<client::load::Kind>(i))),
          result.by_kind[i]);
      ++kinds;
    }
    if (kinds > 1) add("all", all);
    console.out << table.take();
    if (all.absent > 0)
      console.err << "kv: " << with_commas(all.absent) << " gets found no value\n";
  }

  void print_json(const Options& options, const LoadReport& result, Console& console) const {
    const Outcomes all = sum(result);
    Json json = {
        {"workload", workload_},
        {"policy", policy_},
        {"records", records_},
        {"value_size", value_size_},
        {"callers", callers_},
        {"pipeline", pipeline_},
        {"request_ids", !no_request_ids_},
        {"level", name_of(level_or(options, client::Level::kQuorum))},
        {"seconds", static_cast<double>(result.measured.count()) / 1e9},
        {"operations", all.latency.count()},
        {"streamed", result.streamed},
        {"errors", all.errors},
        {"absent", all.absent},
        {"ops_per_second", std::round(per_second(all.latency.count(), result.measured) * 10) / 10},
        {"latency_us", quantiles(all.latency)},
        {"by_operation", Json::object()}};
    for (std::size_t i = 0; i < kKinds; ++i) {
      if (mix_.percent[i] == 0) continue;
      const Outcomes& outcomes = result.by_kind[i];
      Json& each = json["by_operation"]
                       [std::string(client::load::name_of(static_cast<client::load::Kind>(i)))];
      each = {{"operations", outcomes.latency.count()}, {"errors", outcomes.errors}};
      each.update(quantiles(outcomes.latency));
    }
    console.out << to_line(json);
  }

  std::string workload_;
  std::string policy_ = "lww";
  client::load::Mix mix_;
  std::uint64_t records_ = 100'000;
  std::uint64_t value_size_ = 100;
  client::load::Keys keys_ = client::load::Keys::kUniform;
  Flag keys_given_;
  std::uint64_t rate_ = 0;
  std::uint64_t callers_ = 32;
  std::uint64_t pipeline_ = 1;
  std::chrono::milliseconds duration_{10'000};
  std::chrono::milliseconds warmup_{2'000};
  client::Durability durability_ = client::Durability::kOs;
  bool unary_ = false;
  bool no_request_ids_ = false;
  bool keep_ = false;
};

}  // namespace

CommandEntry bench_command() {
  constexpr const char* kHelp = R"help(
Benchmarks a cluster: keeps --callers requests in flight for --seconds, and
prints the throughput and the latency. Each caller sends its next request when
the last one is answered, and keeps to one of the endpoints. Without --level it
measures quorum, whatever the cluster's default is.

  put, get, mixed   writes, reads, or half of each; keys are uniform
  group             reverse scans of the last 10 records of a key group of 100
  a  50 % reads, 50 % updates        b  95 % reads, 5 % updates      c  reads
  d  95 % reads, 5 % inserts; the newest records are read most
  e  95 % scans of 1 to 100 records, 5 % inserts
  f  50 % reads, 50 % reads followed by a write of the same record
The last six are the workloads of YCSB, with zipfian keys except for d.

The records are in a bucket of their own, kv_bench, and are removed at the end,
also after Ctrl-C; a second Ctrl-C ends the command at once. With --keep they
stay, and the next run with the same --records and --value-size starts faster.
Run one kv bench at a time on a cluster. With --policy strict the bucket is
kv_bench_strict, and each write is on the disks of a majority. The workload
group appends _groups to the bucket's name.

As in the client libraries, writes carry request ids, and the callers share a
stream to each node that offers one. --unary --no-request-ids measures what a
program with generated stubs gets. Failed operations are not retried.

With --pipeline N, N operations travel in one request. Each then takes as long
as its request does. Errors are counted separately from the latencies, and the
exit code is that of the worst error.

With --rate N, at most N operations per second are sent. Latency is measured
from when each was due. So it shows what users wait for at that load, and a
stall counts for every operation that it delays.

With -o json, times are in microseconds.

Examples
  kv bench put --level one
  kv bench a --records 1000000 --callers 64 --seconds 30
  kv bench get --pipeline 16 -o json
  kv bench mixed --rate 2000
)help";
  return {"bench", "Benchmark a cluster's throughput and latency", kHelp, make_command<Bench>};
}

}  // namespace kv::cli

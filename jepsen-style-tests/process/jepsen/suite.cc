#include "jepsen-style-tests/process/jepsen/suite.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <future>
#include <iostream>
#include <list>
#include <map>
#include <nlohmann/json.hpp>
#include <random>
#include <set>
#include <stdexcept>
#include <vector>

#include "jepsen-style-tests/checkers/verdict.h"
#include "jepsen-style-tests/faults/schedule.h"
#include "jepsen-style-tests/process/harness/place.h"
#include "jepsen-style-tests/process/harness/process.h"
#include "jepsen-style-tests/process/jepsen/planted_bugs.h"
#include "jepsen-style-tests/process/jepsen/proxy.h"
#include "jepsen-style-tests/process/jepsen/run.h"
#include "jepsen-style-tests/workloads/workload.h"

namespace kv::jepsen {
namespace {

namespace fs = std::filesystem;

constexpr int kGood = 0;
constexpr int kViolated = 1;
constexpr int kUsage = 2;
constexpr int kNotAllowed = 4;
constexpr std::uint32_t kAttempts = 3;  // runs in which a planted bug must be found

struct Pair {
  std::string workload{};
  std::vector<std::string> nemeses{};
  std::int64_t seconds = 0;
  std::uint32_t nodes = 3;
  std::uint64_t seed = 1;
  std::string security = kSecurityOff;
  std::uint32_t regions = 1;
};

// Each with the same schedule of faults and the same requests every time. Those that run alone come last.
const std::vector<Pair> kCi{
    {"strict", {"members", "wipe"}, 16, 4},
    {"mixed", {"two-operators", "kill"}, 16, 5},
    {"registers", {"isolate", "kill"}, 16},
    {"registers-any-level", {"one-way", "delay"}, 16},
    {"siblings", {"halves", "file-limit"}, 16},
    {"counter", {"kill-all", "reset"}, 16},
    {"counter-requests", {"pause", "reset"}, 16},
    {"append", {"crash-loop", "loss"}, 16},
    {"delete", {"wipe", "flapping"}, 16},
    {"delete", {"roll-back", "duplicate"}, 16},
    {"mixed", {"majority-ring", "kill"}, 16, 5},
    {"hot-key", {"clock", "idle-clients"}, 16},
    {"large", {"disk-full", "read-errors"}, 16},
    {"durable", {"blackout"}, 16},
    {"durable", {"sync-errors", "slow-disk"}, 16},
    {"registers", {"bit-flips"}, 16},
    {"set", {"half-open", "power-loss"}, 16},
    {"sessions", {"client-cut", "kill"}, 16},
    {"expiry", {"pause", "kill"}, 16},
    {"expiry", {"wrong-clock", "isolate"}, 16},
    {"redis", {"halves", "kill"}, 16},
    {"one-server", {"rolling-restart", "clocks-apart"}, 16},
    {"one-server", {"brief-pause", "kill"}, 16},
    {"bank", {"failover-kill"}, 16},
    {"bank-any-level", {"isolate", "kill"}, 10},
    {"bank-sharded", {"failover-kill"}, 16},
    {"unique", {"failover-pause"}, 16},
    {.workload = "bank-regions",
     .nemeses = {"region-cut", "kill"},
     .seconds = 16,
     .nodes = 4,
     .regions = 2},
    {"strict-redis", {"bridge", "power-loss"}, 16},
    {"locks", {"isolate", "client-cut"}, 16},
    {"watch", {"halves", "kill"}, 10},
    {.workload = "cluster-watch", .nemeses = {"halves", "kill"}, .seconds = 14, .nodes = 5},
    {.workload = "local",
     .nemeses = {"region-cut", "kill"},
     .seconds = 16,
     .nodes = 6,
     .regions = 2},
    {.workload = "redis-regions",
     .nemeses = {"region-cut", "brief-pause"},
     .seconds = 16,
     .nodes = 5,
     .regions = 3},
    {.workload = "registers", .seconds = 8, .security = kThereAndBack},
    {"batch", {"swizzle", "slow-link"}, 16},
    {"one-server", {"brief-pause", "surge"}, 10},
    {"counter-requests", {"isolate", "busy-stop"}, 10},
    {"registers", {"busy-pause", "memory-limit"}, 16},
};

// The first run of each workload is secured.
std::vector<Pair> ci() {
  std::vector<Pair> pairs = kCi;
  for (const workload::Workload& workload : workload::all()) {
    const auto first = std::find_if(pairs.begin(), pairs.end(), [&](const Pair& pair) {
      return pair.workload == workload.name;
    });
    if (first == pairs.end()) throw std::logic_error("suite ci has no run of " + workload.name);
    first->security = kSecurityOn;
  }
  return pairs;
}

constexpr std::int64_t kSeconds = 60;  // of a nightly run

// Banks and claims under the faults that depose primaries, and make replicas catch up.
std::vector<Pair> invariants() {
  constexpr std::int64_t kRunSeconds = 30;
  std::vector<Pair> pairs{{"bank", {"failover-pause"}, kRunSeconds},
                          {"bank", {"failover-kill", "pause"}, kRunSeconds},
                          {"bank", {"flapping", "crash-loop"}, kRunSeconds},
                          {"bank", {"disk-full", "kill"}, kRunSeconds},
                          {"bank", {"members", "kill"}, kRunSeconds, 4},
                          {"bank-any-level", {"failover-kill"}, kRunSeconds},
                          {"bank-any-level", {"disks-full"}, kRunSeconds},
                          {"bank-any-level", {"bridge", "wipe"}, kRunSeconds},
                          {"unique", {"failover-kill", "disk-full"}, kRunSeconds},
                          {"unique", {"one-way", "pause", "kill-all"}, kRunSeconds},
                          {"unique", {"failover-pause", "members"}, kRunSeconds, 4}};
  const auto add = [&](std::vector<std::string> nemeses, std::uint32_t nodes,
                       std::uint32_t regions) {
    pairs.push_back({.workload = "bank-regions",
                     .nemeses = std::move(nemeses),
                     .seconds = kRunSeconds,
                     .nodes = nodes,
                     .regions = regions});
  };
  add({"region-cut", "failover-pause"}, 6, 2);
  add({"region-cut", "region-kill"}, 3, 3);
  add({"region-narrow", "disk-full"}, 5, 2);
  pairs.push_back({"bank-sharded", {"failover-kill", "pause"}, kRunSeconds});
  pairs.push_back({"bank-sharded", {"members", "kill"}, kRunSeconds, 4});
  return pairs;
}

// Workloads of regions under every nemesis, and the others under those of regions.
void add_regions(std::vector<Pair>& pairs) {
  // Nodes and regions. With seven in two, one node of a region is no replica.
  constexpr std::array<std::pair<std::uint32_t, std::uint32_t>, 5> kLayouts{
      {{6, 2}, {7, 3}, {4, 2}, {7, 2}, {6, 3}}};
  const auto add = [&](const std::string& workload, std::vector<std::string> nemeses) {
    const auto [nodes, regions] = kLayouts.at(pairs.size() % kLayouts.size());
    pairs.push_back({.workload = workload,
                     .nemeses = std::move(nemeses),
                     .seconds = kSeconds,
                     .nodes = nodes,
                     .regions = regions});
  };
  for (const workload::Workload& workload : workload::all()) {
    for (const fault::Nemesis& nemesis : fault::all())
      if ((workload.needs_regions || nemesis.needs_regions) && !fault::changes_members(nemesis))
        add(workload.name, {nemesis.name});
    add(workload.name, {"region-cut", "kill", "pause"});
  }
}

// Every workload under every nemesis, and some under two at once.
std::vector<Pair> nightly() {
  std::vector<Pair> pairs;
  for (const workload::Workload& workload : workload::all()) {
    if (workload.needs_regions) continue;
    for (const fault::Nemesis& nemesis : fault::all())
      if (!nemesis.needs_regions)
        pairs.push_back({workload.name,
                         {nemesis.name},
                         kSeconds,
                         pairs.size() % 3 == 2 || fault::changes_members(nemesis) ? 5U : 3U});
    pairs.push_back({workload.name, {"halves", "kill", "pause"}, kSeconds, 5});
    pairs.push_back({workload.name, {"isolate", "wipe", "clock"}, kSeconds, 3});
    if (workload::has_strict_keys(workload))
      pairs.push_back({workload.name, {"members", "wipe", "kill"}, kSeconds, 5});
  }
  add_regions(pairs);
  return pairs;
}

// What a machine that is busy with other things can violate by itself. One that a change violates is violated again.
const std::set<std::string> kTimed{
    check::name_of(check::Demand::kAvailable), check::name_of(check::Demand::kAnswered),
    check::name_of(check::Demand::kProgress), check::name_of(check::Demand::kMemory)};
constexpr int kRunsOfTimed = 3;

std::string title(const Pair& pair) {
  return absl::StrCat(pair.workload, " with ",
                      pair.nemeses.empty() ? "none" : absl::StrJoin(pair.nemeses, ","));
}

e2e::Command command_of(const Pair& pair, std::uint64_t seed, const fs::path& folder) {
  e2e::Command command{.argv = {fs::read_symlink("/proc/self/exe"), "run", pair.workload, "--time",
                                std::to_string(pair.seconds), "--seed", std::to_string(seed),
                                "--nodes", std::to_string(pair.nodes), "--security", pair.security,
                                "--out", folder}};
  if (pair.regions > 1)
    command.argv.insert(command.argv.end(), {"--regions", std::to_string(pair.regions)});
  if (!pair.nemeses.empty()) {
    command.argv.emplace_back("--nemesis");
    command.argv.push_back(absl::StrJoin(pair.nemeses, ","));
  }
  return command;
}

e2e::Result run_pair(const Pair& pair, const e2e::Command& command) {
  // Mending, convergence, reading and judging take their time on a busy machine.
  try {
    return e2e::run(command, std::chrono::seconds(3 * pair.seconds + 300));
  } catch (const std::runtime_error& endless) {
    return {.code = kViolated, .err = absl::StrCat(endless.what(), "\n")};
  }
}

fs::path folder_or(const fs::path& folder, const char* name) {
  if (!folder.empty()) return fs::absolute(folder);
  return fs::read_symlink("/proc/self/exe").parent_path().parent_path() / "jepsen" / name;
}

nlohmann::json summary_of(const fs::path& folder) {
  return nlohmann::json::parse(e2e::read_file(folder / "summary.json"), nullptr, false);
}

std::set<std::string> violated_in(const fs::path& folder) {
  const nlohmann::json summary = summary_of(folder);
  return summary.is_object() ? summary.at("violated").get<std::set<std::string>>()
                             : std::set<std::string>();
}

// Whether the run found something, and nothing but what depends on the machine.
bool is_only_timed(const e2e::Result& result, const fs::path& folder) {
  const std::set<std::string> violated = violated_in(folder);
  return result.code == kViolated && !violated.empty() &&
         std::includes(kTimed.begin(), kTimed.end(), violated.begin(), violated.end());
}

std::uint64_t acknowledged_in(const fs::path& folder) {
  const nlohmann::json summary = summary_of(folder);
  return summary.is_object() ? summary.at("acknowledged").get<std::uint64_t>() : 0;
}

// Most runs wait more than they work; these need the machine.
bool is_heavy(const Pair& pair) {
  return std::any_of(pair.nemeses.begin(), pair.nemeses.end(),
                     [](const std::string& name) { return fault::find(name)->surge > 1; });
}

// Whether the run partitions the network, and needs neither root nor the whole machine.
bool is_of_partitions(const Pair& pair) {
  const auto has = [&pair](bool (*property)(const fault::Nemesis&)) {
    return std::any_of(
        pair.nemeses.begin(), pair.nemeses.end(),
        [property](const std::string& name) { return property(*fault::find(name)); });
  };
  return has(is_partition) && !has(needs_root) && !is_heavy(pair);
}

// Empty if there is no such suite.
std::vector<Pair> runs_of(const std::string& suite) {
  if (suite == "nightly") return nightly();
  if (suite == "invariants") return invariants();
  std::vector<Pair> pairs = ci();
  std::erase_if(pairs, [&suite](const Pair& pair) {
    return suite != (is_of_partitions(pair) ? "partitions" : "ci");
  });
  return pairs;
}

struct Job {
  Pair pair{};
  fs::path folder{};
  bool is_alone = false;
  int runs_left = 1;
  bool has_run = false;
  std::future<e2e::Result> result{};

  e2e::Command command() const { return command_of(pair, pair.seed, folder); }
};

struct Tally {
  std::size_t good = 0;
  std::size_t bad = 0;
  std::size_t left_out = 0;
  std::uint64_t acknowledged = 0;
};

void conclude(Job job, Tally& tally, std::deque<Job>& waiting) {
  const e2e::Result result = job.result.get();
  if (--job.runs_left > 0 && is_only_timed(result, job.folder)) {
    std::cout << result.out << "once more, later and alone, because a busy machine can do that\n";
    job.is_alone = true;
    waiting.push_back(std::move(job));
  } else if (result.code == kNotAllowed) {
    ++tally.left_out;
    std::cout << "left out: " << title(job.pair) << ": " << result.err;
  } else {
    ++(result.code == kGood ? tally.good : tally.bad);
    tally.acknowledged += acknowledged_in(job.folder);
    std::cout << result.out << result.err;
    if (result.code != kGood)
      std::cout << "repeat: " << absl::StrJoin(job.command().argv, " ") << "\n";
  }
  std::cout << std::flush;
}

Tally run_jobs(std::deque<Job> waiting, std::size_t at_once, std::int64_t limit_s) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(limit_s);
  Tally tally;
  std::list<Job> running;
  const auto has_room = [&] {
    return running.empty() ||
           (running.size() < at_once && !running.front().is_alone && !waiting.front().is_alone);
  };
  while (!waiting.empty() || !running.empty()) {
    const bool is_late = limit_s > 0 && std::chrono::steady_clock::now() >= end;
    if (is_late) std::erase_if(waiting, [](const Job& job) { return !job.has_run; });
    if (!waiting.empty() && has_room()) {
      Job& job = running.emplace_back(std::move(waiting.front()));
      waiting.pop_front();
      job.has_run = true;
      // The thread lives as long as the process that it starts.
      job.result = std::async(std::launch::async, run_pair, job.pair, job.command());
    }
    e2e::pause_before_next_look();
    const auto done = std::find_if(running.begin(), running.end(), [](const Job& job) {
      return job.result.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    });
    if (done == running.end()) continue;
    conclude(std::move(*done), tally, waiting);
    running.erase(done);
  }
  return tally;
}

}  // namespace

int run_suite(const SuiteOptions& options) {
  std::vector<Pair> pairs = runs_of(options.name);
  if (pairs.empty()) {
    std::cerr << "jepsen: no suite \"" << options.name
              << "\"; there are partitions, ci, invariants and nightly\n";
    return kUsage;
  }
  if (options.first >= pairs.size()) {
    std::cerr << "jepsen: no run " << options.first << "; " << options.name << " has "
              << pairs.size() << ", counted from 0\n";
    return kUsage;
  }
  const bool known_seeds = options.name != "nightly" && !options.seed.has_value();
  const std::uint64_t first_seed = options.seed.value_or(std::random_device()() % 1'000'000);
  const fs::path folder = folder_or(options.folder, options.name.c_str());
  std::vector<std::size_t> chosen;
  for (std::size_t i = options.first; i < pairs.size(); i += options.every) chosen.push_back(i);
  if (options.limit_s > 0)
    std::shuffle(chosen.begin(), chosen.end(), std::minstd_rand(std::random_device()()));
  std::deque<Job> jobs;
  for (const std::size_t i : chosen) {
    Pair& pair = pairs[i];
    if (options.seconds > 0) pair.seconds = options.seconds;
    if (!known_seeds) pair.seed = first_seed + i;
    if (options.name == "nightly" && pair.security == kSecurityOff && pair.seed % 2 == 1)
      pair.security = kSecurityOn;
    const std::string what =
        pair.nemeses.empty() ? pair.security : absl::StrJoin(pair.nemeses, "+");
    jobs.push_back({.pair = pair,
                    .folder = folder / absl::StrCat(pair.workload, "-", what),
                    .is_alone = is_heavy(pair),
                    .runs_left = known_seeds ? kRunsOfTimed : 1});
  }
  const Tally tally = run_jobs(std::move(jobs),
                               options.jobs > 0            ? options.jobs
                               : options.name != "nightly" ? 2
                                                           : 1,
                               options.limit_s);
  std::cout << options.name << ": " << tally.good << " of " << tally.good + tally.bad
            << " runs good, " << tally.left_out << " left out; " << tally.acknowledged
            << " operations acknowledged\n";
  return tally.bad == 0 ? kGood : kViolated;
}

namespace {

// Whether the run says that something is violated, and what.
std::string found_in(const e2e::Result& result, const fs::path& folder) {
  return result.code == kViolated ? absl::StrJoin(violated_in(folder), ", ") : "";
}

e2e::Result run_with_bug(const Pair& pair, const std::string& bug, std::uint64_t seed,
                         const fs::path& folder) {
  e2e::Command command = command_of(pair, seed, folder);
  command.argv.emplace_back("--kvnode");
  command.argv.push_back(fs::read_symlink("/proc/self/exe").parent_path() / "kvnode_planted");
  command.env["KV_PLANTED_BUG"] = bug;
  return run_pair(pair, command);
}

Pair pair_of(const PlantedBug& bug) { return {bug.workload, bug.nemeses, bug.seconds, 3}; }

bool look_for(const PlantedBug& bug, const SuiteOptions& options, const fs::path& folder) {
  for (std::uint32_t attempt = 0; attempt < kAttempts; ++attempt) {
    const std::uint64_t seed = options.seed.value_or(1) + attempt;
    const e2e::Result result = run_with_bug(pair_of(bug), bug.name, seed, folder / bug.name);
    const std::string found = found_in(result, folder / bug.name);
    if (!found.empty()) {
      std::cout << "found: " << bug.name << " by " << title(pair_of(bug)) << ", seed " << seed
                << ": " << found << std::endl;
      return true;
    }
    if (result.code != kGood) {
      std::cout << "no run: " << bug.name << ": " << result.err << std::endl;
      return false;
    }
  }
  std::cout << "NOT FOUND: " << bug.name << " by " << title(pair_of(bug)) << " in " << kAttempts
            << " runs" << std::endl;
  return false;
}

}  // namespace

int run_planted(const SuiteOptions& options) {
  const fs::path folder = folder_or(options.folder, "planted");
  std::size_t looked_for = 0;
  std::size_t found = 0;
  std::map<std::string, Pair> pairs;  // by their titles
  for (const PlantedBug& bug : planted_bugs()) {
    if (!options.name.empty() && bug.name != options.name) continue;
    ++looked_for;
    found += look_for(bug, options, folder) ? 1 : 0;
    pairs.emplace(title(pair_of(bug)), pair_of(bug));
  }
  if (looked_for == 0) {
    std::cerr << "jepsen: no planted bug \"" << options.name << "\" is looked for\n";
    return kUsage;
  }
  std::size_t good = 0;
  for (const auto& [name, pair] : pairs) {
    const e2e::Result result =
        run_with_bug(pair, "none", options.seed.value_or(1), folder / "none");
    good += result.code == kGood ? 1 : 0;
    std::cout << "without a bug: " << result.out << result.err << std::flush;
  }
  std::cout << found << " of " << looked_for << " planted bugs found; " << good << " of "
            << pairs.size() << " runs without a bug good\n";
  return found == looked_for && good == pairs.size() ? kGood : kViolated;
}

}  // namespace kv::jepsen

// jepsen: real nodes, real faults, checked histories.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <fstream>
#include <iostream>
#include <random>

#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/faults/schedule.h"
#include "jepsen-style-tests/history/history_codec.h"
#include "jepsen-style-tests/process/jepsen/clients.h"
#include "jepsen-style-tests/process/jepsen/proxy.h"
#include "jepsen-style-tests/process/jepsen/run.h"
#include "jepsen-style-tests/process/jepsen/suite.h"

namespace kv::jepsen {
namespace {

// As kv has them; 1 stands for everything that is not as it should be.
constexpr int kViolated = 1;
constexpr int kUsage = 2;
constexpr int kNotAllowed = 4;

int list() {
  std::cout << "Workloads\n";
  for (const workload::Workload& workload : workload::all())
    std::cout << "  " << std::left << std::setw(22) << workload.name << workload.text << "\n";
  std::cout << "\nNemeses\n";
  for (const fault::Nemesis& nemesis : fault::all())
    std::cout << "  " << std::left << std::setw(22) << nemesis.name << nemesis.text
              << (needs_root(nemesis) ? " (needs root)" : "") << "\n";
  std::cout << "\nDemands\n";
  for (std::size_t i = 0; i < static_cast<std::size_t>(check::Demand::kCount); ++i)
    std::cout << "  " << std::left << std::setw(22) << check::name_of(static_cast<check::Demand>(i))
              << check::text_of(static_cast<check::Demand>(i)) << "\n";
  return 0;
}

int check_file(const std::string& path) {
  std::ifstream file(path);
  if (!file) {
    std::cerr << "jepsen: cannot read " << path << "\n";
    return kUsage;
  }
  const auto history = history::read(file);
  if (!history.ok()) {
    std::cerr << "jepsen: " << path << ": " << history.status().message() << "\n";
    return kUsage;
  }
  const check::Verdict verdict = check::check(*history);
  std::cout << check::to_text(verdict);
  if (!history->complete)
    std::cout << "This history was cut short: only answers and availability have been checked.\n";
  std::cout << (verdict.good() ? "good" : "VIOLATED") << ": " << history->operations.size()
            << " operations\n";
  return verdict.good() ? 0 : kViolated;
}

std::uint64_t any_seed() { return std::random_device()() % 1'000'000; }

std::string beside(const char* name) {
  return std::filesystem::read_symlink("/proc/self/exe").parent_path() / name;
}

// Why the workload and the nemeses do not fit the regions; empty: they do.
std::string misfit_of(const RunOptions& options) {
  const bool has_regions = options.regions > 1;
  if (!has_regions && workload::find(options.workload)->needs_regions)
    return "workload " + options.workload + " needs regions: add --regions 2";
  for (const std::string& name : options.nemeses) {
    if (!has_regions && fault::find(name)->needs_regions)
      return "nemesis " + name + " needs regions: add --regions 2";
    if (has_regions && fault::changes_members(*fault::find(name)))
      return "nemesis " + name + " would change the replicas of a region: run it without --regions";
  }
  return "";
}

int run_one(RunOptions options) {
  if (workload::find(options.workload) == nullptr) {
    std::cerr << "jepsen: no workload \"" << options.workload << "\"; jepsen list names them\n";
    return kUsage;
  }
  for (const std::string& nemesis : options.nemeses)
    if (fault::find(nemesis) == nullptr) {
      std::cerr << "jepsen: no nemesis \"" << nemesis << "\"; jepsen list names them\n";
      return kUsage;
    }
  if (const std::string misfit = misfit_of(options); !misfit.empty()) {
    std::cerr << "jepsen: " << misfit << "\n";
    return kUsage;
  }
  const std::vector<workload::Mix>& mixes = workload::find(options.workload)->mixes;
  if (options.security == kThereAndBack &&
      (!options.nemeses.empty() ||
       std::any_of(mixes.begin(), mixes.end(), [](const auto& mix) { return mix.watched; }))) {
    std::cerr << "jepsen: there-and-back takes no nemesis, and no workload with watchers\n";
    return kUsage;
  }
  if (options.binary.empty()) options.binary = beside("kvnode");
  const RunResult result = run(options);
  std::cout << result.text;
  return result.good ? 0 : kViolated;
}

int main_or_throw(int argc, char** argv) {
  CLI::App app("Real nodes, real faults, checked histories.");
  app.require_subcommand(1);
  int code = 0;

  app.add_subcommand("list", "Workloads, nemeses, and what is demanded")->callback([&] {
    code = list();
  });

  RunOptions options{.seed = any_seed()};
  CLI::App* run = app.add_subcommand("run", "One workload under some nemeses");
  run->add_option("WORKLOAD", options.workload)->required();
  run->add_option("--nemesis", options.nemeses, "A,B: at the same time; default: none")
      ->delimiter(',');
  run->add_option("--time", options.seconds, "Seconds of faults; default 60")
      ->check(CLI::Range(1, 86400));

  run->add_option("--seed", options.seed, "The same seed hurts in the same way; default: any");
  run->add_option("--round", options.round_seconds,
                  "Mend all and compare after so many seconds; default 30")
      ->check(CLI::Range(1, 86400));
  run->add_option("--nodes", options.nodes, "3 to 7; default 3")->check(CLI::Range(3, 7));
  run->add_option("--regions", options.regions, "1 to 3, with up to three replicas each; default 1")
      ->check(CLI::Range(1, 3));
  run->add_option("--delay", options.delay_ms, "The round trip between regions in ms; default 100")
      ->check(CLI::Range(0, 300));
  run->add_option("--clients", options.client_pool.clients, "Default 10")
      ->check(CLI::Range(1, 200));
  run->add_option("--rate", options.client_pool.rate, "Calls a second; default 500")
      ->check(CLI::Range(1, 100'000));
  run->add_option("--security", options.security,
                  "TLS for everything, and logins; there-and-back: from plain to that, and back; "
                  "default off")
      ->check(CLI::IsMember(std::vector<std::string>{kSecurityOff, kSecurityOn, kThereAndBack}));
  run->add_option("--out", options.folder, "The folder of the results");
  run->add_option("--kvnode", options.binary, "Another program than the kvnode beside this one");
  run->add_option(
         "--upgrade-from", options.upgrade_from,
         "Start with this older kvnode, and upgrade the cluster under load before the faults")
      ->check(CLI::ExistingFile);
  run->add_flag("--unary", options.client_pool.unary_only,
                "Make only unary gRPC calls; by default, most clients share streams");
  run->add_flag("--keep-data", options.keep_data, "Leave the nodes' data in the folder, too");
  run->callback([&] { code = run_one(options); });

  SuiteOptions suite_options;
  const auto add_suite_options = [](CLI::App* command, SuiteOptions& where, const char* seed_text) {
    command->add_option("--seed", where.seed, seed_text);
    command->add_option("--out", where.folder, "The folder of the results");
  };
  CLI::App* suite = app.add_subcommand("suite", "Many runs, which must all be good");
  suite
      ->add_option("NAME", suite_options.name,
                   "partitions: network partitions with known seeds, also without root; ci: the "
                   "other faults with known seeds; invariants: banks and claims with known seeds; "
                   "nightly: every workload under every nemesis")
      ->required();
  suite->add_option("--time", suite_options.seconds, "Seconds of faults in each run")
      ->check(CLI::Range(1, 86400));
  suite
      ->add_option("--seconds", suite_options.limit_s,
                   "Take the runs in any order, and begin no more after this time")
      ->check(CLI::Range(1, 1'000'000));
  suite
      ->add_option("--jobs", suite_options.jobs,
                   "Runs at the same time; default: 1 in nightly, else 2")
      ->check(CLI::Range(1, 64));
  suite->add_option("--first", suite_options.first, "Begin with this run, counted from 0");
  suite->add_option("--every", suite_options.every, "Only each so many-th run from there")
      ->check(CLI::Range(1, 1'000'000));
  add_suite_options(
      suite, suite_options,
      "Of the suite's run 0, the next has the next; default: any in nightly, else known ones");
  suite->callback([&] { code = run_suite(suite_options); });

  SuiteOptions planted_options;
  CLI::App* planted = app.add_subcommand("planted", "Nodes with bugs, which must all be found");
  planted->add_option("NAME", planted_options.name, "Only this bug");
  add_suite_options(planted, planted_options, "Of the first run for each; default 1");
  planted->callback([&] { code = run_planted(planted_options); });

  // For itself: the clients of a run.
  app.add_subcommand("clients", "")->group("")->callback([&] { code = work_as_clients(); });

  std::string path;
  CLI::App* check = app.add_subcommand("check", "Checks a history again");
  check->add_option("HISTORY", path, "A run's history.jsonl")->required();
  check->callback([&] { code = check_file(path); });

  CLI11_PARSE(app, argc, argv);
  return code;
}

}  // namespace
}  // namespace kv::jepsen

int main(int argc, char** argv) {
  // Redis clients write to nodes that have died. Not SIG_IGN, which the nodes would inherit.
  std::signal(SIGPIPE, [](int) {});
  try {
    return kv::jepsen::main_or_throw(argc, argv);
  } catch (const kv::jepsen::NotPossible& problem) {
    std::cerr << "jepsen: " << problem.what() << "\n";
    return kv::jepsen::kNotAllowed;
  } catch (const std::exception& problem) {
    std::cerr << "jepsen: " << problem.what() << "\n";
    return kv::jepsen::kViolated;
  }
}

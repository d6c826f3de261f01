#include "jepsen-style-tests/simulation/commands.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <fstream>
#include <sstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "jepsen-style-tests/simulation/coverage.h"
#include "jepsen-style-tests/simulation/transcript.h"
#include "jepsen-style-tests/simulation/trial.h"

namespace kv::sim {
namespace {

void print(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

void report(const Plan& plan, const Violations& violations) {
  absl::PrintF("\nVIOLATED by %s\n", describe(plan));
  for (const auto& [check, found] : violations.found())
    absl::PrintF("  %s (%s), at %d ms: %s\n", std::string(name_of(check)),
                 std::string(text_of(check)), found.at_ms, found.text);
  std::fflush(stdout);
}

void print_shortened(const Plan& plan, Check check) {
  const Plan shorter = shrink(plan, check);
  const TrialResult result = try_plan(shorter, true);
  absl::PrintF("Shortened from %d to %d actions; `simulate seed %d` replays the whole.\n",
               plan.actions.size(), shorter.actions.size(), plan.seed);
  if (result.outcome.transcript.empty())  // it died
    for (const Action& action : shorter.actions)
      absl::PrintF("  %d ms  %s\n", action.at_ms, to_string(action));
  for (const std::string& line : result.outcome.transcript) absl::PrintF("  %s\n", line);
  std::fflush(stdout);
}

std::uint64_t seed_of_the_day() {
  const std::time_t now = std::time(nullptr);
  std::tm day{};
  gmtime_r(&now, &day);
  return static_cast<std::uint64_t>(((day.tm_year + 1900) * 100 + day.tm_mon + 1) * 100 +
                                    day.tm_mday) *
         1'000'000;
}

// Returns the plan of the first seed from `next` on that has the workload, and advances `next`.
Plan next_plan(std::uint64_t& next, const std::string& workload) {
  while (!workload.empty() && workload_of(next) != workload) ++next;
  return make_plan(next++);
}

std::vector<std::uint64_t> read_kept(const std::string& file) {
  std::ifstream in(file);
  if (!in) absl::FPrintF(stderr, "simulate: cannot read %s\n", file);
  std::vector<std::uint64_t> seeds;
  for (std::string line; std::getline(in, line);) {
    std::istringstream words(line);
    if (std::uint64_t seed = 0; words >> seed) seeds.push_back(seed);
  }
  return seeds;
}

// How one planted bug fared.
struct Hunt {
  std::uint64_t tried = 0;
  std::uint64_t catches = 0;
  std::uint64_t seed = 0;  // of those that caught it the one with the fewest checks
  std::size_t checks = 0;  // of that seed
  std::string transcript;  // that shows it; empty: none
  std::map<Check, std::uint64_t> caught_by;

  bool missed() const { return catches == 0 && transcript.empty(); }
  std::string catcher() const { return catches > 0 ? std::to_string(seed) : transcript; }

  void add(std::uint64_t of_seed, const Violations& violations) {
    ++tried;
    if (violations.empty()) return;
    const std::size_t count = violations.found().size();
    if (catches++ == 0 || std::pair(count, of_seed) < std::pair(checks, seed)) {
      seed = of_seed;
      checks = count;
    }
    for (const auto& [check, unused] : violations.found()) ++caught_by[check];
  }
};

// What is known to catch each planted bug, by its name: a seed, or the file of a transcript. A line each.
using Catchers = std::map<std::string, std::string>;

Catchers read_catchers(const std::string& file) {
  std::ifstream in(file);
  Catchers catchers;
  for (std::string line; std::getline(in, line);) {
    std::istringstream words(line);
    std::string bug, by;
    if (line.starts_with("#") || !(words >> bug >> by)) continue;
    catchers[bug] = by;
  }
  return catchers;
}

bool write_catchers(const std::string& file, const Catchers& catchers) {
  std::ofstream out(file);
  out << "# The seed or transcript that catches each planted bug. `simulate planted --record` "
         "writes this "
         "file.\n";
  for (const auto& [bug, by] : catchers) out << bug << " " << by << "\n";
  out.close();
  if (!out) absl::FPrintF(stderr, "simulate: cannot write %s\n", file);
  return out.good();
}

// The bug against what is known to catch it.
Hunt repeat_catch(simulation::Bug bug, const std::string& by, const std::string& transcripts) {
  Hunt found;
  simulation::planted = bug;
  const std::filesystem::path file = std::filesystem::path(transcripts) / by;
  if (std::uint64_t seed = 0; absl::SimpleAtoi(by, &seed))
    found.add(seed, try_plan(make_plan(seed), false).outcome.violations);
  else if (std::filesystem::exists(file) && transcript_differs(file))
    found.transcript = by;
  simulation::planted = simulation::Bug::kCount;
  return found;
}

// The seeds from `first` on, and at last those that once found something. Of a bug that a transcript shows it is known already that it
// can be caught, and a quarter of the seeds has to do.
Hunt hunt(simulation::Bug bug, const PlantedOptions& options,
          const std::vector<std::uint64_t>& kept) {
  std::uint64_t next_seed = options.first;
  std::uint64_t max_seeds = options.max_seeds;
  constexpr std::uint64_t kCatchesWanted = 3;
  Hunt found;
  std::uint64_t begun = 0;
  simulation::planted = bug;
  const std::vector<std::filesystem::path> files = transcripts_in(options.transcripts);
  // Later ones are about fewer things, and mostly were written for one bug.
  if (const auto shows = std::find_if(files.rbegin(), files.rend(), transcript_differs);
      shows != files.rend()) {
    found.transcript = shows->filename();
    max_seeds /= 4;
  }
  try_plans(
      options.jobs,
      [&](Plan& plan) {
        if (found.catches >= (begun < max_seeds ? kCatchesWanted : 1)) return false;
        if (begun == max_seeds + kept.size()) return false;
        plan = begun < max_seeds ? next_plan(next_seed, options.only)
                                 : make_plan(kept[begun - max_seeds]);
        ++begun;
        return true;
      },
      [&](const Plan& plan, const TrialResult& result) {
        found.add(plan.seed, result.outcome.violations);
      });
  simulation::planted = simulation::Bug::kCount;
  return found;
}

void print_hunt(const std::string& bug, const Hunt& found, std::string_view text) {
  std::string by;
  for (const auto& [check, count] : found.caught_by)
    absl::StrAppend(&by, " ", std::string(name_of(check)), "(", count, ")");
  if (!found.transcript.empty() && found.catches == 0)
    absl::PrintF("%-24s caught by transcript %s\n", bug, found.transcript);
  else if (found.missed())
    absl::PrintF("%-24s NOT CAUGHT in %d seeds: %s\n", bug, found.tried, std::string(text));
  else
    absl::PrintF("%-24s caught by seed %d:%s\n", bug, found.seed, by);
  std::fflush(stdout);
}

// `only_by`: by check, the bugs that no other check caught.
void print_sole_catchers(const std::map<Check, std::string>& only_by) {
  std::puts("Checks that alone catch some bug:");
  for (const auto& [check, bugs] : only_by)
    absl::PrintF("  %-24s%s\n", std::string(name_of(check)), bugs);
  absl::PrintF("%d of %d checks are the only ones to catch some bug\n", only_by.size(), kChecks);
  for (std::size_t i = 0; i < kChecks; ++i)
    if (const auto check = static_cast<Check>(i); !only_by.contains(check))
      absl::PrintF("never alone: %s\n", std::string(name_of(check)));
}

void print_entry(std::string_view name, std::string_view text) {
  absl::PrintF("%-26s %s\n", std::string(name), std::string(text));
}

}  // namespace

int run_seeds(const RunOptions& options) {
  const std::uint64_t first = options.first != 0 ? options.first : seed_of_the_day();
  absl::PrintF("seeds from %d\n", first);
  std::fflush(stdout);
  Coverage coverage;
  std::vector<std::pair<Plan, Check>> failed;
  const auto started = std::chrono::steady_clock::now();
  std::uint64_t next_seed = first;
  std::uint64_t begun = 0;
  try_plans(
      options.jobs,
      [&](Plan& plan) {
        const std::chrono::duration<double> passed = std::chrono::steady_clock::now() - started;
        if (options.seeds > 0 && begun++ >= options.seeds) return false;
        if (options.seconds > 0 && passed.count() >= options.seconds) return false;
        if (failed.size() >= 3 && !options.keeps_going) return false;
        plan = next_plan(next_seed, options.only);
        return true;
      },
      [&](const Plan& plan, const TrialResult& result) {
        coverage.add(plan, result);
        const Violations& violations = result.outcome.violations;
        if (violations.empty()) return;
        failed.emplace_back(plan, violations.found().begin()->first);
        report(plan, violations);
      });
  print(coverage.speed() + coverage.details());
  if (!failed.empty() && !options.keeps_going)
    print_shortened(failed.front().first, failed.front().second);
  const bool missed = options.all_marks && !coverage.all_marks_reached();
  if (missed) std::puts("a mark was never reached: those branches were not tested");
  return failed.empty() && !missed ? 0 : 1;
}

int run_kept(const std::string& file, std::size_t jobs) {
  const std::vector<std::uint64_t> seeds = read_kept(file);
  Coverage coverage;
  std::size_t next = 0;
  try_plans(
      jobs,
      [&](Plan& plan) {
        if (next == seeds.size()) return false;
        plan = make_plan(seeds[next++]);
        return true;
      },
      [&](const Plan& plan, const TrialResult& result) {
        coverage.add(plan, result);
        if (result.outcome.violations.empty()) return;
        report(plan, result.outcome.violations);
      });
  absl::PrintF("%d kept seeds, %d failed\n", coverage.seeds(), coverage.failed());
  return coverage.failed() == 0 && coverage.seeds() > 0 ? 0 : 1;
}

std::vector<std::string> workload_names() { return {kWorkloads.begin(), kWorkloads.end()}; }

bool plant(const std::string& name) {
  const auto& names = simulation::kBugNames;
  simulation::planted =
      static_cast<simulation::Bug>(std::find(names.begin(), names.end(), name) - names.begin());
  return simulation::planted != simulation::Bug::kCount;
}

int replay_seed(const ReplayOptions& options) {
  Plan plan = make_plan(options.seed);
  if (!options.trace_ms.empty())
    plan.trace = {options.trace_ms.at(0), options.trace_ms.at(1), options.protos};
  const TrialResult result = try_plan(plan, !options.hash_only);
  const Violations& violations = result.outcome.violations;
  if (options.hash_only) {
    absl::PrintF("%d %016x\n", plan.seed, result.outcome.trace);
    return violations.empty() ? 0 : 1;
  }
  absl::PrintF("%s\n", describe(plan));
  for (const std::string& line : result.outcome.transcript) absl::PrintF("%s\n", line);
  absl::PrintF("trace %016x\n", result.outcome.trace);
  if (violations.empty()) return 0;
  report(plan, violations);
  if (options.shorten) print_shortened(plan, violations.found().begin()->first);
  return 1;
}

int find_planted(const PlantedOptions& options) {
  const std::string& name = options.name;
  const std::vector<std::uint64_t> kept = read_kept(options.kept);
  const Catchers known_catchers = read_catchers(options.catchers);
  Catchers catchers = name.empty() ? Catchers() : known_catchers;
  std::map<Check, std::string> only_by;  // the bugs that no other check catches
  std::size_t missed = 0;
  std::size_t searched = 0;
  std::size_t known = 0;
  for (std::size_t bug = 0; bug < simulation::kBugs; ++bug) {
    const std::string bug_name(simulation::kBugNames[bug]);
    if (!name.empty() && name != bug_name) continue;
    ++known;
    const auto which = static_cast<simulation::Bug>(bug);
    const auto catcher = known_catchers.find(bug_name);
    Hunt found;
    if (catcher != known_catchers.end())
      found = repeat_catch(which, catcher->second, options.transcripts);
    if (found.missed()) {
      ++searched;
      found = hunt(which, options, kept);
    }
    if (!found.missed()) catchers[bug_name] = found.catcher();
    print_hunt(bug_name, found, simulation::kBugTexts[bug]);
    missed += found.missed() ? 1U : 0U;
    if (found.caught_by.size() == 1)
      absl::StrAppend(&only_by[found.caught_by.begin()->first], " ", bug_name);
  }
  if (known == 0) {
    absl::FPrintF(stderr, "simulate: no planted bug is called '%s'; `simulate planted` tries all\n",
                  name);
    return 2;
  }
  if (searched > 0 && !options.record)
    absl::PrintF(
        "\nOf %d bugs nothing that catches them was recorded, or it does no longer: they took a "
        "search.\n`simulate planted --record` records what catches them now.\n",
        searched);
  if (options.record && !write_catchers(options.catchers, catchers)) return 1;
  if (!name.empty()) return missed == 0 ? 0 : 1;
  absl::PrintF("\n%d planted bugs, %d not caught\n", known, missed);
  print_sole_catchers(only_by);
  return missed == 0 ? 0 : 1;
}

int list_marks() {
  for (std::size_t i = 0; i < simulation::kMarks; ++i)
    print_entry(simulation::kMarkNames[i], simulation::kMarkTexts[i]);
  std::puts("\nPlanted bugs:");
  for (std::size_t i = 0; i < simulation::kBugs; ++i)
    print_entry(simulation::kBugNames[i], simulation::kBugTexts[i]);
  std::puts("\nChecks:");
  for (std::size_t i = 0; i < kChecks; ++i)
    print_entry(name_of(static_cast<Check>(i)), text_of(static_cast<Check>(i)));
  return 0;
}

}  // namespace kv::sim

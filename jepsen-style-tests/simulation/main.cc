// simulate: whole clusters in virtual time, from one seed each.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/commands.h"
#include "jepsen-style-tests/simulation/transcript.h"

namespace kv::sim {
namespace {

struct Arguments {
  RunOptions run;
  std::string kept;
  ReplayOptions replay{.protos = KV_PROTOS};
  PlantedOptions planted{
      .catchers = KV_PLANTED_SEEDS, .kept = KV_KEPT_SEEDS, .transcripts = KV_TRANSCRIPTS};
  std::vector<std::size_t> nodes{10, 100, 1000};
  std::uint32_t partitions = 4096;
  std::string folder = KV_TRANSCRIPTS;
  bool rewrite = false;
  int code = 0;
};

void add_jobs(CLI::App* command, Arguments& arguments) {
  command->add_option("--jobs", arguments.run.jobs, "Processes at once; default: one per core")
      ->check(CLI::Range(1, 256));
}

void add_only(CLI::App* command, std::string& workload) {
  command->add_option("--only", workload, "Skip the seeds of all other workloads")
      ->check(CLI::IsMember(workload_names()));
}

void add_plant(CLI::App* command) {
  const auto switch_on = [](const std::string& name) {
    if (!plant(name))
      throw CLI::ValidationError("no planted bug is called '" + name +
                                 "'; `simulate marks` lists them");
  };
  command->add_option_function<std::string>("--plant", switch_on, "Switch this planted bug on");
}

void add_run(CLI::App& app, Arguments& a) {
  CLI::App* run = app.add_subcommand("run", "Fresh seeds, from the seed of the day on");
  run->add_option("--seconds", a.run.seconds, "Start no more seeds after this time; default 60");
  run->add_option("--seeds", a.run.seeds, "Start at most this many");
  run->add_option("--first", a.run.first, "The first seed; default: made of today's date");
  run->add_flag("--all-marks", a.run.all_marks, "Fail if a mark was never reached: for long runs");
  run->add_option("--kept", a.kept, "Run the seeds that this file lists, and no others");
  run->add_flag("--keep-going", a.run.keeps_going, "Report every failure, and shorten none");
  add_only(run, a.run.only);
  add_plant(run);
  add_jobs(run, a);
  run->callback([&a] {
    if (a.run.seconds <= 0 && a.run.seeds == 0) a.run.seconds = 60;
    a.code = a.kept.empty() ? run_seeds(a.run) : run_kept(a.kept, a.run.jobs);
  });
}

void add_seed(CLI::App& app, Arguments& a) {
  CLI::App* seed = app.add_subcommand("seed", "One seed, with its transcript");
  seed->add_option("SEED", a.replay.seed)->required();
  seed->add_flag("--hash", a.replay.hash_only, "Print only the digest of everything that happened");
  seed->add_flag("--shorten", a.replay.shorten,
                 "If it fails, look for a shorter plan that fails so, too");
  seed->add_option("--trace", a.replay.trace_ms,
                   "Print every message, commit and mark between these two times, in ms")
      ->expected(2);
  add_plant(seed);
  seed->callback([&a] { a.code = replay_seed(a.replay); });
}

void add_planted(CLI::App& app, Arguments& a) {
  CLI::App* planted = app.add_subcommand(
      "planted",
      "Switches planted bugs on, one after another: each must be caught, by the seed that is known "
      "to catch it. Tells which bugs each check alone caught");
  planted->add_option("NAME", a.planted.name, "Only this one");
  planted->add_option("--max-seeds", a.planted.max_seeds,
                      "Where no seed is known: give up after so many; default 3000");
  planted->add_option("--first", a.planted.first,
                      "The first of them; those from 800 on have nodes that join and leave");
  planted->add_flag("--record", a.planted.record,
                    "Write what catches each to simulation/planted_seeds.txt");
  add_only(planted, a.planted.only);
  add_jobs(planted, a);
  planted->callback([&a] {
    a.planted.jobs = a.run.jobs;
    a.code = find_planted(a.planted);
  });
}

void add_others(CLI::App& app, Arguments& a) {
  CLI::App* transcripts =
      app.add_subcommand("transcripts", "Replays the scenarios in text, and compares their output");
  transcripts->add_option("FOLDER", a.folder, "Default: those of the source tree");
  transcripts->add_flag("--rewrite", a.rewrite, "Write what came out into the files, for review");
  transcripts->callback([&a] { a.code = run_transcripts(a.folder, a.rewrite); });
  CLI::App* layout = app.add_subcommand(
      "layout", "Measures clusters without data, of so many nodes: at rest, and when one joins");
  layout->add_option("NODES", a.nodes, "Default: 10 100 1000")->check(CLI::Range(3, 1023));
  layout->add_option("--partitions", a.partitions, "A power of two; default 4096");
  layout->callback([&a] { a.code = measure_layout(a.nodes, a.partitions); });
  app.add_subcommand("marks", "Lists the marks, the planted bugs and the checks")->callback([&a] {
    a.code = list_marks();
  });
}

}  // namespace
}  // namespace kv::sim

int main(int argc, char** argv) {
  CLI::App app{
      "Runs whole clusters in one thread and in virtual time, with every kind of fault, and checks "
      "every promise.\nExit codes: 0 ok; 1 something was violated, missed or not caught; 2 usage."};
  app.require_subcommand(1);
  kv::sim::Arguments arguments;
  const long cores = sysconf(_SC_NPROCESSORS_ONLN);
  arguments.run.jobs = cores > 0 ? static_cast<std::size_t>(cores) : 1;
  kv::sim::add_run(app, arguments);
  kv::sim::add_seed(app, arguments);
  kv::sim::add_planted(app, arguments);
  kv::sim::add_others(app, arguments);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  return arguments.code;
}

// The subcommands of `simulate`. Each returns the process's exit code: 0, or 1 when something was violated or missed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kv::sim {

struct RunOptions {
  std::uint64_t first = 0;  // seed; 0: from the date
  std::uint64_t seeds = 0;  // 0: no limit
  double seconds = 0;       // 0: no limit
  std::size_t jobs = 1;
  bool all_marks = false;    // fail if a mark was not reached
  std::string only{};        // the workload whose seeds are run; empty: all
  bool keeps_going = false;  // after any number of failures, and without shortening one
};

int run_seeds(const RunOptions& options);
int run_kept(const std::string& file, std::size_t jobs);

struct ReplayOptions {
  std::uint64_t seed = 0;
  bool shorten = false;
  bool hash_only = false;
  std::vector<std::int64_t> trace_ms{};  // the start and the end of the trace; empty: none
  std::string protos{};                  // the directory of peer.proto
};

int replay_seed(const ReplayOptions& options);

std::vector<std::string> workload_names();
// Switches a planted bug on for all later runs. Returns false if there is none of that name.
bool plant(const std::string& name);

struct PlantedOptions {
  std::string name{};  // of the only bug; empty: all
  std::string only{};  // the workload whose seeds a search tries; empty: all
  std::uint64_t first = 1;
  std::uint64_t max_seeds = 3000;  // that a search tries
  std::size_t jobs = 1;
  bool record = false;        // write what was found to `catchers`
  std::string catchers{};     // the file that says which seed catches which bug
  std::string kept{};         // the file of seeds that once found something
  std::string transcripts{};  // the folder: some bugs show nowhere else
};

// Repeats what is known to catch each bug. Only where that is missing, or catches it no more, others are searched for.
int find_planted(const PlantedOptions& options);
int list_marks();

// For each number of nodes, a line of Markdown: what a cluster without data costs at rest, and how one more node joins it.
int measure_layout(const std::vector<std::size_t>& nodes, std::uint32_t partitions);

}  // namespace kv::sim
